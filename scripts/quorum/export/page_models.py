"""Prepare trained models for the page: their networks as ONNX, and the settings that it needs."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

import numpy as np

from quorum.core.errors import InputError
from quorum.export.onnx import for_page
from quorum.networks import crop_divisors
from quorum.report import PAGE
from quorum.sources.npm import fetch_packages
from quorum.tasks.segmentation.calibrate import pick_answer

Model: TypeAlias = dict[str, Any]
"""A trained model, as `read_model` returns it."""

Library: TypeAlias = Literal["wasm", "webgpu", "dicom"]
"""In workflow/page/packages.yaml: onnxruntime for the CPU, the same for the GPU, or dcm2niix."""

_NAMES_IN_PAGE = {
    "detection": "detection",
    "outline": "segmentation",
    "rating": "rating",
    "whole": "wholeImage",
}


@dataclass(frozen=True)
class ExportedModels:
    """What a page needs to run some models; by default, none."""

    settings: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    """`MODELS` in workflow/page/constants.d.ts."""
    files: Mapping[str, bytes] = field(default_factory=dict)
    """The networks and the libraries, by their names in the page."""


def export_models(models: Mapping[str, Model], libraries: Collection[Library]) -> ExportedModels:
    """Export models for the page.

    Args:
        models: By their role: some of "detection", "outline" and "rating", or "whole".
        libraries: Those to include. They are downloaded on first use.

    Raises:
        InputError: If the page can't run a model, or a library can't be downloaded.
    """
    settings = {}
    files = {}
    for role, model in models.items():
        name = _NAMES_IN_PAGE[role]
        settings[name] = _model_settings(role, model)
        files[f"{name}.onnx"] = for_page(role, model)
    for path in fetch_packages(PAGE / "packages.yaml"):
        if path.stem in libraries:
            files[path.name] = path.read_bytes()
    return ExportedModels(settings, files)


def _model_settings(role: str, model: Model) -> dict[str, object]:
    config = model["settings"]
    settings: dict[str, object] = {
        "cropVox": config["crop_vox"],
        "flipAxes": ["zyx".index(axis) for axis in config["flip_axes"]],
        "spacingMm": float(np.min(model["spacing_mm"])),
    }
    if role == "detection":
        settings["shapeDivisor"] = crop_divisors(config["network"])[0]
        settings["stageWeights"] = model["stage_weights"]
    elif role == "outline":
        settings |= _postprocessing_settings(model)
    elif role == "whole":
        # Only these models can have voxels that aren't cubes.
        settings["spacingMm"] = model["spacing_mm"]
        settings["structures"] = model["structures"]
        settings["thresholds"] = model["thresholds"]
        settings["isHu"] = model["image_unit"] == "HU"
    return settings


def _postprocessing_settings(model: Model) -> dict[str, object]:
    """Return what was chosen for a segmentation model on its validation fold."""
    calibration = pick_answer(model, has_flips=True)
    steps = calibration["postprocess"].split("+")
    if "crf" in steps:
        raise InputError(
            f"{model['experiment']} needs a CRF, which the page lacks",
            "other post-processing",
            "choose another model",
        )
    settings: dict[str, object] = {
        "threshold": calibration["threshold"],
        "keepsNearestComponent": "component" in steps,
        "fillsHoles": "holes" in steps,
    }
    if not calibration["is_flipped"]:
        settings["flipAxes"] = []
    return settings
