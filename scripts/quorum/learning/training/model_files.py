"""A trained model, and its file `model.pt`.

The file holds only tensors and plain values. It is read with `weights_only=True` and validated, so
an untrusted model can't run code.
"""

import os
import pickle
import textwrap
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeAlias

import torch
from pydantic import Field, InstanceOf
from torch import Tensor, nn
from torch.overrides import TorchFunctionMode

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.config.user_class import UserClass
from quorum.core.data_kinds import check_model_suits
from quorum.core.errors import InputError, reading
from quorum.core.extensions import extension_files
from quorum.core.files import atomic_file
from quorum.core.formats import MODEL_FORMAT, VERSION_KEY
from quorum.core.logs import LOG
from quorum.core.registry import UnknownPlugin
from quorum.core.settings import Settings
from quorum.core.user_code import CHANGED_CODE_VARIABLE, find_changed, read_user_code
from quorum.learning.training.records import record_beside
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.task import AnyTask, Calibration, create_task

PRETRAINED_TASKS = ("segmentation", "rating", "detection", "masses")
"""The tasks for which Quorum ships a pretrained model."""

TORCH_LOAD_ERRORS = (OSError, RuntimeError, ValueError, EOFError, pickle.UnpicklingError)
"""What `torch.load` raises for a missing, damaged or unsafe file."""

Weights: TypeAlias = dict[str, Tensor]
"""A network's state dict."""
BaselineNumbers: TypeAlias = dict[str, float | list[float] | list[list[float]]]
"""The parameters of a baseline, by name."""

# What says how a model is applied, and to whom: fields of its run, and settings of its experiment.
_PREDICTION_FIELDS = (
    "fold",
    "num_folds",
    "seed",
    "data_kind",
    "spacing_zyx_mm",
    "image_unit",
    "num_channels",
    "structures",
    "classes",
    "clinical",
    "encoder",
)
_PREDICTION_SETTINGS = ("method", "task", "network", "inputs", "crop_vox", "intensity_window")
_MAX_MESSAGE_LENGTH = 300


@dataclass(frozen=True)
class TrainedModel:
    """The result of a run: a network's weights with their calibration, or a baseline's numbers."""

    run: RunSpec
    """What it was trained for, and on which kind of samples."""
    weights: Weights = field(default_factory=dict, repr=False)
    """The network's state dict, on the CPU; empty for a baseline."""
    calibration: Calibration = field(default_factory=Calibration)
    """What the task fitted besides the weights, such as a threshold; nothing for a baseline."""
    numbers: BaselineNumbers = field(default_factory=dict)
    """The parameters of a baseline; empty for a network."""
    patients: tuple[str, ...] = field(default=(), repr=False)
    """The `keyed_digests` of the patients whom it or its starting weights have learned from."""
    module_digests: dict[str, str] = field(default_factory=dict, repr=False)
    """The digest of each of the user's modules that its training ran, by their dotted names."""
    path: Path | None = field(default=None, compare=False)
    """The file that it was read from, if any."""

    @property
    def settings(self) -> TrainingConfig:
        """The settings of its experiment."""
        return self.run.settings

    @property
    def is_baseline(self) -> bool:
        """Whether it is a baseline, which has `numbers` instead of `weights`."""
        return self.settings.method != "network"

    def create_task(self) -> AnyTask:
        """Return the task that it has learned."""
        return create_task(self.run)

    def load_network(self, device: torch.device | str = "cpu") -> nn.Module:
        """Return the trained network on a device, in evaluation mode.

        Raises:
            InputError: If the weights don't fit the network of the settings, or that is a user's
                class which the environment variable `QUORUM_CLASSES` doesn't name. Also if the
                user's network has changed since the training, unless `QUORUM_ALLOW_CHANGED_CODE=1`.
        """
        self._check_network_code()
        self._check_named_files()
        task = self.create_task()
        try:
            # First check the weights' shapes on the device `meta`, which allocates no memory: the
            # settings in an untrusted file could describe a huge network. A user's class may
            # need values.
            if not isinstance(self.settings.network, UserClass):
                with torch.device("meta"), _LinspaceOnCpu():
                    task.build_network(self.run.seed).load_state_dict(self.weights, assign=True)
            network = task.build_network(self.run.seed, torch.device(device).type)
            network.load_state_dict(self.weights)
        except (ArithmeticError, LookupError, RuntimeError, TypeError, ValueError) as error:
            reason = str(error).partition("\n")[0]
            raise InputError(
                "the model can't be loaded, because its saved weights don't fit the network "
                f"{self.settings.network.name} ({reason})",
                "weights with the same names and shapes as that network's layers",
                "train the model again with the current code",
            ) from error
        return network.to(device).eval()

    def calibration_as[CalibrationT: Calibration](self, kind: type[CalibrationT]) -> CalibrationT:
        """Return the calibration, typed as the class that the caller needs.

        Raises:
            InputError: If the model has another kind, because it has learned something else.
        """
        if not isinstance(self.calibration, kind):
            raise InputError(
                f"the model of {self.run.experiment.name} was trained for another task, as it has "
                f"a {type(self.calibration).__name__}",
                f"a model for this command's task, which has a {kind.__name__}",
                "pass the model.pt of a model that was trained for this task",
            )
        return self.calibration

    def check_data_kind(self, data_kind: str) -> None:
        """Check that the model may be applied to this kind of images.

        Raises:
            InputError: If one of them is simulated and the other real.
        """
        check_model_suits("the model", self.run.data_kind, data_kind, "train on the same source")

    def check_experiment(self, experiment: Experiment) -> None:
        """Check that the model is a run of this experiment.

        Raises:
            InputError: If the name differs, or there are `Experiment.given_differences`.
        """
        different_keys = self.run.experiment.given_differences(experiment)
        if different_keys or self.run.experiment.name != experiment.name:
            raise InputError(
                f"the model was trained for the experiment {self.run.experiment.name}, but the "
                f"settings given with it are those of {experiment.name} (differences: "
                f"{', '.join(different_keys) or 'the name'})",
                "a model together with the settings that it was trained with",
                "pass the model's own settings file as --experiment, or train a model with the "
                "new settings",
            )

    def save(self, path: str | Path) -> None:
        """Write the model to a file that `load_model` reads."""
        content = {
            **MODEL_FORMAT.header,
            "run": self.run.to_dict(),
            "weights": self.weights,
            "calibration": self.calibration.model_dump(),
            "numbers": self.numbers,
            "patients": list(self.patients),
            "module_digests": self.module_digests,
        }
        # Given a path instead of a stream, torch writes its name into the file.
        with atomic_file(path) as temporary, temporary.open("wb") as stream:
            torch.save(content, stream)

    def _check_network_code(self) -> None:
        network = self.settings.network
        modules = [network.class_path] if isinstance(network, UserClass) else network.code_modules()
        current = read_user_code(tuple(modules), Path.cwd()).digests
        changed = find_changed(self.module_digests, current) if current else []
        if not changed:
            return
        what = (
            f"your code in {', '.join(changed)} changed after {self.path or 'the model'} was "
            "trained"
        )
        record = self.path.with_name("record.json") if self.path else None
        place = record if record and record.is_file() else "the record.json of its run"
        expected = (
            "the code that the model was trained with, which is recorded under user_code in "
            f"{place}"
        )
        _require_permission(what, expected, "restore that code")

    def _check_named_files(self) -> None:
        """A file that the network reads may configure it, like its code."""
        network = self.settings.network
        if not (self.path and isinstance(network, UserClass) and network.named_files()):
            return
        record = record_beside(self.path)
        recorded = record and record.digests and record.digests.named_files
        if recorded and recorded != self.settings.named_files_digest():
            _require_permission(
                f"a file that init_args names (as an argument of your own class) changed after "
                f"{self.path} was trained",
                "the files that the model was trained with",
                "restore that file",
            )


