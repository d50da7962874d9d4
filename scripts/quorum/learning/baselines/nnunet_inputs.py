"""Images for nnU-Net: the samples, or nodules' fields of view at their original resolution.

Both are images with their geometry, parallel to the sample's. On the series' own grid, only
unevenly spaced slices are resampled, and nnU-Net chooses spacing and anisotropy itself.
"""

import dataclasses
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from quorum.agreement.consensus import consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray, paste
from quorum.core.errors import Dropped, InputError
from quorum.core.tables import read_table, read_tables
from quorum.data.samples.reader_masks import rasterize_readers, resample_readers
from quorum.data.samples.shards import SampleSet
from quorum.images.contours import SliceContour, contours_by_annotation, split_annotation_id
from quorum.images.geometry import Geometry, GridAxis, Range
from quorum.images.label_map import LabelMap
from quorum.images.resampling import apply_weights, axis_weights
from quorum.images.scans import Scan, choose_scan, read_cube, scans_of

# In nnU-Net, 2D images are volumes of one slice, with this spacing.
_SLICE_SPACING_2D_MM = 999.0
_ROUNDING_VOX = 1e-6


@dataclass(frozen=True, eq=False)
class ImageWithGeometry:
    """An image with its geometry, whose axes point towards +z, +y, +x."""

    image: Array
    """(channel, z, y, x). Uncovered voxels repeat the nearest covered one."""
    geometry: Geometry

    def crop(self, grid: Geometry) -> ImageWithGeometry:
        """Return the voxels whose centres are inside the extent of a parallel grid.

        Along an axis on which no centre does, the voxel nearest to the grid's middle is kept.
        """
        box = []
        # Adding these turns positions along the grid's axes into positions along the image's.
        shifts_mm = self.geometry.along_axes_mm(grid.origin_lps_mm)
        for axis, wanted, shift_mm in zip(self.geometry.axes, grid.axes, shifts_mm, strict=True):
            start, stop = axis.index_range(
                wanted.lower_mm[0] + shift_mm, wanted.upper_mm[-1] + shift_mm
            )
            if start == stop:
                # The slice spacing exceeds the grid's height.
                start = int(axis.nearest(wanted.centers_mm.mean() + shift_mm))
                stop = start + 1
            box.append((start, stop))
        return ImageWithGeometry(self.image[:, *_window(box)], self.geometry.part(box))


@dataclass(frozen=True, eq=False)
class NnunetCase:
    """An image to train on."""

    volume: ImageWithGeometry
    masks: BoolArray
    """The consensus: (structure, z, y, x)."""
    coverage: Array
    """Where the image has data: (z, y, x), 0 or 1."""


class SampleInputs:
    """The samples as they are stored, without a cube's padding."""

    def __init__(self, samples: SampleSet, consensus: Consensus) -> None:
        self.samples = samples
        self.consensus = consensus

    def image(self, index: int) -> ImageWithGeometry:
        """Return a sample's image."""
        image = self.samples.image(index)[:, *_window(self.box(index))]
        return ImageWithGeometry(image, self.geometry(index))

    def geometry(self, index: int) -> Geometry:
        """Return the grid of a sample's `box`. A 2D image is a slice, with nnU-Net's spacing."""
        geometry = self.samples.geometry(index).part(self.box(index))
        if self.samples.size_vox[index][0] > 1:
            return geometry
        _, rows, columns = geometry.axes
        axes = (GridAxis.regular(1, _SLICE_SPACING_2D_MM), rows, columns)
        return dataclasses.replace(geometry, axes=axes)

    def example(self, index: int) -> NnunetCase:
        """Return a sample's image with its masks."""
        coverage = self.samples.coverage(index)[_window(self.box(index))]
        return NnunetCase(self.image(index), self._masks(index), coverage)

    def structure_combinations(self, index: int) -> set[int]:
        """Return the `combination_map` values that occur in a sample."""
        return set(np.unique(combination_map(self._masks(index))).tolist())

    def box(self, index: int) -> list[Range]:
        """Return the (start, stop) along z, y and x between which a sample's arrays have data.

        A cut-out volume may fill a few percent of its cube. Given the whole cube, nnU-Net would
        plan its patches for that, and spend its time on voxels that it must ignore.
        """
        starts, stops = self.samples.coverage_box[index].reshape(2, 3).tolist()
        return list(zip(starts, stops, strict=True))

    def _masks(self, index: int) -> BoolArray:
        """Return a sample's consensus without the padding: (structure, z, y, x)."""
        return self.samples.consensus(index, self.consensus)[:, *_window(self.box(index))]


