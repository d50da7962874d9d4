"""The pairs of images that the benchmark registers, each with its masks."""

import itertools
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np
import SimpleITK as sitk
from PIL import Image
from scipy import ndimage

BRAIN_PAIRS = ((1000, 1001), (1002, 1006), (1007, 1008))
BRAINS_UNSCORED_LABELS = (15, 42, 43, 63, 64, 65, 66, 74, 126, 127)
MYOCARDIUM, LEFT_VENTRICLE = 2, 3
NUM_GLIOMAS = 5
MAX_ANGLE = 0.2
MAX_SHIFT_MM = 15
BEND_MM = 2.5
"""The standard deviation of a bend along each axis."""
BEND_WIDTH_MM = 20


class Pair(NamedTuple):
    """Two images and their masks. `truth` is the transform to find, if that is known."""

    case: str
    fixed: sitk.Image
    moving: sitk.Image
    fixed_mask: sitk.Image
    moving_mask: sitk.Image
    truth: sitk.Transform | None = None


def hearts(sources: Path) -> Iterator[Pair]:
    """Yield each test patient's end-systole as the fixed image, and end-diastole as the moving."""
    for folder in sorted(sources.glob("acdc_test/[0-9]*")):
        stems = [folder / f"{folder.name}_{phase}" for phase in ("ES", "ED")]
        fixed, moving = (sitk.ReadImage(f"{stem}.nii") for stem in stems)
        fixed_mask, moving_mask = (
            _like(_with_cavity(sitk.GetArrayFromImage(sitk.ReadImage(f"{stem}_seg.nii"))), image)
            for stem, image in zip(stems, (fixed, moving), strict=True)
        )
        yield Pair(folder.name, fixed, moving, fixed_mask, moving_mask)


def brains(sources: Path) -> Iterator[Pair]:
    """Yield the brains of two people, with voxels of 2 mm."""
    for first, second in BRAIN_PAIRS:
        fixed, fixed_mask = _brain(sources, first)
        moving, moving_mask = _brain(sources, second)
        yield Pair(f"{first}_{second}", fixed, moving, fixed_mask, moving_mask)


def moved_sequences(sources: Path, *, is_bent: bool = False) -> Iterator[Pair]:
    """Yield a FLAIR that was moved by a random transform, and the T1 that was aligned with it.

    The patients are from a hospital that had no part in choosing the settings.
    """
    rng = np.random.default_rng(0)
    for case, t1, flair, tumour in itertools.islice(_gliomas(sources), NUM_GLIOMAS):
        center = flair.TransformContinuousIndexToPhysicalPoint(np.divide(flair.GetSize(), 2))
        angles = rng.uniform(-MAX_ANGLE, MAX_ANGLE, 3)
        truth = sitk.Euler3DTransform(center, *angles, rng.uniform(-MAX_SHIFT_MM, MAX_SHIFT_MM, 3))
        if is_bent:
            truth = sitk.CompositeTransform([truth, _random_bend(flair, rng)])
        moved_tumour = sitk.Resample(tumour, truth, sitk.sitkNearestNeighbor)
        yield Pair(case, sitk.Resample(flair, truth), t1, moved_tumour, tumour, truth)


def bent_sequences(sources: Path) -> Iterator[Pair]:
    """Yield `moved_sequences` with a smooth random deformation besides."""
    return moved_sequences(sources, is_bent=True)


def _with_cavity(labels: np.ndarray) -> np.ndarray:
    """Return a heart's labels with the left ventricle, which this copy's test masks lack."""
    filled = labels.astype(np.uint8)
    for plane in filled:
        plane[ndimage.binary_fill_holes(plane == MYOCARDIUM) & (plane == 0)] = LEFT_VENTRICLE
    return filled


def _brain(sources: Path, scan: int) -> tuple[sitk.Image, sitk.Image]:
    stem = sources / f"miccai2012_brain/extdata/{scan}"
    image = sitk.ReadImage(f"{stem}_SS.nii.gz", sitk.sitkFloat32)
    labels = sitk.GetArrayFromImage(sitk.ReadImage(f"{stem}_glm.nii.gz", sitk.sitkUInt8))
    labels[np.isin(labels, BRAINS_UNSCORED_LABELS)] = 0
    coarse = sitk.BinShrink(image, [2, 2, 2])
    mask = sitk.Resample(_like(labels, image), coarse, sitk.Transform(), sitk.sitkNearestNeighbor)
    return coarse, mask


def _gliomas(sources: Path) -> Iterator[tuple[str, sitk.Image, sitk.Image, sitk.Image]]:
    """Yield each patient's name, T1, FLAIR and tumour. The slices state no spacing."""
    for folder in sorted(sources.glob("lgg/TCGA_CS*")):
        num_slices = len(list(folder.glob("*_mask.tif")))
        stems = [folder / f"{folder.name}_{number + 1}" for number in range(num_slices)]
        sequences = np.stack([np.array(Image.open(f"{stem}.tif")) for stem in stems])
        tumour = np.stack([np.array(Image.open(f"{stem}_mask.tif")) for stem in stems]) > 0
        arrays = (sequences[..., 0], sequences[..., 1], tumour.astype(np.uint8))
        # Where a patient has no T1, the FLAIR takes its place.
        if not np.array_equal(arrays[0], arrays[1]):
            t1, flair, mask = map(sitk.GetImageFromArray, arrays)
            for image in (t1, flair, mask):
                image.SetSpacing((0.9, 0.9, 150 / num_slices))
            yield folder.name.split("_")[2], t1, flair, mask


def _random_bend(image: sitk.Image, rng: np.random.Generator) -> sitk.Transform:
    coarse = sitk.BinShrink(image, [4, 4, 1])
    noise = rng.standard_normal((*coarse.GetSize()[::-1], 3))
    sigma_vox = BEND_WIDTH_MM / np.array(coarse.GetSpacing()[::-1])
    shifts = ndimage.gaussian_filter(noise, (*sigma_vox, 0), mode="wrap")
    return sitk.DisplacementFieldTransform(_like(BEND_MM / shifts.std() * shifts, coarse))


def _like(array: np.ndarray, image: sitk.Image) -> sitk.Image:
    new = sitk.GetImageFromArray(array)
    new.CopyInformation(image)
    return new
