"""Masks on their way out: who made them, where they are in their series, and their sizes."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

from quorum.core.arrays import BoolArray
from quorum.images.lesions import long_axis_mm
from quorum.images.scans import Scan

Kind: TypeAlias = Literal["nodule", "mass", "indeterminate opacity"]

MAX_LABEL_LENGTH = 64
"""The limit of a long string (LO) in DICOM PS3.5."""


@dataclass(frozen=True)
class Subject:
    """Who or what made a mask."""

    label: str
    """At most `MAX_LABEL_LENGTH` characters."""
    algorithm: str
    """How the mask was made."""
    is_automatic: bool = False
    """Whether nobody drew a contour or clicked on the nodule."""


class MaskSize(NamedTuple):
    """The measurements that are reported with a mask."""

    volume_mm3: float
    long_axis_mm: float


@dataclass(frozen=True, eq=False)
class NoduleMasks:
    """One nodule's masks, one per subject, in their common box of a scan."""

    name: str
    """The nodule's id; its files are named after it."""
    scan: Scan
    masks: BoolArray
    """(subjects, z, y, x), on the grid of the scan."""
    start: tuple[int, ...]
    """The index of the box's first voxel in the scan."""
    sizes: Sequence[MaskSize]
    """One per subject."""
    kind: Kind = "nodule"


def measure_on_series(mask: BoolArray, first_slice: int, scan: Scan) -> MaskSize:
    """Return the size of a mask (z, y, x) on a scan's grid, whose slices may differ in thickness.

    The mask's first slice is the scan's slice `first_slice`.
    """
    axis_z, axis_y, axis_x = scan.geometry.axes
    thicknesses_mm = axis_z.extents_mm[first_slice : first_slice + len(mask)]
    voxel_volumes_mm3 = thicknesses_mm[:, None, None] * axis_y.spacing_mm * axis_x.spacing_mm
    return MaskSize(
        volume_mm3=float((mask * voxel_volumes_mm3).sum()),
        long_axis_mm=long_axis_mm(mask, (axis_y.spacing_mm, axis_x.spacing_mm)),
    )
