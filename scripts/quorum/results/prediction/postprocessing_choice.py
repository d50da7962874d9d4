"""Choose a model's post-processing of whole images by whether its predictions gain from it.

nnU-Net chooses on the cross-validation's predictions, which also give its score (Isensee 2021,
doi 10.1038/s41592-020-01008-z). Here, a run only uses the cases that it validates and trains on.
"""

from dataclasses import replace

import numpy as np

from quorum.core.logs import LOG, progress
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import RunSamples
from quorum.images.label_map import LabelMap
from quorum.images.sparse_masks import with_touched_components
from quorum.inference.postprocessing import largest_component
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.confidence_choice import with_min_confidences
from quorum.results.prediction.predict import WholeImageSegmenter

# ASSUME: this many images reveal false positives, and cost little beside the training (choice).
_MAX_CASES = 20
# ASSUME: a smaller gain in Dice, or one in fewer cases, isn't worth a lost finding (choice).
_MIN_GAIN = 0.001
_MIN_CASES = 5


def with_chosen_postprocessing(
    model: TrainedModel, samples: SampleSet, parts: RunSamples
) -> TrainedModel:
    """Return a model with its confidence thresholds, and its choice of largest components.

    A structure of `try_largest_component` keeps only its largest component if that raises its Dice.
    This is measured on the predictions of `with_min_confidences`, and on further cases if needed.

    Args:
        model: A network that has just been trained.
        samples: All samples of the study.
        parts: Those of the model's run. The scored ones aren't read.
    """
    if not model.settings.try_largest_component:
        return with_min_confidences(model, samples, parts)
    trial = _LargestComponentTrial(model, samples, parts)
    with_confidences = with_min_confidences(model, samples, parts, on_prediction=trial.add)
    segmenter = WholeImageSegmenter([model], samples)
    for index in progress(trial.missing_cases(), "choosing the post-processing"):
        references = samples.consensus_map(index, model.run.consensus)
        trial.add(index, segmenter.segment(index).masks, references)

    judged = {name: gains for name, gains in trial.gains.items() if len(gains) >= _MIN_CASES}
    mean_gains = {name: float(np.mean(gains)) for name, gains in judged.items()}
    chosen = {name for name, gain in mean_gains.items() if gain >= _MIN_GAIN}
    for name, gain in mean_gains.items():
        outcome = "only the largest component is" if name in chosen else "all components are"
        LOG.info("%s: %s kept (%+.4f in Dice, %d cases)", name, outcome, gain, len(judged[name]))
    calibration = with_confidences.calibration_as(WholeImageCalibration)
    chosen.update(calibration.largest_component)
    calibration = calibration.replace(
        largest_component=[name for name in model.run.structures if name in chosen],
        largest_component_gains=mean_gains,
    )
    return replace(model, calibration=calibration)


class _LargestComponentTrial:
    """Compares the largest component with all, in cases that have any of the tried structures.

    Sparse cases only take part if too few are fully labelled.

    Attributes:
        gains: For each structure, what the largest component adds to each case's Dice.
    """

    def __init__(self, model: TrainedModel, samples: SampleSet, parts: RunSamples) -> None:
        tried = model.settings.try_largest_component
        self.gains: dict[str, list[float]] = {name: [] for name in tried}
        self._numbers = {name: model.run.structures.index(name) for name in tried}
        self._samples = samples
        self._parts = parts
        self._num_cases = 0
        labelled = {
            index
            for index in (*parts.validate, *parts.train)
            if samples.columns["label_table"][index][:, list(self._numbers.values())].any()
        }
        fully_labelled = {index for index in labelled if not samples.is_sparse[index]}
        self._unseen = fully_labelled if len(fully_labelled) >= _MIN_CASES else labelled

    def add(self, index: int, predictions: LabelMap, references: LabelMap) -> None:
        """Add a case, with its masks on any one grid, unless it can't decide or isn't needed."""
        if index not in self._unseen or self._num_cases == _MAX_CASES:
            return
        self._unseen.remove(index)
        self._num_cases += 1
        for name, number in self._numbers.items():
            reference = references.mask(number)
            if reference.num_voxels:
                predicted = predictions.mask(number)
                if self._samples.is_sparse[index]:
                    # On the labelled voxels alone, false positives would cost nothing.
                    reference = with_touched_components(reference, predicted)
                largest, _ = largest_component(predicted, name)
                self.gains[name].append(largest.dice(reference) - predicted.dice(reference))

    def missing_cases(self) -> list[int]:
        """Return as many further cases as are needed, those of validation first."""
        num_missing = _MAX_CASES - self._num_cases
        validation = [index for index in self._parts.validate if index in self._unseen]
        cases = spread_out(validation, num_missing)
        still_unseen = self._unseen.difference(cases)
        others = [index for index in self._parts.train if index in still_unseen]
        return cases + spread_out(others, num_missing - len(cases))