def _require_permission(what: str, expected: str, fix: str) -> None:
    """Refuse a changed network, unless the user has allowed it."""
    if os.environ.get(CHANGED_CODE_VARIABLE) != "1":
        raise InputError(
            what,
            expected,
            f"{fix}, or train again. If the change is harmless, add --allow-changed-code to quorum "
            f"predict, evaluate or export onnx; for other commands, set {CHANGED_CODE_VARIABLE}=1",
        )
    LOG.warning("warning: %s, so its predictions may be wrong", what)


def load_model(path: str | Path, task: str | None = None) -> TrainedModel:
    """Read a `model.pt` of the rule train_model, or a pretrained model.

    Its network takes crops whose `intensity_window` is scaled to -1 .. 1. A segmenter returns one
    logit per structure. If `settings.activation` is `softmax`, the background has a logit of 0.

    Examples:
        >>> import torch
        >>> model = quorum.load_model("results/train_model/unet/fold0_seed0/model.pt")
        >>> network = model.load_network()
        >>> crops = torch.zeros(1, 1, *model.settings.crop_vox)
        >>> logits = network(crops)  # (batch, structure, z, y, x)
        >>> logits.shape[1] == len(model.run.structures)
        True

    Args:
        path: The file. It may come from anyone.
        task: The name of the task that the model must have learned; None for any.

    Raises:
        InputError: If the file is damaged, from a later release, or a model for another task, or
            if its network or task is of an extension that `QUORUM_EXTENSIONS` doesn't name.
    """
    expected = "a model.pt that Quorum's training wrote"
    if task:
        expected += f" for {task}"
    fix = "check that this is the right file, or train the model again with this version of Quorum"
    with reading(f"the model {path}", expected, fix, TORCH_LOAD_ERRORS):
        content = torch.load(path, weights_only=True, map_location="cpu")

    if not isinstance(content, dict) or content.pop("schema", None) != MODEL_FORMAT.name:
        raise InputError(f"{path} contains no model", expected, fix)
    MODEL_FORMAT.checked_version(content.pop(VERSION_KEY, None), path)
    try:
        model = _parse_model(content, Path(path))
    except InputError as error:
        if isinstance(error, UnknownPlugin):
            fix = (
                "set the environment variable QUORUM_EXTENSIONS to the folder of the extension "
                "that the model was trained with"
            )
        # The message may quote anything that the file holds, such as a tensor of many lines.
        what = textwrap.shorten(error.what, _MAX_MESSAGE_LENGTH)
        raise InputError(f"in {path}, {what}", error.expected, fix) from error

    learned = model.settings.task.name
    if task and task not in (learned, model.settings.task.family):
        raise InputError(
            f"{path} is a model for {learned}",
            expected,
            f"pass a model that was trained for {task}",
        )
    return model


