"""Files of predictions as predict_samples writes them, with masks that a test chooses."""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.arrays import FloatArray
from quorum.data.samples.shards import SampleSet
from quorum.results.prediction.prediction_files import PredictionAttributes, PredictionsWriter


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
    with PredictionsWriter(
        path, attributes, sample_id=sample_ids, offsets_mm=offsets_mm, cube_vox=cubes.shape_vox
    ) as writer:
        for row, by_offset in enumerate(probabilities):
            for column, probability in enumerate(by_offset):
                writer.put(row, column, click=center_vox, box=whole_cube, probability=probability)
    return path
