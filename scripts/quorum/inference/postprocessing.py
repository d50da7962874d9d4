"""Keep only the largest component of some structures, and account for what that removes.

Source: Isensee 2021, nnU-Net (doi 10.1038/s41592-020-01008-z).
"""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.metrics.scale import UM_PER_MM, is_microscopic
from quorum.pages.formatting import digits_for, format_number

# ASSUME: a removed component may be the structure itself if it has this share of the kept one's
# size. A smaller share is enough if it is too far away to be a fragment of the kept one (tuned on
# eight of BTCV's training CTs).
_MIN_RIVAL_SHARE = 0.8
_MIN_DISTANT_RIVAL_SHARE = 0.2
_MM3_PER_ML = 1000


@dataclass(frozen=True)
class SizeUnit:
    """How sizes on an image's grid are put into words."""

    is_3d: bool
    voxel_mm3: float | None = None
    """The volume of a voxel; None in 2D, or if the spacing is unknown."""

    @staticmethod
    def of(geometry: Geometry, *, has_spacing: bool) -> SizeUnit:
        """Return the unit of a grid, whose spacing may not be the true one."""
        is_3d = 1 not in geometry.shape
        return SizeUnit(is_3d, math.prod(geometry.spacing_mm) if is_3d and has_spacing else None)

    def volume_ml(self, num_voxels: int) -> float | None:
        """Return the volume of so many voxels, if it is known."""
        return None if self.voxel_mm3 is None else num_voxels * self.voxel_mm3 / _MM3_PER_ML

    def describe(self, num_voxels: int) -> str:
        """Return a size such as `1.52 ml`, or else such as `1,520 pixels`."""
        volume_ml = self.volume_ml(num_voxels)
        if volume_ml is None:
            return f"{num_voxels:,} {'voxels' if self.is_3d else 'pixels'}"
        if self.voxel_mm3 and is_microscopic(math.cbrt(self.voxel_mm3)):
            volume_um3 = volume_ml * _MM3_PER_ML * UM_PER_MM**3
            return f"{format_number(volume_um3, digits_for(volume_um3))} µm³"
        if volume_ml * _MM3_PER_ML < 1:
            return f"{volume_ml * _MM3_PER_ML:.2g} mm³"
        return f"{volume_ml:,.0f} ml" if volume_ml >= 100 else f"{volume_ml:.3g} ml"

    def describe_box(self, box: Mask) -> str:
        """Return the sides of a box along x, y and z, such as `40 x 32 pixels`."""
        sides = [
            side for side, length in zip(box.inside.shape, box.shape, strict=True) if length > 1
        ]
        return f"{' x '.join(map(str, reversed(sides)))} {'voxels' if self.is_3d else 'pixels'}"


@dataclass(frozen=True)
class Removal:
    """What post-processing removed from one structure in one image."""

    structure: str
    num_components: int
    num_voxels: int
    share: float
    """Of the voxels that were predicted for the structure, from 0 to 1."""
    needs_review: bool
    """Whether a removed component may be the structure itself, or a second lesion."""

    def describe(self, unit: SizeUnit) -> str:
        """Return a sentence without a full stop, for the console, tables and pages."""
        components = (
            "1 component" if self.num_components == 1 else f"{self.num_components} components"
        )
        return (
            f"post-processing removed {unit.describe(self.num_voxels)} of {self.structure} "
            f"({components}, {100 * self.share:.2g} % of it), and kept only the largest one"
        )


def describe_dropped(structure: str, size: str, confidence: float) -> str:
    """Return a sentence like `Removal.describe` for a structure that was dropped as a whole."""
    shown = describe_confidence(confidence)
    return f"{structure} ({size}) was dropped, as the model's confidence is only {shown}"


def describe_confidence(confidence: float) -> str:
    """Return a confidence with two decimals or, near 1, with as many as tell it from 1."""
    decimals = math.ceil(-math.log10(1 - confidence)) + 1 if 0.99 < confidence < 1 else 2
    return f"{confidence:.{decimals}f}"


def describe_counts(num_lesions: int, num_specks: int = 0, called: str = "lesion") -> str:
    """Return words such as `3 lesions and 1 speck`, without a count of 0."""
    counts = {called: num_lesions, "speck": num_specks}
    return " and ".join(
        f"{count:,} {noun}{'s' if count > 1 else ''}" for noun, count in counts.items() if count
    )


def keep_largest_components(
    masks: LabelMap, structures: Sequence[str], chosen: Collection[str]
) -> tuple[LabelMap, list[Removal]]:
    """Return masks in which some structures have only their largest component, and the removals.

    Args:
        masks: One reader's masks, such as a model's.
        structures: Their names, in the order of the map's table.
        chosen: The names of those to reduce.
    """
    if not chosen:
        return masks, []
    builder = LabelMapBuilder(masks.shape, masks.num_structures)
    removals = []
    for number, name in enumerate(structures):
        mask = masks.mask(number)
        kept, removal = largest_component(mask, name) if name in chosen else (mask, None)
        builder.add(kept, number)
        if removal:
            removals.append(removal)
    return builder.build(), removals


def largest_component(mask: Mask, structure: str) -> tuple[Mask, Removal | None]:
    """Return a structure's largest component, and what that removes, if anything."""
    components = split_components(mask)
    if len(components) <= 1:
        return mask, None
    largest, *others = components
    largest_vox = largest.num_voxels
    num_removed = mask.num_voxels - largest_vox
    removal = Removal(
        structure,
        num_components=len(others),
        num_voxels=num_removed,
        share=num_removed / mask.num_voxels,
        needs_review=any(_is_rival(other, largest.box, largest_vox) for other in others),
    )
    return largest, removal


def _is_rival(removed: Mask, kept_box: Sequence[slice], kept_vox: int) -> bool:
    min_share = _MIN_DISTANT_RIVAL_SHARE if _is_distant(removed.box, kept_box) else _MIN_RIVAL_SHARE
    return removed.num_voxels >= min_share * kept_vox


def _is_distant(box: Sequence[slice], kept_box: Sequence[slice]) -> bool:
    """Return whether the kept box would fit into the gap between the two, along any axis."""
    return any(
        max(side.start - kept.stop, kept.start - side.stop) >= kept.stop - kept.start
        for side, kept in zip(box, kept_box, strict=True)
    )