def load_models(
    paths: Iterable[str | Path], experiment: Experiment, data_kind: str, task: str | None = None
) -> list[TrainedModel]:
    """Read several runs of one experiment, to apply them to one kind of images.

    Raises:
        InputError: If a model doesn't fit the experiment or the images, or a run is given twice.
    """
    models = [load_model(path, task) for path in paths]
    for model in models:
        model.check_experiment(experiment)
        model.check_data_kind(data_kind)
    if len({(model.run.fold, model.run.seed) for model in models}) < len(models):
        raise InputError(
            "the same model was given twice for one ensemble (two files have the same fold and "
            "seed)",
            "each model only once",
            "remove the duplicate from --models",
        )
    return models


def pretrained_path(task: str) -> Path:
    """Return the file of Quorum's pretrained model for one of `PRETRAINED_TASKS`.

    Raises:
        InputError: If no extension has it.
    """
    paths = extension_files(f"pretrained/{task}.pt")
    if not paths:
        raise InputError(
            f"there is no pretrained model for the task {task}",
            "the pretrained models, which come with the extension ct_reader",
            "restore the folder workflow/extensions, or install Quorum again",
        )
    return paths[0]


class _LinspaceOnCpu(TorchFunctionMode):
    """Makes `torch.linspace` compute on the CPU while a network is built on the device `meta`.

    Tensors on `meta` have no values, but Swin UNETR's constructor reads those of `linspace`.
    """

    def __torch_function__(
        self,
        function: Callable[..., object],
        types: object,
        args: tuple[object, ...] = (),
        kwargs: dict[str, object] | None = None,
    ) -> object:
        kwargs = dict(kwargs or {})
        if function is torch.linspace:
            kwargs["device"] = "cpu"
        return function(*args, **kwargs)


class _ModelFile(Settings):
    """The content of a model file after its schema and version."""

    run: RunSpec
    """The run that made the model."""
    weights: dict[str, InstanceOf[Tensor]] = Field(default_factory=dict)
    """Tensors by name."""
    calibration: dict[str, object] = Field(default_factory=dict)
    """The fields of the task's calibration."""
    numbers: BaselineNumbers = Field(default_factory=dict)
    """The parameters of a baseline."""
    patients: tuple[str, ...] = ()
    """Digests of the training patients."""
    module_digests: dict[str, str] = Field(default_factory=dict)
    """Digests of the user's modules."""

    def missing_keys(self) -> list[str]:
        """Return what the file must state but doesn't: defaults would silently be wrong."""
        missing = [name for name in _PREDICTION_FIELDS if name not in self.run.model_fields_set]
        stated_settings = self.run.settings.model_fields_set
        missing += [name for name in _PREDICTION_SETTINGS if name not in stated_settings]
        if self.run.settings.method == "network":
            if not self.weights:
                missing.append("weights")
        elif not self.numbers:
            missing.append("numbers")
        return missing


def _parse_model(content: Mapping[str, object], path: Path) -> TrainedModel:
    """Return the model in a file's content; raise an `InputError` if it is incomplete or wrong."""
    file = _ModelFile.parse(content, "the model")
    if missing := file.missing_keys():
        raise InputError(
            f"the model has no {missing[0]}, so its file is incomplete or damaged",
            "a complete model.pt, as Quorum's training writes it",
            "copy the file again from where it was trained, or train the model again",
        )
    file.run.settings.check_channels(file.run.num_channels)
    for name, weight in file.weights.items():
        if not torch.isfinite(weight).all():
            raise InputError(
                f"the model's weight {name} isn't finite (it contains NaN or infinity), so its "
                "training diverged or its file is damaged",
                "weights that are all finite numbers",
                "train the model again",
            )

    calibration = Calibration()
    if file.run.settings.method == "network":
        task = create_task(file.run)
        calibration = task.calibration_type().parse(file.calibration, "the calibration")
        # With today's default, such a model would silently predict other masks.
        if "min_lesion" in type(calibration).model_fields.keys() - file.calibration.keys():
            raise InputError(
                "the model has no min_lesion in its file (the size below which predicted lesions "
                "are removed), so its masks would differ from those that it was scored on",
                "a model.pt that includes this value",
                "train the model again with this version of Quorum",
            )
    return TrainedModel(
        file.run, file.weights, calibration, file.numbers, file.patients, file.module_digests, path
    )
