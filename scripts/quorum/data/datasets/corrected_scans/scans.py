"""Pair scans with their masks, and turn each mask into the nodules that a detector learns."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from quorum.cases.grids import by_same_form
from quorum.chest.lungs import read_lungs
from quorum.chest.nodule_masks import MIN_DIAMETER_MM
from quorum.chest.series.files import without_format
from quorum.chest.series.opening import open_series
from quorum.core.errors import Dropped, InputError, reading
from quorum.data.datasets.lidc_scans.labels import balls_on_grid
from quorum.data.datasets.lidc_scans.recipe import Ball
from quorum.data.datasets.lidc_scans.scans import LungScan
from quorum.data.samples.sample import ListedSample
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_image
from quorum.images.lesions import equivalent_diameter_mm, split_components
from quorum.images.mask import Mask

_SPACING_MM = 1.0
"""The voxel size of the pretrained detector."""
_MAX_LABEL = 255
_LAYOUT = (
    "a folder with the subfolders `scans` and `masks`, which hold one scan and one mask of the "
    "same name for each patient"
)


@dataclass(frozen=True)
class ScanWithMask:
    """A scan's folder, archive or volume, and its mask's file."""

    scan: Path
    mask: Path


def list_scans(root: Path) -> list[ListedSample]:
    """Return a sample for each scan. The scan's name is also its patient ID.

    Raises:
        InputError: Unless scans and masks form pairs.
    """
    scans = _by_name(root / "scans")
    masks = _by_name(root / "masks")
    if unpaired := sorted(scans.keys() ^ masks.keys()):
        name = unpaired[0]
        what = f"{scans[name]} has no mask" if name in scans else f"{masks[name]} has no scan"
        fix = (
            "add the missing file, or remove the one without a partner; a scan without nodules "
            "needs an empty mask"
        )
        raise InputError(what, _LAYOUT, fix)
    return [ListedSample(name, name, ScanWithMask(scans[name], masks[name])) for name in scans]


def read_scan(files: ScanWithMask) -> LungScan:
    """Return a scan's lungs and nodules. Specks under 3 mm are neither learned nor counted.

    Raises:
        Dropped: If a file is unusable, the scan shows no lungs, or a nodule is far from them.
    """
    try:
        scan = open_series(files.scan)
        balls = list(_nodules_in(files.mask, scan.stored_geometry or scan.geometry))
        image_hu, lungs, coverage, grid = read_lungs(scan, _SPACING_MM)
    except InputError as error:
        raise Dropped("no usable scan", str(error)) from error
    if not all(grid.contains(ball[:3]) for ball in balls):
        detail = f"{files.mask} has a nodule far from the lungs; it may belong to another scan"
        raise Dropped("contours without image", detail)

    is_speck = [diameter_mm < MIN_DIAMETER_MM for *_, diameter_mm in balls]
    # A nodule that no reader marked is neither a target nor a false positive.
    nodules = balls_on_grid(balls, grid)._replace(marked_by=np.where(is_speck, 0, np.nan))
    return LungScan(image_hu, lungs, coverage, grid, nodules, scan.repairs)


def _by_name(folder: Path) -> dict[str, Path]:
    with reading(
        folder,
        _LAYOUT,
        "create the subfolder, or set source.root in your config file to the folder that contains "
        "both",
    ):
        paths = sorted(path for path in folder.iterdir() if not path.name.startswith("."))
    by_name: dict[str, Path] = {}
    for path in paths:
        if path.suffix in (".raw", ".zraw"):  # the voxels of an .mhd or .nhdr file
            continue
        name = without_format(path.name).removesuffix(".seg")  # 3D Slicer saves name.seg.nrrd
        if name in by_name:
            raise InputError(
                f"{by_name[name]} and {path} have one name, apart from their file extensions, so "
                "it is unclear which to use",
                _LAYOUT,
                "remove one of the two files",
            )
        by_name[name] = path
    return by_name


def _nodules_in(mask_path: Path, scan_geometry: Geometry) -> Iterator[Ball]:
    """Yield each connected component of each label as the ball of its volume, as in LUNA16."""
    # 3D Slicer stores overlapping segments in several layers.
    layers, geometry = read_image(mask_path)
    geometry = by_same_form(geometry, scan_geometry)
    for layer in layers:
        labels = np.unique(layer[layer != 0])
        if not np.isin(labels, range(_MAX_LABEL + 1)).all():
            raise Dropped(
                "no mask",
                f"{mask_path} isn't a label map: it has values other than 0, 1, .. {_MAX_LABEL}",
            )
        for label in labels:
            for nodule in split_components(Mask.of(layer == label)):
                x_mm, y_mm, z_mm = geometry.index_to_lps(nodule.center_vox)
                yield x_mm, y_mm, z_mm, equivalent_diameter_mm(nodule, geometry.spacing_mm)
