"""Have the door state new images for a model, and say which file became which channel."""

import os
from collections.abc import Sequence
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.model_input import UNNAMED_CHANNEL, ModelInput
from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.door import state
from quorum.folders.purposes.prediction import ForPrediction
from quorum.images.dicom.series_info import volume_name
from quorum.images.points import Point
from quorum.inference.description import ModelDescription
from quorum.names.spellings import lower_case


def root_of(location: Path) -> Path:
    """Return the folder that the files of a location's DICOM series are relative to."""
    return location if location.is_dir() else location.parent


def list_images(
    location: Path,
    model: ModelDescription,
    patterns: Sequence[str] = (),
    *,
    clinical: Sequence[str] = (),
    points: Path | None = None,
    clicks_lps_mm: Sequence[Point] = (),
) -> list[FolderCase]:
    """Return a case for each image in a file or a folder. Those that can't be used say why.

    The `patterns` are as in the setting `images`, and the other options as in `ForPrediction`.

    Raises:
        InputError: If there is no image, or a pattern or a table is wrong.
    """
    settings = with_registration_of([model], FolderSettings.with_patterns(images=patterns or None))
    purpose = ForPrediction(model_input(model), clinical, points, clicks_lps_mm)
    return state(location, purpose, settings).all_cases


def model_input(model: ModelDescription) -> ModelInput:
    """Return what a model takes as an image."""
    return ModelInput(model.legend, model.num_channels, model.takes_single_frames)


def with_registration_of(
    models: Sequence[ModelDescription], settings: FolderSettings
) -> FolderSettings:
    """Return a folder's settings with `register`, if a model's training images were registered."""
    is_needed = any(model.legend.registers_channels for model in models)
    return settings.replace(register="rigid") if is_needed else settings


def channel_sources(case: FolderCase, root: Path, model: ModelDescription) -> str:
    """Return which file became which channel, such as `T1 = p1/t1.nii.gz, T2 = p1/t2.nii.gz`.

    It is empty for a model of grey or colour images, and for an excluded case.
    """
    names = model_input(model).channels
    if len(names) < 2 or case.dropped:
        return ""
    files = [os.path.relpath(path, root) for path in case.images]
    if case.is_series:
        files = [
            f"{volume_name(uid) or 'the series'} of {slices[0]}"
            for uid, slices in zip(case.images, case.series_files, strict=True)
        ]
    if len(files) != len(names):
        return (
            f"{', '.join(names)} = the channels of {files[0]}, by their names or else their order"
        )
    return ", ".join(f"{name} = {file}" for name, file in zip(names, files, strict=True))


def require_same_channels(first: ModelDescription, second: ModelDescription) -> None:
    """Raise an `InputError` unless the images that are listed for one model suit another too."""
    if not (first.legend.channels and second.legend.channels):
        return
    names, others = model_input(first).channels, model_input(second).channels
    is_unnamed = len(names) == len(others) == 1 and UNNAMED_CHANNEL in (*names, *others)
    if not is_unnamed and lower_case(names) != lower_case(others):
        difference = f"takes {', '.join(names)}, but {second.name} takes {', '.join(others)}"
    elif first.legend.grid_channel.casefold() != second.legend.grid_channel.casefold():
        difference = (
            f"resamples all channels to the grid of another channel than {second.name} does"
        )
    elif first.legend.registers_channels != second.legend.registers_channels:
        difference = f"differs from {second.name} in whether the channels are registered"
    else:
        return
    raise InputError(
        f"the model {first.name} {difference}",
        "models that take the same image channels, in the same order and on the same grid, if "
        "they are applied together",
        "run the command once for each model, with only that model after --models",
    )
