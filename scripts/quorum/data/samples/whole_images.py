"""A whole image's way from its files to a shard: with masks, instances or boxes."""

from collections.abc import Iterator
from dataclasses import asdict, replace
from functools import partial

import numpy as np

from quorum.agreement.measures import STORED_MEASURES
from quorum.agreement.measuring import measure_pair, only_dice, pair_rows
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import score_readers
from quorum.agreement.structure import StructureMasks
from quorum.agreement.voting import reader_indices
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.data.samples.context import ReadContext
from quorum.data.samples.description import DataSetDescription
from quorum.data.samples.grid import (
    FOREGROUND_LOCATIONS,
    foreground_locations,
    intensity_window,
    reorient,
    split_by_scale,
    structure_window,
    to_grid,
    with_cores,
)
from quorum.data.samples.maker import SampleMaker, require_contrast, sample_row
from quorum.data.samples.round_trip import MaskRoundTrip, count_lost_objects, measure_round_trip
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import MM, PIXEL, LengthUnit
from quorum.images.geometry import Geometry
from quorum.images.legend import UNNAMED_STRUCTURE, Legend
from quorum.images.orientation import Orientation, find_orientation, slice_axis
from quorum.images.sample_grid import image_to_grid, keeps_voxels, nominal_geometry
from quorum.images.text_bars import find_bars_in_volume


class WholeImageMaker(SampleMaker):
    """Resamples whole images, and each reader's mask of each structure, to the common voxel size.

    Thick slices stay in their own plane. The original masks are kept too, for scoring.

    Source: nnU-Net (Isensee 2021, doi 10.1038/s41592-020-01008-z).
    """

    def __init__(self, data_set: DataSetDescription, context: ReadContext) -> None:
        super().__init__(data_set, context)
        self._spacing_mm = data_set.spacing_mm
        self.structures = data_set.structures or (UNNAMED_STRUCTURE,)
        self.fields = (FOREGROUND_LOCATIONS, *data_set.fields)

    def add(self, listed: ListedSample, shard: ShardWriter) -> None:
        """Read an image, resample it, write it, and measure how its readers agree."""
        as_read = self._read(listed)
        orientation = find_orientation(as_read.grid, self._legend.planes, self._spacing_mm)
        native = self._reorient(as_read, orientation)
        nominal = native
        if self._legend.common_size_px:
            nominal = replace(native, geometry=nominal_geometry(native.grid, self._legend))
        stored = self._resample(nominal)
        locations = foreground_locations(stored.masks)
        stored = replace(stored, labels={FOREGROUND_LOCATIONS.name: locations, **stored.labels})

        text_bars = self._find_text(as_read, orientation, nominal.grid, stored.grid)
        shard.add(stored, native if _needs_native_masks(native, stored) else None, text_bars)
        if self._length_unit(native) == PIXEL:
            shard.length_unit = PIXEL

        scales = split_by_scale(stored, self._legend)
        windows = [end for scale in scales for end in intensity_window(scale)]
        self.sample_rows.append(sample_row(stored, listed, windows))
        if native.masks is not None and native.num_readers:
            self.agreement_rows += self._describe_structures(nominal, stored)
            self.pair_rows += self._compare_readings(native)

    def _read(self, listed: ListedSample) -> Sample:
        sample = self._source.read_sample(listed, self._context)
        require_contrast(sample)
        # The list may have pseudonyms that the data set doesn't know.
        return replace(sample, sample_id=listed.sample_id, patient_id=listed.patient_id)

    def _reorient(self, sample: Sample, orientation: Orientation) -> Sample:
        return reorient(sample, orientation, self.fields)

    def _find_text(
        self, as_read: Sample, orientation: Orientation, native: Geometry, grid: Geometry
    ) -> BoolArray | None:
        """Return the bars on a private volume's grid, if that doesn't have the stored slices.

        Any other image is only searched when it is shown or exported, which most never are.
        """
        normal = slice_axis(as_read.grid) or 0
        keeps_slices = keeps_voxels(native, grid) and orientation.order[0] == normal
        if keeps_slices or 1 in as_read.shape_vox or not self._source.has_private_names:
            return None
        bars = orientation.apply(find_bars_in_volume(as_read.image, normal))
        if not bars.any():
            return np.zeros(grid.shape, bool)
        is_touched: BoolArray = image_to_grid(bars[None].astype(np.float32), native, grid)[0] > 0
        return is_touched

    def _resample(self, native: Sample) -> Sample:
        stored = to_grid(native, self._spacing_mm, self.fields)
        if sparse_masks := stored.sparse_masks:
            with_dots = sparse_masks.with_far_background(stored.spacing_mm)
            return replace(stored, ignored=with_dots.is_unlabelled)
        return stored

    def _length_unit(self, sample: Sample) -> LengthUnit:
        # In 2D, a spacing of 1 stands for no known size.
        is_photograph = sample.shape_vox[0] == 1 and set(sample.spacing_mm) == {1.0}
        return PIXEL if is_photograph or self._legend.has_spacing is False else MM

    def _describe_structures(self, native: Sample, stored: Sample) -> Iterator[Row]:
        round_trips = self._round_trips(native, stored)
        scales = split_by_scale(native, self._legend)
        for number, structure in enumerate(self.structures):
            if readers := self._legend.first_readings(reader_indices(native.readers_of(number))):
                yield {
                    "sample_id": native.sample_id,
                    "patient_id": native.patient_id,
                    "structure": structure,
                    "num_readers": len(readers),
                    "window": [end for scale in scales for end in structure_window(scale, number)],
                    **asdict(round_trips[number]),
                    **self._volumes_and_dice(native, number),
                }

    def _round_trips(self, native: Sample, stored: Sample) -> list[MaskRoundTrip]:
        assert stored.masks
        lesions = self._legend.lesions
        return measure_round_trip(native, stored.masks, stored.grid, self.structures, lesions)

    def _volumes_and_dice(self, native: Sample, structure: int) -> Row:
        masks = _structure_masks(native, structure, self._legend)
        scored = score_readers(masks, ScoringRules(), {"readers": only_dice, "others": only_dice})
        return {
            **masks.volumes(),
            "volume_majority_mm3": masks.majority_mm3(),
            "pairs_dice": scored.mean_dice("readers", masks.readers),
            "others_dice": scored.mean_dice("others", masks.readers),
        }

    def _compare_readings(self, native: Sample) -> list[Row]:
        if native.num_readers < 2:
            return []
        unit = self._length_unit(native)
        key: Row = {"case": native.sample_id, "patient_id": native.patient_id, "unit": unit}
        # This table has a row for each two readings, also those of one reader.
        legend = replace(self._legend, repeats={})
        measure = partial(measure_pair, measures=STORED_MEASURES)
        rows = []
        for number, structure in enumerate(self.structures):
            masks = _structure_masks(native, number, legend)
            scored = score_readers(masks, ScoringRules(), {"readers": measure})
            rows += [key | {"structure": structure} | row for row in pair_rows(scored)]
        return rows