class NativeInputs(SampleInputs):
    """The nodules' fields of view on the grids of their series.

    Args:
        cubes: The nodules.
        consensus: How the readers' masks are combined.
        nodules: The table `nodules` that the cubes were made from.
        slices: The tables `series_slices`, one per shard.
        contours: The table `contours`.
        root: The folder that the slices' paths are relative to.

    Raises:
        InputError: If the table `nodules` lacks one of the cubes.
    """

    def __init__(
        self,
        cubes: SampleSet,
        consensus: Consensus,
        *,
        nodules: Path,
        slices: Sequence[Path],
        contours: Path,
        root: Path,
    ) -> None:
        super().__init__(cubes, consensus)
        self._root = root
        nodule_rows = read_table(nodules, "nodules").itertuples()
        self._nodules = {row.sample_id: row for row in nodule_rows}
        if absent := sorted(set(cubes.index_of) - set(self._nodules)):
            raise InputError(
                f"the table {nodules} lacks the nodule {absent[0]} ({len(absent)} in all), which "
                "is among the preprocessed images in --shards",
                "the table of nodules that those images were made from",
                "take --nodules and --shards from the same results folder",
            )
        slice_rows = read_tables(slices, "series_slices")
        slice_rows = slice_rows[slice_rows["series_uid"].isin(cubes.columns["series_uid"])]
        self._slices_by_series = dict(list(slice_rows.groupby("series_uid")))
        annotation_ids = {
            part
            for sample_id in cubes.index_of
            for annotation_id in self._nodules[sample_id].annotation_ids
            for part in split_annotation_id(annotation_id)
        }
        self._contours = contours_by_annotation(read_table(contours, "contours"), annotation_ids)

    def image(self, index: int) -> ImageWithGeometry:
        """Return a nodule's image on its series' own grid."""
        scan = self._scan(index)
        grid = self._grid(scan, index)
        image_hu, _ = read_cube(scan, grid)
        return ImageWithGeometry(image_hu[None], grid)

    def example(self, index: int) -> NnunetCase:
        """Return a nodule's image with the consensus of the contours as they were drawn on it."""
        scan = self._scan(index)
        grid = self._grid(scan, index)
        image_hu, coverage = read_cube(scan, grid)
        mask = self._consensus_on(grid, scan, index)
        return NnunetCase(ImageWithGeometry(image_hu[None], grid), mask[None], coverage)

    def structure_combinations(self, index: int) -> set[int]:
        """Return {1}, the combination of the nodule alone: there is no other structure."""
        return {1}

    def _grid(self, scan: Scan, index: int) -> Geometry:
        """Return the series' own grid over the part of a nodule's cube that has data."""
        return _native_grid(scan.geometry, self.samples.geometry(index).part(self.box(index)))

    def _scan(self, index: int) -> Scan:
        """Return the scan that a nodule's cube was made from."""
        sample_id = str(self.samples.sample_id[index])
        series_uid = str(self.samples.columns["series_uid"][index])
        try:
            if series_uid not in self._slices_by_series:
                raise Dropped(
                    "no images",
                    "no DICOM file of its series was found when the images were checked",
                )
            scans = scans_of(self._slices_by_series[series_uid], self._root)
            return choose_scan(scans, self._nodules[sample_id])
        except Dropped as dropped:
            raise InputError(
                "nnU-Net is to train on images at the scan's own resolution, but the nodule "
                f"{sample_id} has no native images ({dropped.detail})",
                "the original CT series of each nodule",
                "run Snakemake with --forcerun make_samples check_images; or train on the "
                "resampled crops instead, with train_nnunet.inputs: [cubes] in your config file",
            ) from dropped

    def _consensus_on(self, grid: Geometry, scan: Scan, index: int) -> BoolArray:
        """Return the readers' consensus mask of a nodule, (z, y, x) on `grid`.

        The contours are filled on the pixels of `scan`, resampled to `grid`, and then combined.
        """
        annotation_ids = self._nodules[str(self.samples.sample_id[index])].annotation_ids
        contours = [self._contours_of(annotation_id) for annotation_id in annotation_ids]
        reader_masks = rasterize_readers(contours, scan.raster, margin_mm=max(grid.spacing_mm))
        readers, start = resample_readers(reader_masks, grid)
        masks = LabelMap.from_readers(paste(readers, start, grid.shape)[None])

        readings = ImageReadings.of_cube(masks, self.samples.drawn_by[index], grid)
        (consensus,) = readings.consensus(consensus_method(self.consensus))
        return consensus.to_array()

    def _contours_of(self, annotation_id: str) -> list[SliceContour]:
        return [
            contour
            for part in split_annotation_id(annotation_id)
            for contour in self._contours[part]
        ]


