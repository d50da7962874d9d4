"""One reader's masks of a case beside the model's."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from quorum.agreement.voting import reader_indices
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.data.samples.native_masks import NativeImageMasks
from quorum.data.samples.shards import SampleSet
from quorum.images.instances import PredictedObject
from quorum.images.mask import Mask
from quorum.inference.segmenting import Segmentation
from quorum.metrics.overlap import dice_of_counts


@dataclass(frozen=True, eq=False)
class MasksBesideModel:
    """Two masks of each structure, on one grid.

    Attributes:
        index: The sample.
        reader: Counted from 0.
        names: The structures.
        drawn: The reader's masks.
        predicted: The model's. They are empty wherever nothing was labelled.
        objects: The model's lesions, instances or boxes that post-processing has kept.
        confidences: The model's soft Dice confidence in each structure.
        is_labelled: Whether the reader looked for each structure.
        is_sparse: Whether the masks are scribbles, or on every few slices.
        steps: The vector from a voxel to the next along z, y and x: (3, 3). In a volume, it is in
            LPS [mm]; in a 2D image, it runs right and down.
        unit: That of `steps`, as in the case's files.
        image: (channel, z, y, x); None for objects, which have no usual place or size.
    """

    index: int
    reader: int
    names: Sequence[str]
    drawn: Sequence[Mask]
    predicted: Sequence[Mask]
    objects: Sequence[PredictedObject]
    confidences: FloatArray
    is_labelled: BoolArray
    is_sparse: bool
    steps: FloatArray
    unit: str
    image: Array | None

    @property
    def shape(self) -> tuple[int, ...]:
        """The grid's size along z, y, x."""
        return self.drawn[0].shape

    def dices(self, masks: Sequence[Mask]) -> FloatArray:
        """Return each mask's Dice with the model's; 1 if both are empty, nan if unlabelled."""
        pairs = list(zip(masks, self.predicted, strict=True))
        shared = np.array([mask.num_shared(predicted) for mask, predicted in pairs])
        total = np.array([mask.num_voxels + predicted.num_voxels for mask, predicted in pairs])
        return np.where(self.is_labelled, dice_of_counts(shared, total, if_empty=1), np.nan)


def beside_model(
    samples: SampleSet,
    index: int,
    segmentation: Segmentation,
    native: NativeImageMasks | None = None,
) -> Iterator[MasksBesideModel]:
    """Yield each reader's masks of a sample beside a prediction.

    That is on the sample's grid. Objects need the sample's `native` masks and a prediction on their
    grid, since only these say who drew what.
    """
    names = samples.structures
    files_grid = samples.native_geometry(index)
    if native:
        is_known, image = native.coverage, None
        voxel_size = np.array(files_grid.spacing_mm)
        masks_by_reader = {
            reader: [
                Mask.merge(files_grid.shape, (o.mask for o in objects if o.structure == name))
                for name in names
            ]
            for reader, objects in native.instances.items()
        }
    else:
        labels = samples.label_map(index)
        is_known, image = samples.coverage(index) > 0, samples.image(index)
        # Photographs of any size are stored at one size, so their pixels differ from the sample's.
        scale = np.divide(files_grid.spacing_mm, samples.prediction_grid(index).spacing_mm)
        voxel_size = scale * samples.spacing_zyx_mm
        masks_by_reader = {
            reader: [labels.mask(number, reader) for number in range(len(names))]
            for reader in reader_indices(samples.reader_bits[index])
        }

    is_volume = is_known.shape[0] > 1
    directions = np.array([files_grid.vector(axis) for axis in range(3)])
    predicted = segmentation.masks.without(~is_known).masks()
    for reader, drawn in masks_by_reader.items():
        is_labelled = (samples.drawn_by[index] >> reader & 1) > 0
        yield MasksBesideModel(
            index=index,
            reader=reader,
            names=names,
            drawn=[mask.tightened() for mask in drawn],
            predicted=predicted,
            objects=[each for each in segmentation.objects if not each.is_dropped],
            confidences=np.array(segmentation.confidences),
            is_labelled=is_labelled & ~samples.columns["is_lost"][index],
            is_sparse=bool(samples.is_sparse[index]),
            steps=voxel_size[:, None] * (directions if is_volume else np.eye(3)[::-1]),
            unit=samples.length_unit,
            image=image,
        )
