"""Warnings about predicted structures that are incomplete, missing, or of an implausible size."""

from collections.abc import Sequence
from typing import Literal, NamedTuple, TypeAlias

import numpy as np

from quorum.core.facts import joined
from quorum.inference.description import SegmenterDescription
from quorum.inference.postprocessing import SizeUnit
from quorum.inference.preparation import NewImage

_Kind: TypeAlias = Literal["cut off", "missing", "too small", "too large"]

_HEADINGS: dict[_Kind, str] = {
    "cut off": "incomplete, because it is cut off by the image's border or a gap",
    "missing": "not found, although present in every training case",
    "too small": "far smaller than in the training cases",
    "too large": "far larger than in the training cases",
}
_MAX_NAMED = 3


class SizeWarning(NamedTuple):
    """Why the size of one structure in one image can't be trusted."""

    kind: _Kind
    subject: str
    """The structure's name, with any sizes."""


def check_size(
    model: SegmenterDescription, number: int, image: NewImage, size_vox: int, *, is_truncated: bool
) -> SizeWarning | None:
    """Compare a predicted structure with the training cases'. A lesion may have any size.

    Args:
        model: What predicted it.
        number: Its index in the model's `structures`.
        image: What it was predicted in.
        size_vox: Its size on the image's own grid.
        is_truncated: Whether it touches the image's border or a gap.
    """
    name = model.structures[number]
    trained = model.domain.structures.get(name) if model.domain else None
    if is_truncated and trained and not trained.is_often_truncated:
        return SizeWarning("cut off", name)
    if not trained or model.is_lesion(number) or name in model.poorly_segmented:
        return None
    if not size_vox:
        return None if model.may_be_absent(name) else SizeWarning("missing", name)
    if trained.is_3d != (image.prepared_grid.shape[0] > 1):
        return None

    scale = _voxels_per_model_voxel(image)
    lowest_vox, highest_vox = np.multiply(trained.plausible_vox, scale)
    if lowest_vox <= size_vox <= highest_vox:
        return None
    unit = SizeUnit.of(image.original.geometry, has_spacing=image.has_spacing)
    usual = " to ".join(unit.describe(round(end * scale)) for end in trained.size_vox)
    subject = f"{name} ({unit.describe(size_vox)}, against {usual})"
    return SizeWarning("too small" if size_vox < lowest_vox else "too large", subject)


def describe_warnings(warnings: Sequence[SizeWarning | None]) -> list[str]:
    """Return one line for each kind of an image's warnings, however many structures it has."""
    lines = []
    for kind, heading in _HEADINGS.items():
        if subjects := [each.subject for each in warnings if each and each.kind == kind]:
            lines.append(f"{heading}: {joined(subjects, _MAX_NAMED)}")
    return lines


def _voxels_per_model_voxel(image: NewImage) -> float:
    """Return how many of an image's own voxels, or pixels in 2D, make one of the model's."""
    ratios = np.divide(image.prepared_grid.spacing_mm, image.reoriented_grid.spacing_mm)
    return float(ratios.prod(where=np.greater(image.prepared_grid.shape, 1)))