def combination_map(masks: BoolArray) -> Array:
    """Return each voxel's combination of structures, with one bit for each.

    Args:
        masks: (structure, z, y, x).

    Returns:
        int64 (z, y, x).
    """
    combinations = np.zeros(masks.shape[1:], np.int64)
    for bit, mask in enumerate(masks):
        combinations |= mask.astype(np.int64) << bit
    return combinations


def resample_probability(probability: FloatArray, geometry: Geometry, grid: Geometry) -> FloatArray:
    """Return a probability (z, y, x) on a parallel grid, resampled with the kernel for images.

    The outermost values are repeated beyond their centres.
    """
    axes = zip(geometry.axes, geometry.positions_of(grid), grid.spacing_mm, strict=True)
    weights = [axis_weights(axis, positions_mm, step_mm) for axis, positions_mm, step_mm in axes]
    return apply_weights(probability, weights)


def _window(box: Sequence[Range]) -> tuple[slice, ...]:
    return tuple(slice(start, stop) for start, stop in box)


def _native_grid(series: Geometry, cube: Geometry) -> Geometry:
    """Return the series' own grid over the extent of a cube: equal steps, axes towards +z, +y, +x.

    It passes through the voxel nearest to the cube's centre, and extends beyond the series if the
    cube does. Unevenly spaced slices only match it where they fit its steps. The cube must be
    parallel to the series, with its axes in those directions too.
    """
    canonical = series.canonical()
    # Adding these turns positions along the cube's axes into positions along the series'.
    shifts_mm = canonical.along_axes_mm(cube.origin_lps_mm)
    first_voxel_mm = []
    shape = []
    for axis, wanted, shift_mm in zip(canonical.axes, cube.axes, shifts_mm, strict=True):
        low_mm = wanted.lower_mm[0] + shift_mm
        high_mm = wanted.upper_mm[-1] + shift_mm
        anchor_mm = float(axis.centers_mm[axis.nearest((low_mm + high_mm) / 2)])
        # Voxel k is centred at anchor + k * spacing. Those from low to high are kept, including
        # one that misses an end only by a rounding error.
        start = int(np.ceil((low_mm - anchor_mm) / axis.spacing_mm - _ROUNDING_VOX))
        stop = int(np.floor((high_mm - anchor_mm) / axis.spacing_mm + _ROUNDING_VOX)) + 1
        first_voxel_mm.append(anchor_mm + start * axis.spacing_mm)
        shape.append(stop - start)
    origin_lps_mm = canonical.to_lps_mm(first_voxel_mm)
    return Geometry.regular(shape, canonical.spacing_mm, origin_lps_mm, canonical.direction)
