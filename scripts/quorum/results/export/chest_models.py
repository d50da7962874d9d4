"""Which trained models suit chest CTs, and how an extension exports them."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from quorum.chest.voxel_sizes import MAX_SPACING_MM, MIN_SPACING_MM
from quorum.core.entry_points import load_object
from quorum.core.errors import InputError
from quorum.images.orientation import plane_name
from quorum.learning.training.model_files import PRETRAINED_TASKS, TrainedModel

SEARCHING_TASKS = ("detection", "masses")
"""Their networks take whole lungs, of any size."""


@dataclass(frozen=True)
class ChestExporter:
    """What the CT reader does with a trained model, to export it."""

    role: Callable[[TrainedModel], str]
    """Returns what the model does in the reader, such as `detection`."""
    export: Callable[[TrainedModel, Path], Path]
    """Writes `<role>.onnx` in a folder, and returns that path."""


def chest_exporter() -> ChestExporter:
    """Return the CT reader's exporter.

    Raises:
        InputError: If that extension is missing.
    """
    exporter: ChestExporter = load_object("chest_ct_exporter")
    return exporter


def why_unsuitable(model: TrainedModel) -> str | None:
    """Return why a model can't read a scan, if so: it must be a network that sees only the CT."""
    run = model.run
    settings = model.settings
    if model.is_baseline:
        return "is a baseline without a network"
    if settings.task.family not in PRETRAINED_TASKS:
        return f"has learned the task {settings.task.family}"
    if settings.inputs != "image":
        return f"uses {settings.inputs}, not only the image"
    if run.num_channels > 1:
        return "uses images with several channels"
    if min(run.spacing_zyx_mm) < MIN_SPACING_MM or max(run.spacing_zyx_mm) > MAX_SPACING_MM:
        return f"has voxels of {list(run.spacing_zyx_mm)} mm"
    if run.clinical:
        return "uses clinical data"
    if settings.network.dimensions == 2:
        return "uses 2D images"
    if any(channel.is_physical for channel in run.legend.channels):
        return "uses a physical unit other than HU"
    if any(plane_name(normal) != "axial" for normal, _, _ in run.legend.planes):
        return "has learned from slices that aren't axial"
    if (run.structures or run.legend.structures) and settings.task.family not in SEARCHING_TASKS:
        return "has learned other structures than nodules"
    return None


def require_suitable(model: TrainedModel) -> None:
    """Check that a model can read a scan.

    Raises:
        InputError: If it can't; see `why_unsuitable`.
    """
    if reason := why_unsuitable(model):
        raise InputError(
            f"the model of {model.run.experiment.name} {reason}, so it can't be applied to "
            "lung nodules in CT",
            "a 3D network that was trained on lung nodules in CT",
            "choose a model that was trained on such data, for example by the bundled study "
            "`nodules`",
        )
