"""Files of predictions as predict_samples writes them, with masks that a test chooses."""

from collections.abc import Sequence
from pathlib import Path
from unittest import mock

import h5py
import numpy as np

from quorum.core.arrays import FloatArray
from quorum.data.samples.mask_files import ExternalMasks, MaskFile, mask_sources
from quorum.data.samples.shards import SampleSet
from quorum.images.label_map import LabelMap
from quorum.results.prediction.prediction_files import (
    PredictedMask,
    PredictionAttributes,
    Predictions,
    PredictionsWriter,
)


def write_predicted_masks(
    path: Path,
    cubes: SampleSet,
    probabilities: Sequence[Sequence[FloatArray]],
    *,
    experiment: str,
    fold: int = 0,
    method: str = "network",
    offsets_mm: Sequence[float] = (0.0,),
) -> Path:
    """Write a run's predictions, with a threshold of 0.5 and clicks at the centre; return the path.

    Args:
        path: The file to write.
        cubes: The samples. The first of them are predicted, as many as have probabilities.
        probabilities: For each sample and then each offset, the whole cube's: (z, y, x).
        experiment: The run's experiment.
        fold: The fold that it held out.
        method: `network`, or a baseline's name.
        offsets_mm: The distances of the clicks that the file claims.
    """
    attributes = PredictionAttributes(
        experiment=experiment,
        fold=fold,
        seed=0,
        part=f"fold{fold}",
        data_kind=cubes.data_kind,
        method=method,
        made_by={},
        threshold=0.5,
    )
    sample_ids = [str(name) for name in cubes.sample_id[: len(probabilities)]]
    center_vox = [side // 2 for side in cubes.shape_vox]
    whole_cube = [0, 0, 0, *cubes.shape_vox]
    path.parent.mkdir(parents=True, exist_ok=True)
    samples = blank_samples(sample_ids, cubes.shape_vox)
    with PredictionsWriter(
        path, attributes, samples, range(len(samples)), offsets_mm=offsets_mm
    ) as writer:
        for row, by_offset in enumerate(probabilities):
            by_click = [
                PredictedMask(center_vox, whole_cube, each >= 0.5, each) for each in by_offset
            ]
            writer.put_cube(row, by_click)
    return path


def replace_masks(path: Path, masks: np.ndarray) -> None:
    """Replace a file's masks by others: bool (sample, click, z, y, x)."""
    with h5py.File(path, "r+") as file:
        del file["label_map"], file["label_table"]
        for row, label_map in enumerate(map(LabelMap.from_readers, masks)):
            file[f"label_map/{row}"] = label_map.values
            file[f"label_table/{row}"] = label_map.table


def read_masks(path: Path) -> np.ndarray:
    """Return a file's masks: bool (sample, click, z, y, x)."""
    run = Predictions(path)
    return np.stack([run.masks(sample_id) for sample_id in run.sample_id])


def read_external(path: Path, samples: SampleSet, index: int, **more) -> LabelMap:
    """Return a sample's masks as import_masks reads them; `more` is for `MaskFile`."""
    files = {index: MaskFile(mask_sources(path), **more)}
    return ExternalMasks("mine", path.parent, files, samples).of_sample(index)


def blank_samples(
    sample_ids: Sequence[str], shape_vox: Sequence[int], structures: Sequence[str] = ("nodule",)
) -> mock.MagicMock:
    """Return a stand-in for a `SampleSet`, with all that `PredictionsWriter` reads of it."""
    samples = mock.MagicMock(sample_id=np.array(sample_ids), structures=structures)
    samples.__len__.return_value = len(sample_ids)
    samples.native_geometry.return_value.shape = shape_vox
    return samples
