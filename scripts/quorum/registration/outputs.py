"""Write a warped image, its masks and the transform, in formats that suit the fixed image."""

import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import SimpleITK as sitk

from quorum.cases.label_files import write_labels
from quorum.core.arrays import Array
from quorum.images.alignment.registration import Stage
from quorum.images.image_files import write_raster, write_volume
from quorum.images.legend import COLOURS
from quorum.registration.inputs import InputImage, MovingMask

_NIFTI = ".nii.gz"
_NOTE = "registered and resampled by Quorum"
# These formats are lossless, and need one file.
_KEPT_VOLUME_SUFFIXES = (".nii.gz", ".nii", ".nrrd", ".mha")
_KEPT_TIFF_SUFFIXES = (".tif", ".tiff")


def write_warped(folder: Path, values: Array, fixed: InputImage) -> None:
    """Write an image (channel, z, y, x) on the fixed one's grid: as NIfTI, or else PNG or TIFF.

    Several channels get a file each, numbered as in nnU-Net, unless they are colours.
    """
    is_colour = fixed.is_raster and len(values) == len(COLOURS) and values.dtype == np.uint8
    arrays = [np.moveaxis(values, 0, -1)] if is_colour else list(values)
    for number, array in enumerate(arrays):
        name = "warped" if len(arrays) == 1 else f"warped_{number:04d}"
        if not fixed.is_raster:
            write_volume(folder / f"{name}{_NIFTI}", array, fixed.geometry, _NOTE)
            continue
        is_unsigned = array.dtype in (np.uint8, np.uint16)
        # Other programs only find a pixel size in a TIFF.
        is_png = is_unsigned and len(array) == 1 and not fixed.geometry.has_spacing
        pages = array if is_unsigned else array.astype(np.float32)
        write_raster(folder / f"{name}{'.png' if is_png else '.tif'}", pages, fixed.geometry)


def write_masks(folder: Path, masks: Sequence[MovingMask], fixed: InputImage) -> None:
    """Write masks on the fixed image's grid into the subfolder `masks`, under their own names."""
    if fixed.is_raster:
        masks = [segment for mask in masks for segment in mask.split()]
    for mask in masks:
        path = folder / "masks" / f"{mask.name}{_mask_suffix(mask, fixed)}"
        path.parent.mkdir(parents=True, exist_ok=True)
        write_labels(path, mask.labels, fixed.geometry, mask.segments)


def write_transform(folder: Path, stage: Stage, fixed: InputImage, moving: InputImage) -> None:
    """Write `transform.h5` in ITK's format, and in the coordinates that ITK gives the two files.

    ITK opens a PNG or the like with two axes, and so needs a 2D transform for it. 3D Slicer needs
    three axes, which `transform_3d.h5` then has.
    """
    of_fixed, of_moving = (each.itk_frame.from_quorums(each.geometry) for each in (fixed, moving))
    stage = stage.in_coordinates(of_fixed, of_moving)
    is_2d = fixed.itk_frame.is_2d
    _write_h5(folder / ("transform_3d.h5" if is_2d else "transform.h5"), stage.transform)
    if is_2d:
        _write_h5(folder / "transform.h5", _in_2d(stage))


def _mask_suffix(mask: MovingMask, fixed: InputImage) -> str:
    if not fixed.is_raster:
        return mask.suffix if mask.suffix in _KEPT_VOLUME_SUFFIXES else _NIFTI
    if mask.suffix in _KEPT_TIFF_SUFFIXES:
        return mask.suffix
    return ".png" if len(mask.labels) == 1 else ".tif"


def _in_2d(stage: Stage) -> sitk.Transform:
    linear = sitk.AffineTransform(
        stage.matrix[:2, :2].ravel().tolist(), stage.matrix[:2, 3].tolist()
    )
    if stage.deformation is None:
        return linear
    grid = stage.deformation.grid
    field = sitk.GetImageFromArray(stage.deformation.vectors_mm[0, ..., :2], isVector=True)
    field.SetSpacing(grid.spacing_mm[:0:-1])
    field.SetOrigin(grid.index_to_lps((0, 0, 0))[:2])
    field.SetDirection(grid.direction[:2, :2].ravel())
    return sitk.CompositeTransform([linear, sitk.DisplacementFieldTransform(field)])


def _write_h5(path: Path, transform: sitk.Transform) -> None:
    # ITK's HDF5 library crashes on a full disk, so it doesn't get to write to the user's.
    with tempfile.TemporaryDirectory() as folder:
        written = Path(folder, path.name)
        sitk.WriteTransform(transform, str(written))
        path.write_bytes(written.read_bytes())
