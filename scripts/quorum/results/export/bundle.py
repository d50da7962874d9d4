"""Write a model that segments nodules as a MONAI bundle, which runs without Quorum.

Source: the MONAI bundle specification, https://docs.monai.io.
"""

import importlib.metadata
import json
import shutil
from pathlib import Path

import torch

from quorum.core.code_digest import import_closure
from quorum.core.data_kinds import label_of
from quorum.core.errors import DiskError, InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG
from quorum.core.paths import PROJECT
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration
from quorum.learning.tasks.segmentation.nodules import flip_sets
from quorum.learning.tasks.segmentation.targets import num_heads
from quorum.learning.training.model_files import TrainedModel
from quorum.results.export.chest_models import chest_exporter
from quorum.results.report.cards import card_templates

INFERENCE_CONFIG = "configs/inference.json"
"""The file in a bundle that `python -m monai.bundle run` takes."""

# Each has a template of its name in workflow/cards/bundle.
_TEXT_FILES = (INFERENCE_CONFIG, "configs/metadata.json", "docs/README.md")
_PARTS_MODULE = "quorum.results.export.bundle_parts"


def write_bundle(model: TrainedModel, folder: Path) -> None:
    """Write a model's bundle, with an ONNX file if the model can be exported.

    Args:
        model: A network that segments a nodule around a click, and sees only the CT.
        folder: An empty folder.

    Raises:
        InputError: If the weights don't fit the network.
    """
    calibration = model.calibration_as(NoduleCalibration)
    network = model.load_network()
    _write_texts(model, calibration, folder)
    _copy_code(model, folder / "scripts")
    shutil.copyfile(PROJECT / "LICENSE", folder / "LICENSE")

    models_folder = folder / "models"
    models_folder.mkdir()
    # The names that the weights have in `bundle_parts.ProbabilityNetwork`.
    weights = network.state_dict(prefix="network.")
    # Given a path, torch wouldn't say why a write failed.
    with open(models_folder / "model.pt", "wb") as stream:
        torch.save(weights, stream)

    try:
        chest_exporter().export(model, models_folder)
    except DiskError:
        raise
    except InputError as error:
        LOG.warning(
            "warning: the exported MONAI bundle has no ONNX file, only the PyTorch weights: %s",
            error.what,
        )


def _write_texts(model: TrainedModel, calibration: NoduleCalibration, folder: Path) -> None:
    settings = model.settings
    operating_point = calibration.operating_point()
    flip_axes = settings.flip_axes if operating_point.is_flipped else ()
    context = {
        "run": model.run,
        "label": label_of(model.run.data_kind),
        "settings": settings,
        "plugin_module": type(settings.network).__module__,
        "num_outputs": num_heads(settings.target),
        "temperature": calibration.temperature,
        "flips": [flip.nonzero().ravel().sub(3).tolist() for flip in flip_sets(flip_axes)],
        "threshold": operating_point.threshold,
        "postprocess": operating_point.postprocess,
        # Without a validation fold, this is the Dice on training samples.
        "dice": operating_point.validation_dice if settings.has_validation_fold else None,
        "not_for_care": "Research only: not a medical device, not for diagnosis.",
        "version_of": importlib.metadata.version,
        # Without the name of the build, such as `+cpu`.
        "torch_version": importlib.metadata.version("torch").partition("+")[0],
        "pixdim": [model.run.spacing_mm] * 3,
    }
    templates = card_templates()
    templates.filters["json"] = json.dumps
    for name in _TEXT_FILES:
        template = templates.get_template(f"bundle/{Path(name).name}.j2")
        write_text(folder / name, template.render(context) + "\n")


def _copy_code(model: TrainedModel, folder: Path) -> None:
    """Copy the network's modules, `bundle_parts`, and all that they import from Quorum."""
    files = import_closure(_PARTS_MODULE, *model.settings.network.code_modules())
    for module, source in files.items():
        stem = folder.joinpath(*str(module).split("."))
        target = stem / source.name if source.name == "__init__.py" else stem.with_suffix(".py")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target)
