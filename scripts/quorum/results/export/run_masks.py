"""A run's predicted masks beside the readers' consensus, and their way back to the series."""

from collections.abc import Collection

import pandas as pd

from quorum.config.types import Consensus
from quorum.core.arrays import BoolArray
from quorum.core.data_kinds import label_of
from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet
from quorum.images.dicom_masks.exported_masks import (
    MAX_LABEL_LENGTH,
    NoduleMasks,
    Subject,
    measure_on_series,
)
from quorum.images.scans import Raster, Scan
from quorum.images.series_masks import join_boxes, scan_around, to_series
from quorum.results.prediction.prediction_files import Predictions


class RunMasks:
    """Two masks for each nodule that a run predicted: the readers' consensus, and the prediction.

    Attributes:
        predictions: The run's file.
        cubes: The samples that it predicted, and possibly others.
        index_of: Each predicted nodule's index in `cubes`.
        prefix: The start of each label, which marks simulated images.
        subjects: The readers and the model, in the order of the masks.

    Raises:
        InputError: If the predictions aren't of these samples.
    """

    def __init__(self, predictions: Predictions, cubes: SampleSet, consensus: Consensus) -> None:
        self.predictions = predictions
        self.cubes = cubes
        self._consensus = consensus
        self.index_of = dict(zip(predictions.sample_id, predictions.indices_in(cubes), strict=True))
        self.prefix = label_of(cubes.data_kind).prefix
        run_label = _run_label(predictions)
        self.subjects = [
            Subject(f"{self.prefix}consensus of readers", f"consensus {consensus}"),
            Subject(f"{self.prefix}{run_label}"[:MAX_LABEL_LENGTH], run_label),
        ]

    def patient_id(self, sample_id: str) -> str:
        """Return a nodule's patient."""
        return str(self.cubes.patient_id[self.index_of[sample_id]])

    def series_uid(self, sample_id: str) -> str:
        """Return a nodule's series."""
        return str(self.cubes.columns["series_uid"][self.index_of[sample_id]])

    def select(self, ids: Collection[str] = ()) -> list[str]:
        """Return the ids of the nodules whose own or patient's id is in `ids`; all if it is empty.

        Raises:
            InputError: If an id is neither a predicted nodule's nor its patient's.
        """
        nodules = self.predictions.sample_id
        if not ids:
            return nodules
        if unknown_ids := set(ids) - set(nodules) - set(map(self.patient_id, nodules)):
            raise InputError(
                f"{self.predictions.path} has no nodule or patient {min(unknown_ids)}",
                f"IDs of the {len(nodules)} nodules that this file has predictions for, such as "
                f"{nodules[:1]}, or of their patients",
                "correct the ID after --nodules, or pass the --fold in which that patient was "
                "held out",
            )
        return [name for name in nodules if name in ids or self.patient_id(name) in ids]

    def on_cube(self, sample_id: str) -> list[BoolArray]:
        """Return each subject's mask (z, y, x) on the cube's grid, where the series covers it."""
        index = self.index_of[sample_id]
        is_covered = self.cubes.coverage(index) > 0
        # Both [0] choose the cube's only structure, the nodule.
        consensus = self.cubes.consensus(index, self._consensus)[0]
        prediction = self.predictions.masks(sample_id, self.predictions.central[0])
        return [consensus & is_covered, prediction & is_covered]

    def on_series(self, sample_id: str, slices: pd.DataFrame | None) -> NoduleMasks:
        """Resample a nodule's masks to its series' grid, preserving their volumes.

        Args:
            sample_id: The nodule.
            slices: The table `series_slices`; None without series, to stay on the cube's grid.
        """
        cube = self.cubes.geometry(self.index_of[sample_id])
        if slices is None:
            scan = Scan(Raster(cube), pd.DataFrame())
        else:
            scan = scan_around(slices[slices["series_uid"] == self.series_uid(sample_id)], cube)
        resampled = [to_series(mask, cube, scan.geometry) for mask in self.on_cube(sample_id)]
        masks, start = join_boxes(resampled)
        sizes = [measure_on_series(mask, start[0], scan) for mask in masks]
        return NoduleMasks(sample_id, scan, masks, start, sizes)


def _run_label(predictions: Predictions) -> str:
    if num_members := predictions.attributes.get("num_members"):
        return f"{predictions.experiment}, {num_members} runs together"
    return f"{predictions.experiment} fold {predictions.fold} seed {predictions.seed}"
