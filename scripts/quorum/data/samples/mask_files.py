"""Masks that another program predicted for a study's samples, as files like `quorum predict`'s.

`CASE.nii.gz` is a label map, and `CASE/STRUCTURE.nii.gz` or `CASE_STRUCTURE.nii.gz` is one
structure. Other image formats, and probabilities, work too.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.grids import by_same_form
from quorum.cases.label_files import OWN_NOTE
from quorum.cases.loading import load_case
from quorum.cases.settings import FolderSettings
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.arrays import Array, BoolArray, FloatArray, paste
from quorum.core.errors import InputError
from quorum.core.files import atomic_file, temporary_next_to
from quorum.data.samples.clicks import click_points
from quorum.data.samples.shards import SampleSet
from quorum.folders.door import state
from quorum.folders.purposes.model_masks import ForModelMasks
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.legend import Legend, Structure
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.images.orientation import Orientation, orientation_to
from quorum.images.resampling import grid_weights, resample_mask
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.inference.mask_rule import MaskRule
from quorum.names.files import image_stem, image_suffix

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
        masks, geometry = _over_extent(masks, geometry, samples.geometry(index))
    _write(folder, samples, index, list(map(Mask.of, masks)), geometry)


def write_probabilities_as_mask(
    folder: Path,
    samples: SampleSet,
    index: int,
    probabilities: FloatArray,
    geometry: Geometry,
    rule: MaskRule,
) -> None:
    """Write the masks of probabilities (structure, z, y, x), on any grid parallel to their sample.

    As for a study's own models, they are first interpolated to the grid that is scored on.

    Raises:
        InputError: If the grids aren't parallel.
    """
    stored = samples.geometry(index)
    orientation, geometry = _parallel_to(stored, geometry, f"the item {samples.sample_id[index]}")
    probabilities, geometry = _over_extent(orientation.apply(probabilities), geometry, stored)
    weights = grid_weights(geometry, samples.prediction_grid(index))
    native = samples.native_geometry(index)
    masks = rule.label_map(probabilities, weights).masks()
    # NIfTI has no uneven slices. With the same size and ends, each is read back in its place.
    steps_mm = [
        float(np.diff(axis.centers_mm).mean()) if len(axis) > 1 else axis.spacing_mm
        for axis in native.axes
    ]
    origin_lps_mm = native.index_to_lps((0, 0, 0))
    even = Geometry.regular(native.shape, steps_mm, origin_lps_mm, native.direction)
    _write(folder, samples, index, masks, even)


def mask_legend(samples: SampleSet) -> Legend:
    """Return the samples' legend, with all their structures even if they have no labels."""
    structures = samples.legend.structures or tuple(map(Structure, samples.structures))
    return replace(samples.legend, structures=structures)


class MaskFile(NamedTuple):
    """Where a model's masks of a sample are."""

    sources: Sequence[MaskSource]
    """A label map, or a file for each structure."""
    image: Geometry | None = None
    """The header of the image's NIfTI file, whose two forms may disagree; see `by_same_form`."""
    scan_legend: Legend | None = None
    """If it shows the whole scan of a cube: the meaning of that scan's labels."""

    @property
    def path(self) -> Path:
        """The first file, which stands for all in messages."""
        return Path(self.sources[0].path)


def mask_sources(path: Path, structure: str = "") -> list[MaskSource]:
    """Return a file, or a folder's files. Those show the structures that they are named after."""
    if not path.is_dir():
        return [MaskSource(str(path), structure=structure)]
    files = filter(image_stem, sorted(path.iterdir()))
    return [MaskSource(str(file), structure=image_stem(file)) for file in files]


class ExternalMasks:
    """A model's masks of some samples. Its labels and names are read as by `quorum compare`.

    Args:
        name: The model's.
        folder: Where its files are.
        files: By the index of their sample.
        samples: A study's samples.
        settings: Their `structures_of` and `scale_of` say how it differs from the readers. They
            override any quorum.yaml in its folder.

    Raises:
        InputError: If a mask is unusable or missing, or it is unclear what a label means.
    """

    def __init__(
        self,
        name: str,
        folder: Path,
        files: Mapping[int, MaskFile],
        samples: SampleSet,
        settings: FolderSettings | None = None,
    ) -> None:
        self._name = name
        self._folder = folder
        self._files = files
        self._samples = samples
        scan_legends = (file.scan_legend for file in files.values() if file.scan_legend)
        purpose = ForModelMasks(
            name,
            folder,
            sources={samples.sample_id[index]: file.sources for index, file in files.items()},
            legend=next(scan_legends, mask_legend(samples)),
            structures=samples.structures,
            references=self._references,
            place=lambda case: self._placed(case).masks(),
        )
        self._cases = {case.name: case for case in state(folder, purpose, settings).cases}

    def of_sample(self, index: int) -> LabelMap:
        """Return a sample's masks of all structures, on the grid of its `native_masks`.

        Raises:
            InputError: If one lies elsewhere than its image.
        """
        return self._placed(self._cases[self._samples.sample_id[index]])

    def _references(self, sample_id: str) -> dict[str, Mask]:
        samples = self._samples
        index = samples.index_of[sample_id]
        majority = samples.native_masks(index).consensus_map("majority")
        labelled = np.flatnonzero(samples.drawn_by[index]).tolist()
        return {samples.structures[number]: majority.mask(number) for number in labelled}

    def _placed(self, case: FolderCase) -> LabelMap:
        samples = self._samples
        index = samples.index_of[case.name]
        file = self._files[index]
        read = load_case(case, self._folder).masks
        masks = read.structures_of(self._name)
        reoriented, geometry = _reoriented(masks, read.geometry, file, samples.geometry(index))
        place = _on_image if samples.is_whole else _on_cube
        return place(reoriented, geometry, file, samples, index)


