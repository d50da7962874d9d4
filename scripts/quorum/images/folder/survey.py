"""Read each file of a case once, and keep the few numbers that say what it holds."""

from collections.abc import Collection
from dataclasses import dataclass
from itertools import combinations, pairwise
from pathlib import Path
from typing import NamedTuple, Self

import numpy as np
import pandas as pd

from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.images.folder.cases import Case, MaskSource
from quorum.images.folder.copies import Fingerprint, central_slices, fingerprint
from quorum.images.folder.grids import has_spacing, labels_on_grid, to_canonical
from quorum.images.folder.label_files import LabelFile, NamedLabel, distinct_values, read_labels
from quorum.images.folder.reading import grid_file, open_scans, read_grid
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.images.scans import Scan
from quorum.images.usable_files import read_usable_image
from quorum.images.volume_files import is_nifti
from quorum.images.whole_series import axial_geometry

# ASSUME: an image with a thousandth of its values below -500 is a CT that shows air (choice).
_AIR_HU = -500
_MIN_AIR_SHARE = 1e-3
# ASSUME: a CT with fat has a hundredth of its values below -50. An MR has fewer, even where its
# interpolation overshoots (choice).
FAT_HU = -50
_MIN_FAT_SHARE = 0.01
# ASSUME: without its intercept, a CT has a tenth of its values near 1024, as soft tissue (choice).
_STORED_TISSUE_RANGE = (824, 1224)
_MIN_STORED_TISSUE_SHARE = 0.1
_MIN_FRAMES_DICE = 0.5


@dataclass(frozen=True)
class ChannelValues:
    """The values in one channel of one image."""

    dtype: str
    low: float
    high: float
    has_air: bool
    has_fat: bool
    """Whether it has values as low as fat's in CT, or lower."""
    are_whole: bool
    lacks_intercept: bool
    """Whether it has a CT's padding, but is 1024 too high."""

    @classmethod
    def of(cls, values: Array) -> Self:
        """Summarise an array.

        Raises:
            Dropped: If none of its values is a number.
        """
        is_float = values.dtype.kind == "f"
        if is_float:
            values = values[np.isfinite(values)]
        if not values.size:
            raise Dropped("empty image", "it has no values")
        has_air = np.count_nonzero(values < _AIR_HU) >= _MIN_AIR_SHARE * values.size
        has_fat = has_air or np.count_nonzero(values < FAT_HU) >= _MIN_FAT_SHARE * values.size
        lacks_intercept = has_air and _lacks_intercept(values)
        return cls(
            dtype=values.dtype.name,
            low=float(values.min()),
            high=float(values.max()),
            has_air=bool(has_air and not lacks_intercept),
            has_fat=bool(has_fat),
            lacks_intercept=bool(lacks_intercept),
            are_whole=not is_float or np.array_equal(values, np.rint(values)),
        )


@dataclass(frozen=True)
class MaskValues:
    """The values in one mask file; see `LabelFile`."""

    labels: tuple[int, ...]
    corner_label: int | None
    """The label in all corners, if they have the same."""
    segments: tuple[NamedLabel, ...]
    palette: dict[int, int]
    has_soft_edges: bool

    @classmethod
    def of(cls, file: LabelFile) -> Self:
        """Summarise a file."""
        corners = set(file.layers[0][np.ix_([0, -1], [0, -1], [0, -1])].ravel().tolist())
        return cls(
            labels=tuple(distinct_values(file.layers).tolist()),
            corner_label=corners.pop() if len(corners) == 1 else None,
            segments=file.segments,
            palette=file.palette,
            has_soft_edges=file.has_soft_edges,
        )


class Overlap(NamedTuple):
    """How two mask files of a case overlap.

    Attributes:
        paths: The files.
        dice: That of all their labels together.
        containment: The share of the smaller that is in the larger.
        matches: For each label of the first, the second's commonest where both drew.
    """

    paths: tuple[str, str]
    dice: float
    containment: float
    matches: dict[int, int]


@dataclass(frozen=True, eq=False)
class CaseSurvey:
    """What a case's files hold."""

    shape_vox: tuple[int, ...]
    """Along the patient's z, y and x, like `spacing_mm`."""
    spacing_mm: tuple[float, ...]
    has_spacing: bool
    channels: tuple[ChannelValues, ...]
    """Empty without an image. Of a DICOM series, only the central slices are decoded."""
    fingerprint: Fingerprint | None
    masks: dict[str, MaskValues]
    """By path, for all but DICOM files."""
    overlaps: tuple[Overlap, ...]
    """Of each two mask files that aren't empty, and may be different readers'."""


