"""Run a user's network before its training, to see which crops it takes and what it returns."""

import contextlib
import copy
import functools
import math
from collections.abc import Sequence

import torch
from torch import Tensor, nn

from quorum.config.training import TrainingConfig
from quorum.config.types import Shape
from quorum.config.user_class import parameters_of
from quorum.core.errors import InputError, errors_of
from quorum.core.logs import LOG
from quorum.core.yaml_files import Block
from quorum.learning.networks.blocks.adapter import named_tensors
from quorum.learning.networks.custom import CustomNetworkConfig
from quorum.learning.planning.question import Question
from quorum.learning.planning.topology import as_shape, next_multiples

# Batch normalisation needs more than one value per channel.
_BATCH_SIZE = 2
_USUAL_STRIDES = (16, 32, 64)
_USUAL_SIDES_VOX = {2: (32, 64, 128, 224, 256, 384, 512), 3: (16, 32, 64, 96, 128)}
_MIN_SIDE_VOX = 8
_MAX_CROP_VOXELS = 192**3
_NUM_VALUE_TRIALS = 4


class NetworkTrial:
    """A user's network without its adapter, and random batches for it. Crops are (z, y, x)."""

    def __init__(self, config: CustomNetworkConfig, num_inputs: int, num_outputs: int) -> None:
        self._config = config
        self._num_inputs = num_inputs
        self._num_outputs = num_outputs
        self._adapter = config.adapter(num_outputs)
        self._offered = config.offered_arguments(num_inputs, num_outputs)
        torch.manual_seed(0)
        self._on_cpu = config.build_module(**self._offered)

    def find_device(self, crop_vox: Shape) -> str:
        """Return `meta`, which needs neither time nor memory, or `cpu` if the class needs values.

        Raises:
            InputError: With the shapes, if the class fails, or returns no segmentation.
        """
        tensor, *_ = named_tensors(self._output(crop_vox)).values()
        return tensor.device.type

    def check(self, settings: TrainingConfig, max_vox: Shape | None, question: Question) -> None:
        """Add all that the user has to state to a question. No proposed crop exceeds `max_vox`.

        Raises:
            InputError: If the class fails, and no other crop helps.
        """
        trial = self
        crop_vox = settings.train_crop_vox
        try:
            self._output(crop_vox, batch_size=settings.batch_size)
            self._output(settings.crop_vox, batch_size=1, is_training=False)
        except InputError as error:
            working = self._find_crop(crop_vox, max_vox)
            if working is None:
                raise
            trial, crop_vox = working
            question.add(error.what, {"crop_vox": list(crop_vox), "training_crop_vox": None})
        crop_vox = trial._smallest_crop(crop_vox)
        trial._check_heads(crop_vox, question)
        if settings.speed.is_channels_last:
            trial._check_channels_last(crop_vox, question)
        if self._config.outputs != "logits":
            trial._check_values(crop_vox, question)

    @functools.cached_property
    def _on_meta(self) -> nn.Module:
        return self._config.build_module(**self._offered).to("meta")

    def _output(
        self, crop_vox: Shape, batch_size: int = _BATCH_SIZE, *, is_training: bool = True
    ) -> object:
        try:
            return self._run(self._on_meta.train(is_training), "meta", crop_vox, batch_size)
        except InputError as error:
            # A wrong shape would only fail again, and slowly.
            needs_values = "meta" in error.what.lower() or "NotImplemented" in error.what
            if not needs_values:
                raise
        return self._run(self._on_cpu.train(is_training), "cpu", crop_vox, batch_size)

    def _run(self, network: nn.Module, device: str, crop_vox: Shape, batch_size: int) -> object:
        sides = crop_vox[1:] if self._config.dimensions == 2 and crop_vox[0] == 1 else crop_vox
        given = (batch_size, self._num_inputs, *sides)
        wanted = (batch_size, self._num_outputs, *sides)
        expected = f"an output of the shape {wanted}, or with one more channel for the background"
        fix = (
            "correct your network's code or its arguments (init_args); or, if it needs a certain "
            "input size, set crop_vox and training_crop_vox to that size"
        )
        what = f"can't take a batch of the shape {given}"
        with self._config.explaining(what, expected, fix), torch.no_grad():
            output = network(torch.randn(given, device=device))
        heads = self._adapter.select_heads(output, len(given))
        if not heads or (len(heads[0]), *heads[0].shape[2:]) != (batch_size, *sides):
            shapes = [str(tuple(tensor.shape)) for tensor in named_tensors(output).values()]
            got = ", ".join(shapes) or f"a {type(output).__name__}"
            what = f"{self._config.class_path} returns {got} for a batch of the shape {given}"
            raise InputError(what, expected, fix)
        return output

    def _takes(self, crop_vox: Shape) -> bool:
        with contextlib.suppress(InputError):
            self._output(crop_vox)
            self._output(crop_vox, batch_size=1, is_training=False)
            return True
        return False

    def _variant(self, **changes: object) -> NetworkTrial:
        return NetworkTrial(self._config.replace(**changes), self._num_inputs, self._num_outputs)

    def _arguments(self) -> Block:
        parameters = parameters_of(type(self._on_cpu))
        defaults = {name: parameter.default for name, parameter in parameters.items()}
        return defaults | self._config.arguments(**self._offered)

    def _find_crop(
        self, refused_vox: Shape, max_vox: Shape | None
    ) -> tuple[NetworkTrial, Shape] | None:
        """Return the most similar crop that works. A 2D network can segment a volume's slices."""
        crops = self._likely_crops(refused_vox)
        crops.sort(key=lambda crop: math.dist(crop, refused_vox))
        for crop in crops:
            fits = all(side <= limit for side, limit in zip(crop, max_vox or crop, strict=True))
            if fits and self._takes(crop):
                return self, crop
        if self._config.dimensions == 3 and max_vox is None:
            with contextlib.suppress(InputError):
                return self._variant(dimensions=2)._find_crop((1, *refused_vox[1:]), max_vox)
        return None

    def _likely_crops(self, crop_vox: Shape) -> list[Shape]:
        """Return a crop rounded up, the usual cubes, and the sizes among the class's arguments."""
        num_axes = self._config.dimensions
        sizes: list[Sequence[int]] = [
            next_multiples(crop_vox, [stride] * 3)[-num_axes:] for stride in _USUAL_STRIDES
        ]
        for value in (*_USUAL_SIDES_VOX[num_axes], *self._arguments().values()):
            size = value if isinstance(value, list | tuple) else [value] * num_axes
            are_sides = all(isinstance(side, int) and side >= _MIN_SIDE_VOX for side in size)
            if are_sides and len(size) == num_axes and math.prod(size) <= _MAX_CROP_VOXELS:
                sizes.append(size)
        return sorted({as_shape([1, *size][-3:]) for size in sizes})

    def _check_heads(self, crop_vox: Shape, question: Question) -> None:
        config = self._config
        for is_training in (False, True):
            output = self._output(crop_vox, is_training=is_training)
            # Of stacked heads, the first is the final one, unless the user says otherwise.
            if isinstance(output, Tensor) and config.final_output is None:
                continue
            heads = self._adapter.find_heads(output, 2 + config.dimensions)
            unused = [name for name in named_tensors(output) if name and name not in heads]
            if is_training and unused:
                message = (
                    "warning: the output %s of your network %s isn't a segmentation, so no loss "
                    "is computed from it in training"
                )
                LOG.warning(message, ", ".join(unused), config.class_path)
            full_size = crop_vox[-config.dimensions :]
            names = [name for name, head in heads.items() if head.shape[2:] == full_size]
            if len(names) > 1 and config.final_output not in names:
                final = self._deepest_head(names, crop_vox, is_training)
                reason = (
                    f"the outputs {', '.join(names)} of {config.class_path} all have the full "
                    f"size, and {final} may be the final one, since no other output depends on "
                    "more of the weights (if the other outputs shouldn't learn the masks, set "
                    "has_deep_supervision: false)"
                )
                question.add(reason, {"network": {"final_output": final}})
                return

    def _deepest_head(self, names: list[str], crop_vox: Shape, is_training: bool) -> str:
        sides = crop_vox[-self._config.dimensions :]
        inputs = torch.randn(_BATCH_SIZE, self._num_inputs, *sides)
        network = copy.deepcopy(self._on_cpu).train(is_training)
        heads = self._adapter.find_heads(network(inputs), inputs.ndim)
        weights = [weight for weight in network.parameters() if weight.requires_grad]

        def count_weights(name: str) -> int:
            if not heads[name].requires_grad:
                return 0
            total = heads[name].sum()
            gradients = torch.autograd.grad(total, weights, retain_graph=True, allow_unused=True)
            return sum(gradient is not None for gradient in gradients)

        return max(names, key=count_weights)

    def _smallest_crop(self, working_vox: Shape) -> Shape:
        crops = sorted(self._likely_crops(working_vox), key=math.prod)
        smaller = (crop for crop in crops if math.prod(crop) < math.prod(working_vox))
        return next(filter(self._takes, smaller), working_vox)

    def _check_channels_last(self, crop_vox: Shape, question: Question) -> None:
        """A class that calls `view` may only work in the default memory layout."""
        layout = torch.channels_last_3d if self._config.dimensions == 3 else torch.channels_last
        network = copy.deepcopy(self._on_cpu).train()
        for weight in network.parameters():
            if weight.ndim == 2 + self._config.dimensions:
                weight.data = weight.data.to(memory_format=layout)
        if errors_of(lambda: self._run(network, "cpu", crop_vox, _BATCH_SIZE)):
            self._run(self._on_cpu.train(), "cpu", crop_vox, _BATCH_SIZE)
            reason = f"{self._config.class_path} fails in the channels-last memory layout"
            question.add(reason, {"speed": {"is_channels_last": False}})

    def _check_values(self, crop_vox: Shape, question: Question) -> None:
        name = self._config.class_path
        final = question.changes.get("network", {}).get("final_output")
        trial = self._variant(final_output=final) if final else self
        in_training = trial._sample_values(crop_vox, is_training=True)
        predicted, *_ = trial._sample_values(crop_vox, is_training=False)

        outputs = None
        reason = f"the outputs of {name} leave the range 0 to 1, so they aren't probabilities"
        if _are_probabilities(predicted):
            is_always = _are_probabilities(in_training[0])
            outputs = "probabilities" if is_always else "probabilities_in_eval"
            reason = (
                f"the predictions of {name} never leave the range 0 to 1, so they look like "
                "probabilities (if they are logits after all, set outputs: logits)"
            )
        if outputs != self._config.outputs:
            question.add(reason, {"network": {"outputs": outputs or "logits"}})
        if len(set(map(_are_probabilities, in_training))) > 1:
            reason = f"only some outputs of {name} are probabilities"
            question.add(reason, {"network": {"has_deep_supervision": False}})

        total = (predicted if outputs else predicted.exp()).sum(1)
        if predicted.shape[1] == self._num_outputs and (total - 1).abs().nanmean() < 1e-5:
            reason = f"{name} ends in a softmax, which needs one more channel for the background"
            question.add(reason, {"network": {"init_args": self._add_background(crop_vox)}})

    def _sample_values(self, crop_vox: Shape, *, is_training: bool) -> list[Tensor]:
        """Return each head's values (batch, channel, ...), for several sets of weights."""
        network = copy.deepcopy(self._on_cpu).train(is_training)
        trials = []
        for _ in range(_NUM_VALUE_TRIALS):
            output = self._run(network, "cpu", crop_vox, _BATCH_SIZE)
            trials.append(self._adapter.select_heads(output, 2 + self._config.dimensions))
            if not any(map(_are_probabilities, trials[-1])):
                break
            # A new network's logits are often nearly constant, and may lie within 0 to 1.
            for weight in network.parameters():
                if weight.ndim == 1 and weight.requires_grad:
                    weight.detach().add_(torch.randn_like(weight))
        return [torch.cat(values) for values in zip(*trials, strict=True)]

    def _add_background(self, crop_vox: Shape) -> dict[str, int]:
        """Return the argument that gives the output one more channel."""
        for name, value in self._arguments().items():
            if type(value) is int and value == self._num_outputs:
                with contextlib.suppress(InputError):
                    wider = self._variant(init_args=self._config.init_args | {name: value + 1})
                    output = wider._output(crop_vox)
                    head, *_ = self._adapter.select_heads(output, 2 + self._config.dimensions)
                    if head.shape[1] > value:
                        return {name: value + 1}
        raise InputError(
            f"your network {self._config.class_path} ends in a softmax, but has no output channel "
            "for the background",
            f"{self._num_outputs + 1} output channels: first the background, then one per "
            "structure",
            "give your network one more output channel, in its code or its init_args",
        )


def _are_probabilities(values: Tensor) -> bool:
    return not ((values < 0) | (values > 1)).any()
