"""ITK applies `transform.h5` to the user's own files, whatever it takes their geometry to be."""

from pathlib import Path

import numpy as np
import pytest
import SimpleITK as sitk
import tifffile
from PIL import Image
from scipy import ndimage

from quorum.images.alignment.deformable import Deformation
from quorum.images.alignment.matrices import turn
from quorum.images.alignment.registration import Stage
from quorum.images.alignment.similarity import Similarity
from quorum.images.alignment.volumes import coarser_grid
from quorum.registration.inputs import read_input
from quorum.registration.outputs import write_transform
from quorum.registration.units import in_unit_of

PATTERN = ndimage.gaussian_filter(np.random.default_rng(0).normal(size=(6, 30, 44)), 2)
STACK = np.uint8((PATTERN - PATTERN.min()) / np.ptp(PATTERN) * 255)


def by_pillow(suffix: str, orientation: int = 1, **options):
    def write(stem: Path) -> Path:
        exif = Image.Exif()
        exif[0x0112] = orientation
        Image.fromarray(STACK[0]).save(stem.with_suffix(suffix), exif=exif, **options)
        return stem.with_suffix(suffix)

    return write


def by_imagej(values: np.ndarray):
    def write(stem: Path) -> Path:
        fields = {"unit": "um", "axes": "ZYX", "spacing": 3}
        path = stem.with_suffix(".tif")
        tifffile.imwrite(path, values, imagej=True, resolution=(2, 2), metadata=fields)
        return path

    return write


def nrrd_in_um(stem: Path) -> Path:
    header = (
        "NRRD0004\ntype: uint8\ndimension: 3\nsizes: 44 30 6\nspacings: 0.5 0.5 3\n"
        'units: "um" "um" "um"\nencoding: raw\n\n'
    )
    stem.with_suffix(".nrrd").write_bytes(header.encode() + STACK.tobytes())
    return stem.with_suffix(".nrrd")


def flat_nifti(stem: Path) -> Path:
    image = sitk.GetImageFromArray(STACK[0])
    image.SetSpacing((0.5, 0.7))
    image.SetOrigin((20, -9))
    sitk.WriteImage(image, stem.with_suffix(".nii"))
    return stem.with_suffix(".nii")


def with_stated_spacing(stem: Path) -> Path:
    (stem.parent / "quorum.yaml").write_text("spacing_mm: [1, 0.02, 0.02]")
    return by_pillow(".png")(stem)


WRITERS = {
    "dpi": (by_pillow(".jpg", dpi=(72, 72)), by_pillow(".jpg", dpi=(300, 300))),
    "dpi of other formats": (by_pillow(".tif", dpi=(96, 96)), by_pillow(".bmp", dpi=(72, 72))),
    "ImageJ": (by_imagej(STACK[:1]), by_imagej(STACK[:1])),
    "one pixel size": (by_imagej(STACK[:1]), by_pillow(".png", dpi=(72, 72))),
    "stacks": (by_imagej(STACK), nrrd_in_um),
    "2D NIfTI": (flat_nifti, flat_nifti),
    "stated": (with_stated_spacing, with_stated_spacing),
}
for number in range(2, 9):
    WRITERS[f"orientation {number}"] = by_pillow(".jpg", number), by_pillow(".tif", number)


@pytest.mark.parametrize("writers", WRITERS.values(), ids=WRITERS)
def test_itk_warps_the_files_as_quorum_does(writers, tmp_path):
    paths = [write(tmp_path / name) for write, name in zip(writers, "ab", strict=True)]
    fixed, moving = map(read_input, paths)
    moving, _ = in_unit_of(fixed, moving)
    grid = fixed.geometry
    pixel_mm = grid.spacing_mm[2]
    control = coarser_grid(grid, 8 * pixel_mm)
    num_axes = 2 if grid.shape[0] == 1 else 3
    shifts_mm = np.random.default_rng(0).normal(0, pixel_mm, (num_axes, *control.shape))
    stage = Stage("deformable", Similarity(1, 1), turn(0.3, grid), Deformation(shifts_mm, control))
    write_transform(tmp_path, stage, fixed, moving)

    by_quorum = moving.as_volume().on_grid(grid, stage.transform)
    images = [sitk.ReadImage(path) for path in paths]
    if images[1].GetNumberOfComponentsPerPixel() > 1:
        images[1] = sitk.VectorIndexSelectionCast(images[1], 0)
    transform = sitk.ReadTransform(tmp_path / "transform.h5")
    by_itk = sitk.GetArrayFromImage(sitk.Resample(images[1], images[0], transform))
    if paths[0].suffix == ".jpg":
        # ITK's result lies like the stored pixels, so it needs the fixed file's tag.
        Image.fromarray(by_itk).save(tmp_path / "c.png", exif=Image.open(paths[0]).getexif())
        by_itk = read_input(tmp_path / "c.png").values[0]
    is_reached = np.isfinite(by_quorum)
    assert is_reached.mean() > 0.5
    assert np.abs(by_itk - by_quorum)[is_reached].max() < 1.5
