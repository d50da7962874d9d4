"""Decide whether a folder's lengths are in mm or in pixels, and say how that is known."""

from collections.abc import Mapping

from quorum.cases.settings import SETTINGS_FILE, OpenQuestionError
from quorum.core.errors import InputError
from quorum.folders.voxels.survey import CaseSurvey
from quorum.images.lengths import spacing_line


def require_one_unit(surveys: Mapping[str, CaseSurvey], *, is_private: bool) -> None:
    """Check that lengths are known in all cases, or in none.

    Args:
        surveys: By the cases' names.
        is_private: Whether the message must not name a case.

    Raises:
        OpenQuestionError: If they aren't.
        InputError: As `require_all_axes`, if no other case has a slice distance to offer.
    """
    unknown = [name for name, survey in surveys.items() if not survey.has_spacing]
    if 0 < len(unknown) < len(surveys):
        known = max(surveys.values(), key=lambda each: (each.has_slice_distance, each.has_spacing))
        if not known.has_slice_distance:
            require_all_axes(surveys)
        example = "" if is_private else f", such as {unknown[0]}"
        raise OpenQuestionError(
            f"{len(unknown)} of {len(surveys)} images have no spacing (voxel size) in their files, "
            f"or only a part of it{example}",
            "a voxel size for all images or for none, so please state the missing one in mm "
            "along z, y and x (the suggested line copies it from another image)",
            spacing_line(known.spacing_mm),
        )


def require_all_axes(surveys: Mapping[str, CaseSurvey]) -> None:
    """Check that no case has lengths in mm along some axes, and in voxels along others.

    Raises:
        InputError: If one has. It offers no number, since any would be made up.
    """
    partial = {
        name: steps_mm
        for name, survey in surveys.items()
        if not survey.has_spacing and (steps_mm := survey.incomplete_spacing_mm) and any(steps_mm)
    }
    if not partial:
        return
    name, steps_mm = next(iter(partial.items()))
    axes = [axis for axis, step in zip("ZYX", steps_mm, strict=True) if step is None]
    lacking = "slice distance" if axes == ["Z"] else "complete voxel size"
    raise InputError(
        f"{len(partial)} of {len(surveys)} images have no {lacking} in their files, such as "
        f"{name}, so their volumes and proportions are unknown",
        "a voxel size along every axis",
        f"add the line `{spacing_line(steps_mm)}` to {SETTINGS_FILE} in the data folder, with the "
        f"distance in mm in place of {' and '.join(axes)} (1 µm is 0.001); the sizes that a file "
        "states are kept",
    )


def spacing_origin(surveys: Mapping[str, CaseSurvey]) -> str:
    """Return where the cases' spacing comes from."""
    stated = [
        steps_mm
        for survey in surveys.values()
        if survey.has_spacing and (steps_mm := survey.incomplete_spacing_mm)
    ]
    if not stated:
        return "the files' headers"
    if len(stated) == len(surveys) and not any(map(any, stated)):
        return "your settings"
    return "the files' headers, and your settings where these have none"