def survey_case(case: Case, root: Path, known_labels: Collection[int]) -> CaseSurvey:
    """Read a case as its layout lists it. `known_labels` are those that are declared.

    Raises:
        Dropped: If a file is unusable, or a mask doesn't fit its image.
    """
    scans = open_scans(case, root)
    grid = read_grid(case, scans)
    channels: list[ChannelValues] = []
    image_print = None
    if scans:
        slab = _central_slab(scans[0])
        channels.append(ChannelValues.of(slab))
        image_print = fingerprint(slab)
    else:
        for path in case.images:
            values, geometry = read_usable_image(path)
            channels += map(ChannelValues.of, values)
            if path == case.images[0]:
                upright = to_canonical(values, geometry)
                slab = upright[:, central_slices(upright.shape[1])]
                image_print = fingerprint(slab, whole=upright[0])

    masks, overlaps = _survey_masks(case, grid, known_labels, len(channels))
    axial = axial_geometry(grid)
    return CaseSurvey(
        shape_vox=axial.shape,
        spacing_mm=axial.spacing_mm,
        has_spacing=bool(case.spacing_mm) or has_spacing(grid_file(case), grid),
        channels=tuple(channels),
        fingerprint=image_print,
        masks=masks,
        overlaps=overlaps,
    )


def _central_slab(scan: Scan) -> Array:
    num_slices, num_rows, num_columns = scan.geometry.shape
    slices = central_slices(num_slices)
    try:
        values, _ = scan.read([(slices.start, slices.stop), (0, num_rows), (0, num_columns)])
    except InputError as error:
        raise Dropped("unusable file", error.what) from error
    return values[None]


def _lacks_intercept(values: Array) -> bool:
    lowest, highest = _STORED_TISSUE_RANGE
    num_like_tissue = np.count_nonzero((values > lowest) & (values < highest))
    if num_like_tissue < _MIN_STORED_TISSUE_SHARE * values.size:
        return False
    # Padding has one value, unlike the air around dense bone.
    return not np.ptp(values[values < _AIR_HU])


class _Drawing(NamedTuple):
    """All that a mask file marks, with the label of each of these voxels."""

    source: MaskSource
    mask: Mask
    labels: Array

    def labels_under(self, other: "_Drawing") -> Array:
        return self.labels[other.mask.within(self.mask.box)[self.mask.inside]]


def _survey_masks(
    case: Case, grid: Geometry, known_labels: Collection[int], num_channels: int
) -> tuple[dict[str, MaskValues], tuple[Overlap, ...]]:
    masks = {}
    drawings = []
    for source in case.masks:
        if source.is_dicom:
            continue
        file = read_labels(source.path, known=known_labels, by_colour=source.coding == "colours")
        layers = labels_on_grid(file, source.path, grid, grid_file(case))
        if len(layers) == num_channels > len(case.images) and _are_frames(layers, source.path):
            raise Dropped("time series", f"{source.path} and its image have {len(layers)} frames")
        masks[source.path] = MaskValues.of(file)
        if len(case.masks) > 1 and layers.any():
            mask = Mask.of(np.asarray(layers.any(axis=0)))
            drawings.append(_Drawing(source, mask, layers[0][mask.box][mask.inside]))
    overlaps = tuple(
        _overlap(one, other)
        for one, other in combinations(drawings, 2)
        if one.source.structure == other.source.structure
    )
    return masks, overlaps


def _are_frames(layers: Array, path: str) -> bool:
    """Return whether the layers of a NIfTI file show one structure as it moves."""
    pairs = pairwise(Mask.of(layer != 0) for layer in layers)
    return is_nifti(Path(path)) and all(one.dice(other) > _MIN_FRAMES_DICE for one, other in pairs)


def _overlap(one: _Drawing, other: _Drawing) -> Overlap:
    labels, other_labels = one.labels_under(other), other.labels_under(one)
    matches = {}
    for label in pd.unique(labels).tolist():
        matches[label] = int(pd.Series(other_labels[labels == label]).mode()[0])
    paths = (one.source.path, other.source.path)
    return Overlap(paths, one.mask.dice(other.mask), one.mask.containment(other.mask), matches)
