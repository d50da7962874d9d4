"""Turn what a user's network returns into Quorum's logits, with one channel per structure."""

from collections.abc import Mapping
from dataclasses import dataclass

from torch import Tensor, nn

# Keeps the logarithm of a saturated probability finite.
_MIN_PROBABILITY = 1e-20


@dataclass(frozen=True)
class NetworkAdapter:
    """A forward hook, so that the weights keep their names. See `CustomNetworkConfig`."""

    num_outputs: int
    final_output: str | None
    has_deep_supervision: bool
    has_probabilities_in_training: bool
    has_probabilities_in_eval: bool

    def __call__(
        self, network: nn.Module, inputs: tuple[Tensor, ...], output: object
    ) -> Tensor | list[Tensor]:
        """Return logits (batch, num_outputs, ...); in training, a list if there are several."""
        heads = self.select_heads(output, inputs[0].ndim)
        if not network.training:
            return self._to_logits(heads[0], self.has_probabilities_in_eval)
        levels = [self._to_logits(head, self.has_probabilities_in_training) for head in heads]
        return levels if len(levels) > 1 else levels[0]

    def find_heads(self, output: object, ndim: int) -> dict[str, Tensor]:
        """Return the `named_tensors` that have `ndim` axes, and the channels of a segmentation."""
        if isinstance(output, Tensor) and output.ndim == ndim + 1:
            # DynUNet stacks its heads: (batch, head, channel, ...).
            output = output.unbind(1)
        return {
            name: tensor
            for name, tensor in named_tensors(output).items()
            if tensor.ndim == ndim and tensor.shape[1] in (self.num_outputs, self.num_outputs + 1)
        }

    def select_heads(self, output: object, ndim: int) -> list[Tensor]:
        """Return the final head, and then those of deep supervision, from fine to coarse."""
        by_name = self.find_heads(output, ndim)
        heads = list(by_name.values())
        final = list(by_name).index(self.final_output) if self.final_output in by_name else 0
        # Of heads of one size, the final one's neighbours come first, and so weigh more.
        heads = heads[final::-1] + heads[final + 1 :]
        heads.sort(key=lambda head: head.shape[2:].numel(), reverse=True)
        return heads if self.has_deep_supervision else heads[:1]

    def _to_logits(self, head: Tensor, has_probabilities: bool) -> Tensor:
        if head.shape[1] == self.num_outputs:
            return _log(head) - _log(1 - head) if has_probabilities else head
        logits = _log(head) if has_probabilities else head.float()
        # This shift leaves the softmax as it is, and gives the background Quorum's logit of 0.
        return logits[:, 1:] - logits[:, :1]


def named_tensors(output: object, *path: str) -> dict[str, Tensor]:
    """Return the tensors in nested lists and dicts by their paths, such as `0` or `aux/1`."""
    if isinstance(output, Tensor):
        return {"/".join(path): output}
    if isinstance(output, list | tuple):
        output = dict(enumerate(output))
    tensors: dict[str, Tensor] = {}
    if isinstance(output, Mapping):
        for key, item in output.items():
            tensors.update(named_tensors(item, *path, str(key)))
    return tensors


def _log(probabilities: Tensor) -> Tensor:
    return probabilities.float().clamp(min=_MIN_PROBABILITY).log()
