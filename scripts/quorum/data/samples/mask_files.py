"""Masks that another program predicted for a study's samples, as files like `quorum predict`'s.

`CASE.nii.gz` is a label map with the data set's own labels, and `CASE/STRUCTURE.nii.gz` is one
structure. Other image formats work too.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from quorum.core.arrays import Array, BoolArray, FloatArray, distinct_values, paste
from quorum.core.errors import Dropped, InputError, reading
from quorum.core.files import atomic_file, safe_file_name, temporary_next_to
from quorum.data.samples.shards import SampleSet
from quorum.folders.cases import MaskSource
from quorum.folders.masks.structures import BINARY_LABELS
from quorum.folders.names import image_stem, image_suffix
from quorum.folders.voxels.grids import by_same_form
from quorum.folders.voxels.label_files import OWN_NOTE, NeedsThreshold, read_labels
from quorum.folders.voxels.writing import MaskWriter, NewMask
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.legend import Legend, Structure, format_label
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.images.orientation import orientation_to
from quorum.images.resampling import resample_mask
from quorum.images.suffixes import RASTER_SUFFIXES

# ASSUME: a resampled mask ends within one and a half of the coarser voxels from its image's border,
# and a header's rounding moves it by less than half a voxel (choice).
_MAX_BORDER_ERROR_VOX = 1.5
_MAX_ROUNDING_VOX = 0.5
_MAX_DIRECTION_ERROR = 1e-3


def write_mask(
    folder: Path, samples: SampleSet, index: int, masks: BoolArray, geometry: Geometry
) -> None:
    """Write a sample's masks (structure, z, y, x), on any grid parallel to it, into a folder.

    A whole image's masks lose their padding. If they were cropped, the rest is background.
    """
    if samples.is_whole:
        first, last = np.sort(_corners_vox(samples.geometry(index), geometry), axis=0)
        start = np.rint(first).astype(int)
        geometry = geometry.continued(start, np.rint(last).astype(int) - start + 1)
        masks = paste(masks, [0, *-start], [len(masks), *geometry.shape])
    name = str(samples.sample_id[index])
    legend = mask_legend(samples)
    new_masks = map(NewMask.of, legend.structures, map(Mask.of, masks))
    with temporary_next_to(folder / name) as written:
        MaskWriter(name, legend, geometry, ".nii.gz").write_masks(written, new_masks, "predicted")
        for path in list(written.rglob("*.nii.gz")):
            with atomic_file(folder / path.relative_to(written)) as temporary:
                path.replace(temporary)


def mask_legend(samples: SampleSet) -> Legend:
    """Return the samples' legend, with all their structures even if they have no labels."""
    structures = samples.legend.structures or tuple(map(Structure, samples.structures))
    return replace(samples.legend, structures=structures)


def read_image_masks(
    path: Path, samples: SampleSet, index: int, image: Geometry | None = None
) -> LabelMap:
    """Return a whole image's masks on the grid of its `native_masks`, from a file or a folder.

    `image` is the header of its NIfTI file, whose qform and sform may disagree; see `by_same_form`.

    Raises:
        InputError: If they are unreadable, have unknown labels, or another field of view.
    """
    native = samples.native_geometry(index)
    masks, geometry = _read_masks(path, mask_legend(samples), samples.structures, native, image)
    if image_suffix(path) in RASTER_SUFFIXES and geometry.shape == native.shape:
        geometry = Geometry.regular(native.shape, native.spacing_mm)
    # A 2D sample may have been resized, and so have other coordinates than its files.
    native_error_vox = _border_error_vox(geometry, native)
    sample_error_vox = _border_error_vox(geometry, samples.geometry(index))
    error_vox = min(native_error_vox, sample_error_vox)
    if error_vox > _MAX_BORDER_ERROR_VOX:
        raise _misplaced(path, "has another field of view than its image")
    if geometry.shape == native.shape and error_vox < _MAX_ROUNDING_VOX:
        return masks
    is_native = native_error_vox < sample_error_vox
    return masks.resampled(geometry, native if is_native else samples.prediction_grid(index))


def read_cube_mask(
    path: Path,
    samples: SampleSet,
    index: int,
    click_vox: FloatArray,
    scan_legend: Legend | None,
    image: Geometry | None = None,
) -> BoolArray:
    """Return a lesion's mask (z, y, x) on its cube's grid. Like a reader's, it keeps its volume.

    Args:
        path: The mask's file, or its folder with a file per structure.
        samples: The cubes.
        index: The lesion.
        click_vox: The click (z, y, x) in its cube.
        scan_legend: If the mask is a whole scan's, the meaning of its labels. It may then show
            other lesions too, so only the connected component nearest to the click counts.
        image: As for `read_image_masks`.

    Raises:
        InputError: If it is unreadable, has unknown labels, or its grid doesn't contain the click.
    """
    cube = samples.geometry(index)
    legend = scan_legend or mask_legend(samples)
    masks, geometry = _read_masks(path, legend, samples.structures, cube, image)
    click_lps_mm = cube.index_to_lps(click_vox)
    if not geometry.contains(click_lps_mm):
        raise _misplaced(path, "lies elsewhere than its lesion")
    first, last = np.rint(_corners_vox(cube, geometry)).astype(int)
    inside = masks.mask(0).within(list(map(slice, first, last + 1)))
    if scan_legend and inside.any():
        voxels = np.argwhere(inside)
        offsets_mm = (voxels + first - geometry.lps_to_index(click_lps_mm)) * geometry.spacing_mm
        nearest = tuple(voxels[np.linalg.norm(offsets_mm, axis=1).argmin()])
        components = (component.to_array() for component in split_components(Mask.of(inside)))
        inside = next(component for component in components if component[nearest])
    margin_vox = int(samples.spacing_mm / min(geometry.spacing_mm)) + 1
    padded = np.pad(inside, margin_vox)
    return resample_mask(padded, geometry.continued(first - margin_vox, padded.shape), cube)