class PairMaker(WholeImageMaker):
    """Keeps the voxels of an image and its target, since resampling would change noise and edges.

    Each sample is taken to have the shard's spacing, whatever that of its files is.
    """

    def _reorient(self, sample: Sample, orientation: Orientation) -> Sample:
        sample = super()._reorient(sample, orientation)
        origin_lps_mm = sample.grid.index_to_lps((0, 0, 0))
        direction = sample.grid.direction
        geometry = Geometry.regular(sample.shape_vox, self._spacing_mm, origin_lps_mm, direction)
        return replace(sample, geometry=geometry)


class InstanceMaker(WholeImageMaker):
    """Stores the majority's objects as borders and cores, so that touching ones stay apart."""

    def _resample(self, native: Sample) -> Sample:
        stored = super()._resample(native)
        return with_cores(stored, native, self._legend) if native.instances else stored

    def _round_trips(self, native: Sample, stored: Sample) -> list[MaskRoundTrip]:
        return count_lost_objects(native, stored.grid, self._legend)


class BoxMaker(InstanceMaker):
    """Stores boxes like instances. They have no outlines to compare the readers by."""

    def _volumes_and_dice(self, native: Sample, structure: int) -> Row:
        return {}

    def _compare_readings(self, native: Sample) -> list[Row]:
        return []


def _needs_native_masks(native: Sample, stored: Sample) -> bool:
    """Return whether an image has objects, or can be scored and has been resampled."""
    if native.instances:
        return True
    if native.masks is None or not native.num_readers or native.is_sparse:
        return False
    return (native.shape_vox, native.spacing_mm) != (stored.shape_vox, stored.spacing_mm)


def _structure_masks(sample: Sample, structure: int, legend: Legend) -> StructureMasks:
    assert sample.masks is not None
    readings = {
        legend.reader_name(reader): sample.masks.mask(structure, reader)
        for reader in reader_indices(sample.readers_of(structure))
    }
    geometry = Geometry.regular(sample.shape_vox, sample.spacing_mm)
    coverage = None if sample.ignored is None else ~sample.ignored
    return StructureMasks(readings, {}, geometry, legend=legend, coverage=coverage)
