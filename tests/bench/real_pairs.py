"""Pairs of real images for bench_registration_refusals.py, small enough to register hundreds.

Each data set's images are divided into two halves, which share no patient.
"""

import math
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk
from PIL import Image

from quorum.images.alignment.volumes import Volume, limited_grid, longest_side_mm
from quorum.images.geometry import Geometry
from quorum.images.image_files import read_image

HALVES = ("tuning", "held_out")
NUM_PIXELS = 144**2
NUM_VOXELS = 40**3
MAX_ZOOM = 2
MAX_TILT = 0.25
MAX_SHIFT = 0.08
"""As a share of the side."""
LARGE_ORGANS = (1, 2, 3, 6)
"""BTCV's spleen, kidneys and liver."""


class Scan(NamedTuple):
    """An image, another of the same patient in the same position, and a label map."""

    image: Volume
    second: Volume | None = None
    labels: Volume | None = None


class Pair(NamedTuple):
    """Two images. Related ones have the true transform, or else both label maps."""

    fixed: Volume
    moving: Volume
    truth: sitk.Transform | None = None
    labels: tuple[Volume, Volume] | None = None


class Pairs:
    """Makes the pairs of one half of the data sets in a folder."""

    def __init__(self, sources: Path, half: str, seed: int) -> None:
        self._sources = sources
        self._half = HALVES.index(half)
        self._seed = seed
        self._scans: dict[tuple[str, Path], Scan] = {}

    def of_kind(self, relation: str, name: str) -> Iterator[Pair]:
        """Yield the pairs of a data set without end. `relation` is the name of a method."""
        kind = zlib.crc32(f"{relation} {name}".encode())
        self._rng = np.random.default_rng([self._half, kind, self._seed])
        scans = self._cycle(name)
        while True:
            yield getattr(self, relation)(scans)

    def same_patient(self, scans: Iterator[Scan]) -> Pair:
        image, second, _ = next(scans)
        truth = self._motion(image.geometry)
        return Pair(_moved(second, truth), image, truth)

    def two_patients(self, scans: Iterator[Scan]) -> Pair:
        first, second = next(scans), next(scans)
        labels = first.labels and (first.labels, second.labels)
        return Pair(first.image, second.image, labels=labels)

    def mirrored(self, scans: Iterator[Scan]) -> Pair:
        fixed, moving, _, _ = self.same_patient(scans)
        return Pair(fixed, moving._replace(values=moving.values[..., ::-1]))

    def upside_down(self, scans: Iterator[Scan]) -> Pair:
        image, second, _ = next(scans)
        grid = image.geometry
        angle = self._rng.choice([0.5, 1, 1.5]) * math.pi
        truth = sitk.Euler3DTransform(grid.center_lps_mm, 0, 0, angle)
        return Pair(_moved(second, truth), image, truth)

    def other_organ(self, scans: Iterator[Scan]) -> Pair:
        fixed = next(scans).image
        sets = SETS_2D if fixed.geometry.shape[0] == 1 else SETS_3D
        organ = next(
            SETS[name][0] for (name, _), scan in self._scans.items() if scan.image is fixed
        )
        name = self._rng.choice([name for name in sets if sets[name][0] != organ])
        return Pair(fixed, next(self._cycle(name)).image)

    def _cycle(self, name: str) -> Iterator[Scan]:
        """Yield a data set's scans in a random order, never the same twice in a row."""
        _, pattern, read = SETS[name]
        paths = sorted(self._sources.glob(pattern))
        paths = paths[len(paths) // 2 :] if self._half else paths[: len(paths) // 2]
        last = None
        while True:
            for path in (paths[index] for index in self._rng.permutation(len(paths))):
                if path != last:
                    if (name, path) not in self._scans:
                        self._scans[name, path] = read(path)
                    yield self._scans[name, path]
                last = path

    def _motion(self, grid: Geometry) -> sitk.Transform:
        """Return a tilt for a volume. A 2D image gets any angle, and every second a zoom."""
        shift_mm = self._rng.uniform(-MAX_SHIFT, MAX_SHIFT, 3) * np.ptp(
            [grid.index_to_lps((0, 0, 0)), grid.index_to_lps(np.subtract(grid.shape, 1))], axis=0
        )
        if grid.shape[0] > 1:
            # A stack of a few slices would tilt out of itself.
            depth = grid.shape[0] * grid.spacing_mm[0] / longest_side_mm(grid)
            angles = self._rng.uniform(-MAX_TILT, MAX_TILT, 3) * [depth, depth, 1]
            return sitk.Euler3DTransform(grid.center_lps_mm, *angles, shift_mm)
        zoom = MAX_ZOOM ** (self._rng.uniform(-1, 1) * self._rng.integers(2))
        angle = self._rng.uniform(-math.pi, math.pi)
        return sitk.Similarity3DTransform(zoom, (0, 0, 1), angle, shift_mm, grid.center_lps_mm)


def _moved(image: Volume, transform: sitk.Transform) -> Volume:
    values = image.on_grid(image.geometry, transform)
    return image._replace(values=np.nan_to_num(values, nan=image.values.min()))


def _small(image: Volume, second: Volume | None = None, labels: Volume | None = None) -> Scan:
    grid = limited_grid(image.geometry, NUM_PIXELS if len(image.values) == 1 else NUM_VOXELS)
    return Scan(
        Volume(image.on_grid(grid), grid),
        second and Volume(second.on_grid(grid), grid),
        labels and Volume(labels.labels_on_grid(grid), grid),
    )


def _volume(path: Path | str) -> Volume:
    values, geometry = read_image(path)
    return Volume(values[0], geometry)


def _plane(values: np.ndarray) -> Volume:
    return Volume(values[None], Geometry.regular((1, *values.shape), (1, 1, 1)))


def _pixels(path: Path) -> np.ndarray:
    return np.array(Image.open(path).convert("RGB"))


def _two_colours(path: Path) -> Scan:
    pixels = _pixels(path)
    return _small(_plane(pixels[..., 1]), _plane(pixels[..., 0]))


def _section(path: Path) -> Scan:
    pixels = _pixels(path)[:500, :500]
    return _small(_plane(pixels[..., 0]), _plane(pixels[..., 1]))


def _next_section(path: Path) -> Scan:
    following = path.with_stem(str(int(path.stem) + 1))
    return _small(*(_plane(_pixels(each)[..., 0]) for each in (path, following)))


def _glioma_slices(folder: Path) -> list[Path]:
    count = len(list(folder.glob("*_mask.tif")))
    return [folder / f"{folder.name}_{number + 1}.tif" for number in range(count)]


def _glioma_slice(folder: Path) -> Scan:
    paths = _glioma_slices(folder)
    pixels = _pixels(paths[len(paths) // 2])
    return _small(_plane(pixels[..., 0]), _plane(pixels[..., 1]))


def _glioma(folder: Path) -> Scan:
    sequences = np.stack([_pixels(path) for path in _glioma_slices(folder)])
    grid = Geometry.regular(sequences.shape[:3], (150 / len(sequences), 0.9, 0.9))
    return _small(Volume(sequences[..., 0], grid), Volume(sequences[..., 1], grid))


def _heart_phases(folder: Path) -> list[Volume]:
    return [_volume(folder / f"{folder.name}_{name}.nii") for name in ("ED", "ES", "ED_seg")]


def _heart(folder: Path) -> Scan:
    first, second, labels = _heart_phases(folder)
    return _small(first, second, labels._replace(values=np.uint8(labels.values > 0)))


def _heart_slice(folder: Path) -> Scan:
    phases = _heart_phases(folder)[:2]
    return _small(*(_plane(each.values[len(each.values) // 2]) for each in phases))


def _brain_volumes(path: Path) -> list[Volume]:
    return [_volume(path), _volume(str(path).replace("_SS", "_glm"))]


def _brain(path: Path) -> Scan:
    image, labels = _brain_volumes(path)
    return _small(image, labels=labels)


def _brain_slice(path: Path) -> Scan:
    """Return the axial slice through the middle of the lateral ventricles."""
    image, labels = _brain_volumes(path)
    axis = image.geometry.axial_order()[0]
    index = round(np.nonzero(np.isin(labels.values, (51, 52)))[axis].mean())
    image, labels = (_plane(each.values.take(index, axis)) for each in (image, labels))
    return _small(image, labels=labels)


def _hippocampus(path: Path) -> Scan:
    return _small(_volume(path), labels=_volume(path.parents[1] / "labelsTr" / path.name))


def _abdomen(path: Path) -> Scan:
    labels = _volume(path.parents[1] / "labelsTr" / path.name.replace("_0000", ""))
    large = labels.values * np.isin(labels.values, LARGE_ORGANS)
    return _small(_volume(path), labels=labels._replace(values=large))


def _abdomen_slices(path: Path) -> Scan:
    values = _volume(path).values.clip(-1000, 400)
    return _small(*(_plane(values[len(values) * 2 // 3 + step]) for step in (0, 2)))


def _cube(path: Path) -> Scan:
    values, geometry = _volume(path)
    return _small(Volume(values, Geometry.regular(geometry.shape, geometry.spacing_mm)))


Source = tuple[str, str, Callable[[Path], Scan]]
"""A data set's organ, its files, and their reader."""

SETS_2D: dict[str, Source] = {
    "LGG's slices": ("head", "lgg/TCGA_[CH][ST]_*", _glioma_slice),
    "MICCAI's slices": ("head", "miccai2012_brain/extdata/10[01]?_SS.nii.gz", _brain_slice),
    "ACDC's slices": ("trunk", "acdc/Train/0[0-3]?", _heart_slice),
    "BTCV's slices": ("trunk", "btcv/imagesTr/*.nii.gz", _abdomen_slices),
    "DRIVE": ("eye", "drive/*/images/*.tif", _two_colours),
    "MoNuSeg": ("section", "monuseg_xml/**/*.tif", _section),
    "ISBI 2012": ("nerve", "isbi2012_em/*/**/*[02468].png", _next_section),
    "BUSI": ("breast", "busi/benign/benign (??).png", _two_colours),
    "Kvasir": ("colon", "kvasir/images/cju[01]*.jpg", _two_colours),
}
SETS_3D: dict[str, Source] = {
    "LGG": ("head", "lgg/TCGA_[CH][ST]_*", _glioma),
    "MICCAI": ("head", "miccai2012_brain/extdata/10[01]?_SS.nii.gz", _brain),
    "Hippocampus": ("head", "hippocampus/imagesTr/hippocampus_*.nii.gz", _hippocampus),
    "ACDC": ("trunk", "acdc/Train/0[0-3]?", _heart),
    "BTCV": ("trunk", "btcv/imagesTr/*.nii.gz", _abdomen),
    "LUNA16": ("lung", "cubes/*_dcm_0.mha", _cube),
}
SETS = SETS_2D | SETS_3D

KINDS = {
    ("same_patient", "LGG's slices"): 3,
    ("same_patient", "ACDC's slices"): 2,
    ("same_patient", "BTCV's slices"): 1,
    ("same_patient", "DRIVE"): 2,
    ("same_patient", "MoNuSeg"): 1,
    ("same_patient", "ISBI 2012"): 1,
    ("same_patient", "Kvasir"): 1,
    ("two_patients", "MICCAI's slices"): 2,
    ("two_patients", "DRIVE"): 2,
    ("two_patients", "MoNuSeg"): 1,
    ("two_patients", "BUSI"): 2,
    ("two_patients", "Kvasir"): 1,
    ("mirrored", "LGG's slices"): 1,
    ("mirrored", "DRIVE"): 1,
    ("mirrored", "BTCV's slices"): 1,
    ("other_organ", "LGG's slices"): 1,
    ("other_organ", "ACDC's slices"): 1,
    ("other_organ", "DRIVE"): 1,
    ("same_patient", "LGG"): 3,
    ("same_patient", "ACDC"): 2,
    ("two_patients", "Hippocampus"): 4,
    ("two_patients", "MICCAI"): 1,
    ("two_patients", "BTCV"): 2,
    ("two_patients", "ACDC"): 1,
    ("two_patients", "LUNA16"): 2,
    ("upside_down", "LGG"): 2,
    ("upside_down", "ACDC"): 1,
    ("mirrored", "LGG"): 1,
    ("other_organ", "LGG"): 1,
    ("other_organ", "Hippocampus"): 1,
    ("other_organ", "BTCV"): 1,
}
"""Each relation and data set, with its number of pairs in a round."""