def _read_masks(
    path: Path, legend: Legend, names: Sequence[str], parallel: Geometry, image: Geometry | None
) -> tuple[LabelMap, Geometry]:
    """Return the masks of the named structures and their grid, with the axes of a parallel one."""
    if path.is_dir():
        masks, geometry = _read_structure_files(path, names)
    else:
        labels, geometry = _read_file(path, legend)
        values = _values_by_structure(path, set(distinct_values(labels).tolist()), legend)
        masks = [Mask.of(np.isin(labels, list(values[name]))) for name in names]
    # Our own masks have true coordinates, even if their axes happen to be the other form's.
    is_own = geometry.nifti and geometry.nifti.header["descrip"] == OWN_NOTE.encode()
    if image and not is_own:
        geometry = by_same_form(geometry, image)
    orientation = orientation_to(geometry, parallel)
    geometry = orientation.apply_to_geometry(geometry)
    if np.abs(geometry.direction - parallel.direction).max() > _MAX_DIRECTION_ERROR:
        raise _misplaced(path, "is rotated against its image")
    builder = LabelMapBuilder(geometry.shape, len(names))
    for number, mask in enumerate(masks):
        builder.add(orientation.apply_to_mask(mask), number)
    return builder.build(), replace(geometry, direction=parallel.direction)


def _read_structure_files(folder: Path, names: Sequence[str]) -> tuple[list[Mask], Geometry]:
    files = {image_stem(file): file for file in sorted(folder.iterdir())}
    masks = []
    grids = []
    for stem in map(safe_file_name, names):
        if stem not in files:
            fix = "add it; if the model found nothing, as an empty mask"
            raise InputError(f"{folder} lacks {stem}.nii.gz", "a file for each structure", fix)
        labels, grid = _read_file(files[stem], Legend())
        masks.append(Mask.of(labels != 0))
        grids.append(grid)
        if grid.shape != grids[0].shape or not np.allclose(grid.affine, grids[0].affine):
            raise _misplaced(files[stem], "has another grid than the other structures")
    return masks, grids[0]


def _read_file(path: Path, legend: Legend) -> tuple[Array, Geometry]:
    known = [0, *(value for structure in legend.structures for value in structure.values)]
    what = f"{path} has probabilities, or several values per voxel"
    no_label_map = InputError(what, "a label map", "apply your model's threshold or argmax first")
    with reading(f"the mask {path}", "a label map", "write it again", Dropped):
        try:
            file = read_labels(MaskSource(str(path)), known)
        except NeedsThreshold:
            raise no_label_map from None
    if len(file.layers) > 1:
        raise no_label_map
    return file.layers[0], file.geometry


def _values_by_structure(path: Path, present: set[int], legend: Legend) -> dict[str, set[int]]:
    """Return each structure's values in a label map that has the values `present`."""
    values = {structure.name: set(structure.values) for structure in legend.structures}
    background = present.intersection(legend.background) or {0}
    foreground = present - background
    first, *others = legend.structures
    is_binary = len(foreground) == 1 and foreground <= BINARY_LABELS
    if not others and (is_binary or not first.values):
        return {first.name: foreground}
    if unknown := foreground.difference(*values.values()):
        raise InputError(
            f"{path} has the label {format_label(min(unknown))}, which belongs to no structure",
            f"the labels that the readers' masks have for {', '.join(values)}",
            "use those, or write a file per structure, such as "
            f"{image_stem(path)}/{safe_file_name(first.name)}.nii.gz",
        )
    return values


def _corners_vox(geometry: Geometry, grid: Geometry) -> FloatArray:
    """Return the indices (2, 3), in a parallel grid, of a geometry's first and last voxel."""
    corners = [(0, 0, 0), np.subtract(geometry.shape, 1)]
    indices = [grid.lps_to_index(geometry.index_to_lps(corner)) for corner in corners]
    # The position of a single slice means nothing.
    return np.where(np.equal(grid.shape, 1) & (1 in geometry.shape), 0, indices)


def _border_error_vox(geometry: Geometry, grid: Geometry) -> float:
    """Return how far apart the borders of two parallel grids are, in the coarser one's voxels."""
    errors_vox = np.abs(_corners_vox(geometry, grid) - _corners_vox(grid, grid))
    coarser_vox = np.maximum(np.divide(geometry.spacing_mm, grid.spacing_mm), 1)
    return float((errors_vox / coarser_vox).max())


def _misplaced(path: Path, fault: str) -> InputError:
    fix = "write it with the size and header of the image that the model was given"
    return InputError(f"{path} {fault}", "a mask in its image's world coordinates", fix)
