"""Apply a study's models to the checked cases, each by the run that held it out, if any."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch

from quorum.core.logs import progress
from quorum.data.samples.native_masks import NativeImageMasks
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import TEST_PART, fold_name
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap
from quorum.inference.segmenting import Segmentation
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.feature_files import add_features_for
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import StreamedStore
from quorum.results.label_checks.classes import judge_classes
from quorum.results.label_checks.comparison import beside_model
from quorum.results.label_checks.mask_check import MaskCheck
from quorum.results.label_checks.suspicion import Suspicion
from quorum.results.prediction.ensembles import without_flips
from quorum.results.prediction.loading import load_predictor_for
from quorum.results.prediction.predict import WholeImageSegmenter

# Predictions are kept for the report up to this size. Of a larger set, the few that it shows are
# made again, which then adds little to the time.
_MAX_KEPT_BYTES = 1 << 28


class RunCases(NamedTuple):
    """A model, and the cases that it checks."""

    model: TrainedModel
    is_held_out: dict[int, bool]
    """For each case, by its sample: whether the model was trained without it."""


def assign_cases(
    models: Sequence[TrainedModel], samples: SampleSet, splits: pd.DataFrame
) -> list[RunCases]:
    """Give each sample outside the test set to the run that held it out, or else to the first."""
    runs = {fold_name(model.run.fold): RunCases(model, {}) for model in models}
    first = next(iter(runs.values()))
    part_of = dict(zip(splits["patient_id"], splits["part"], strict=True))
    for index in sorted(range(len(samples)), key=samples.stable_id):
        part = part_of[samples.patient_id[index]]
        if part != TEST_PART:
            runs.get(part, first).is_held_out[index] = part in runs
    return [run for run in runs.values() if run.is_held_out]


class CaseSegmenter:
    """Segments each case with its run, without flips, which would double the time for little gain.

    Objects are predicted on the grid of their files, and plain masks on that of the sample.
    """

    def __init__(self, runs: Sequence[RunCases], samples: SampleSet) -> None:
        self._runs = runs
        self._samples = samples
        self._loaded: tuple[RunCases, WholeImageSegmenter] | None = None
        self._kept: dict[int, Segmentation] = {}
        self._free_bytes = _MAX_KEPT_BYTES

    def check_masks(self) -> Iterator[MaskCheck]:
        """Yield the measurements of each reader's masks of each labelled case."""
        samples = self._samples
        cases = [case for run in self._runs for case in run.is_held_out.items()]
        labelled = [case for case in cases if samples.num_readers[case[0]]]
        for index, is_held_out in progress(labelled, "cases"):
            native = self._native_objects(index)
            predicted = self._segment(index, native)
            self._free_bytes -= predicted.masks.values.nbytes
            if self._free_bytes > 0 and not native:
                self._kept[index] = predicted
            for case in beside_model(samples, index, predicted, native):
                yield MaskCheck.of(case, is_held_out=is_held_out)

    def on_native_grid(self, index: int) -> tuple[LabelMap, list[PredictedObject]]:
        """Return the masks that a case was compared with, and any instances or boxes."""
        samples, native = self._samples, self._native_objects(index)
        predicted = self._kept.get(index) or self._segment(index, native)
        if native:
            return predicted.masks, predicted.objects
        grid = samples.prediction_grid(index)
        return predicted.masks.resampled(samples.geometry(index), grid), []

    def _native_objects(self, index: int) -> NativeImageMasks | None:
        return self._samples.native_masks(index) if self._samples.legend.object_kind else None

    def _segment(self, index: int, native: NativeImageMasks | None) -> Segmentation:
        run = next(run for run in self._runs if index in run.is_held_out)
        if self._loaded is None or self._loaded[0] is not run:
            self._loaded = run, WholeImageSegmenter([without_flips(run.model)], self._samples)
        return self._loaded[1].segment(index, native)


def check_classes(
    runs: Sequence[RunCases], samples: SampleSet, features: Path | None
) -> list[Suspicion]:
    """Return the evidence against each label of each case. A linear probe needs its `features`."""
    by_run = []
    is_held_out: dict[int, bool] = {}
    for model, cases in runs:
        task = model.create_task()
        assert isinstance(task, ClassificationTask)
        if features:
            add_features_for(model.load_network(), samples, cases, features)
        indices = task.select(samples, list(cases), "the checked part")
        predict, device = load_predictor_for(model, samples)
        store = StreamedStore(
            samples, indices, arrays=task.arrays, columns=task.columns, device=device
        )
        weights = torch.tensor(model.calibration_as(ClassificationCalibration).class_weights)
        with torch.inference_mode():
            by_run.append(task.predict_probabilities(predict, store, weights))
        is_held_out |= {index: cases[index] for index in indices}

    assert isinstance(task, ClassificationTask)
    probabilities = np.concatenate(by_run)
    target = samples.columns["target"][list(is_held_out)]
    if task.is_exclusive:
        return judge_classes(probabilities, target == 1, task.run.classes, is_held_out)
    suspicions = []
    # Each output decides between two classes.
    for name, probability, label in zip(task.run.classes, probabilities.T, target.T, strict=True):
        is_known = np.isfinite(label)
        suspicions += judge_classes(
            np.column_stack([1 - probability, probability])[is_known],
            np.column_stack([label == 0, label == 1])[is_known],
            [task.negative_class or f"not {name}", name],
            _compress(is_held_out, is_known.tolist()),
        )
    return suspicions


def _compress(cases: Mapping[int, bool], is_kept: Sequence[bool]) -> dict[int, bool]:
    return {index: cases[index] for index, keeps in zip(cases, is_kept, strict=True) if keeps}
