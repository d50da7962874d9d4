"""Give nnU-Net the images to predict, and store its outputs like those of predict_samples."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from quorum.config.evaluation import PredictionConfig
from quorum.core.arrays import FloatArray, IntArray, paste
from quorum.core.errors import InputError
from quorum.data.samples.clicks import click_points, crop_starts
from quorum.images.geometry import Geometry
from quorum.images.resampling import grid_weights, resample_all
from quorum.learning.baselines.nnunet_inputs import (
    ImageWithGeometry,
    SampleInputs,
    resample_probability,
)
from quorum.learning.baselines.nnunet_runner import (
    THRESHOLD,
    Output,
)
from quorum.results.prediction.prediction_files import (
    NO_CLICKS,
    PredictedMask,
    PredictionsWriter,
    can_store_probabilities,
)

# ASSUME: with a reduced budget, patches of whole images are planned for 1 GB of GPU memory instead
# of nnU-Net's 8 GB, so that a CPU can train on them (choice).
_SMALL_MEMORY_GB = 1.0


class CubePredictions:
    """nnU-Net predicts a crop around each click on a nodule."""

    small_memory_gb = None

    def __init__(
        self, inputs: SampleInputs, config: PredictionConfig, crop_vox: tuple[int, int, int] | None
    ) -> None:
        if crop_vox is None:
            what = (
                "nnU-Net predicted crops (cubes) around nodules, but there is no crop size to "
                "say how much of each is scored"
            )
            raise InputError(
                what,
                "the size of the scored region in voxels (z, y, x)",
                "pass that size as --crop-vox",
            )
        self._inputs = inputs
        self._samples = inputs.samples
        self._crop_vox = crop_vox
        self.offsets_mm = config.click_offsets_mm

    def images(self, index: int) -> Iterator[ImageWithGeometry]:
        """Yield the image around each crop. nnU-Net would pad a bare crop with zeros."""
        image = self._inputs.image(index)
        for crop in self._crops(index):
            context = crop.with_context(self._samples.shape_vox)
            yield image.crop(context.geometry_in(self._samples.geometry(index)))

    def put(
        self, index: int, outputs: Iterator[Output], writer: PredictionsWriter, row: int
    ) -> None:
        """Store the next outputs, which are those for a nodule's `images`."""
        by_click = []
        for crop in self._crops(index):
            probabilities, geometry, _ = next(outputs)
            grid = crop.geometry_in(self._samples.geometry(index))
            values = resample_probability(probabilities[0], geometry, grid)
            probability = np.clip(values, 0, 1, dtype=np.float32)
            mask = probability >= THRESHOLD
            by_click.append(PredictedMask(crop.click, crop.box, mask, probability))
        writer.put_cube(row, by_click)

    def _crops(self, index: int) -> list[_Crop]:
        clicks = click_points(self._samples, index, offsets_mm=self.offsets_mm)
        starts = crop_starts(clicks, self._crop_vox, self._samples.shape_vox)
        boxes = np.concatenate([starts, starts + self._crop_vox], axis=1)
        return [_Crop(click, box) for click, box in zip(clicks, boxes, strict=True)]


class WholeImagePredictions:
    """nnU-Net predicts all of an image that has data."""

    small_memory_gb = _SMALL_MEMORY_GB
    offsets_mm = NO_CLICKS

    def __init__(self, inputs: SampleInputs) -> None:
        self._inputs = inputs
        self._keeps_probabilities = can_store_probabilities(inputs.samples)

    def images(self, index: int) -> Iterator[ImageWithGeometry]:
        """Yield the sample's only image."""
        yield self._inputs.image(index)

    def put(
        self, index: int, outputs: Iterator[Output], writer: PredictionsWriter, row: int
    ) -> None:
        """Store the next output on the grid of its image's files."""
        in_box, _, rule = next(outputs)
        samples = self._inputs.samples
        stored = samples.geometry(index)
        grid = samples.prediction_grid(index)
        start = samples.coverage_box[index, :3]
        probabilities = paste(in_box, [0, *start], [len(in_box), *stored.shape]).astype(np.float32)
        masks = rule.label_map(probabilities, grid_weights(stored, grid))
        on_grid = (resample_all(each, stored, grid).clip(0, 1) for each in probabilities)
        writer.put_image(row, masks, on_grid if self._keeps_probabilities else None)


class _Crop(NamedTuple):
    """The part of a cube that nnU-Net predicts for a click."""

    click: FloatArray
    """In voxels (z, y, x)."""
    box: IntArray
    """z0 y0 x0 z1 y1 x1, half-open."""

    def geometry_in(self, sample: Geometry) -> Geometry:
        """Return the part of a sample's grid that is in the box z0 y0 x0 z1 y1 x1."""
        return sample.part(list(zip(self.box[:3], self.box[3:], strict=True)))

    def with_context(self, shape_vox: tuple[int, int, int]) -> _Crop:
        """Return the largest crop with the same centre that a cube of this shape holds."""
        starts, stops = self.box[:3], self.box[3:]
        margins = np.minimum(starts, shape_vox - stops)
        return _Crop(self.click, np.concatenate([starts - margins, stops + margins]))