def _write(
    folder: Path, samples: SampleSet, index: int, masks: Sequence[Mask], geometry: Geometry
) -> None:
    name = str(samples.sample_id[index])
    legend = mask_legend(samples)
    if len(masks) > 1 and not legend.has_disjoint_labels:
        # One label map can't hold every overlap, so each structure gets a file.
        legend = Legend(structures=tuple(map(Structure, samples.structures)))
    new_masks = map(NewMask.of, legend.structures, masks)
    with temporary_next_to(folder / name) as written:
        MaskWriter(name, legend, geometry, ".nii.gz").write_masks(written, new_masks, "predicted")
        for path in list(written.rglob("*.nii.gz")):
            with atomic_file(folder / path.relative_to(written)) as temporary:
                path.replace(temporary)


def _over_extent(values: Array, geometry: Geometry, image: Geometry) -> tuple[Array, Geometry]:
    """Crop values (structure, z, y, x), or pad them with zeros, to a parallel image's extent."""
    first, last = np.sort(_corners_vox(image, geometry), axis=0)
    start = np.rint(first).astype(int)
    geometry = geometry.continued(start, np.rint(last).astype(int) - start + 1)
    return paste(values, [0, *-start], [len(values), *geometry.shape]), geometry


def _parallel_to(
    grid: Geometry, geometry: Geometry, name: Path | str
) -> tuple[Orientation, Geometry]:
    """Return how to give a geometry the axes of a grid, and the result."""
    orientation = orientation_to(geometry, grid)
    geometry = orientation.apply_to_geometry(geometry)
    if np.abs(geometry.direction - grid.direction).max() > _MAX_DIRECTION_ERROR:
        raise _misplaced(name, "is rotated against its image")
    return orientation, replace(geometry, direction=grid.direction)


def _on_image(
    masks: LabelMap, geometry: Geometry, file: MaskFile, samples: SampleSet, index: int
) -> LabelMap:
    path = file.path
    native = samples.native_geometry(index)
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


def _on_cube(
    masks: LabelMap, geometry: Geometry, file: MaskFile, samples: SampleSet, index: int
) -> LabelMap:
    """Return masks on a cube's grid. Like a reader's, each keeps its volume.

    A whole scan's may show other lesions too, so only its component nearest to the click counts.
    """
    cube = samples.geometry(index)
    click_lps_mm = cube.index_to_lps(click_points(samples, index, offsets_mm=[0])[0])
    if not geometry.contains(click_lps_mm):
        raise _misplaced(file.path, "lies elsewhere than its lesion")
    first, last = np.rint(_corners_vox(cube, geometry)).astype(int)
    click_vox = geometry.lps_to_index(click_lps_mm) - first
    margin_vox = int(samples.spacing_mm / min(geometry.spacing_mm)) + 1
    resampled = []
    for mask in masks.masks():
        inside = mask.within(list(map(slice, first, last + 1)))
        if file.scan_legend and inside.any():
            voxels = np.argwhere(inside)
            distances_mm = np.linalg.norm((voxels - click_vox) * geometry.spacing_mm, axis=1)
            nearest = tuple(voxels[distances_mm.argmin()])
            components = (component.to_array() for component in split_components(Mask.of(inside)))
            inside = next(component for component in components if component[nearest])
        padded = np.pad(inside, margin_vox)
        grid = geometry.continued(first - margin_vox, padded.shape)
        resampled.append(resample_mask(padded, grid, cube))
    return LabelMap.from_readers(np.stack(resampled))


def _reoriented(
    masks: Sequence[Mask], geometry: Geometry, file: MaskFile, parallel: Geometry
) -> tuple[LabelMap, Geometry]:
    """Return a file's masks and their grid, with the axes of a parallel grid."""
    # Our own masks have true coordinates, even if their axes happen to be the other form's.
    is_own = geometry.nifti and geometry.nifti.header["descrip"] == OWN_NOTE.encode()
    if file.image and not is_own:
        geometry = by_same_form(geometry, file.image)
    orientation, geometry = _parallel_to(parallel, geometry, file.path)
    builder = LabelMapBuilder(geometry.shape, len(masks))
    for number, mask in enumerate(masks):
        builder.add(orientation.apply_to_mask(mask), number)
    return builder.build(), geometry


def _corners_vox(geometry: Geometry, grid: Geometry) -> FloatArray:
    """Return the indices (2, 3), in a parallel grid, of a geometry's first and last voxel."""
    corners = np.array([(0, 0, 0), np.subtract(geometry.shape, 1)])
    indices = [grid.lps_to_index(geometry.index_to_lps(corner)) for corner in corners]
    # The position of a single slice means nothing.
    return np.where(np.equal(grid.shape, 1) & (1 in geometry.shape), 0, indices)


def _border_error_vox(geometry: Geometry, grid: Geometry) -> float:
    """Return how far apart the borders of two parallel grids are, in the coarser one's voxels."""
    errors_vox = np.abs(_corners_vox(geometry, grid) - _corners_vox(grid, grid))
    coarser_vox = np.maximum(np.divide(geometry.spacing_mm, grid.spacing_mm), 1)
    return float((errors_vox / coarser_vox).max())


def _misplaced(name: Path | str, fault: str) -> InputError:
    fix = (
        "save the mask with the same size, voxel spacing, origin and orientation as the image that "
        "the model was given"
    )
    return InputError(
        f"the predicted mask {name} {fault}",
        "a mask that lies on its image in patient coordinates",
        fix,
    )
