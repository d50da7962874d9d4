"""Choose a model's post-processing of whole images by whether its predictions gain from it.

nnU-Net chooses on the cross-validation's predictions, which also give its score (Isensee 2021,
doi 10.1038/s41592-020-01008-z). Here, a run only uses the cases that it validates and trains on.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from quorum.config.types import Consensus
from quorum.core.logs import LOG, progress
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import RunSamples
from quorum.images.sparse_masks import with_touched_components
from quorum.inference.postprocessing import largest_component
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.predict import WholeImageSegmenter

# ASSUME: this many images reveal false positives, and cost little beside the training (choice).
_MAX_CASES = 20
# ASSUME: a smaller gain in Dice, or one in fewer cases, isn't worth a lost finding (choice).
_MIN_GAIN = 0.001
_MIN_CASES = 5


def with_chosen_postprocessing(
    model: TrainedModel, samples: SampleSet, parts: RunSamples
) -> TrainedModel:
    """Return a model that keeps only the largest component of each structure that gains from it.

    The structures of `try_largest_component` are tried; without any, the model stays as it is.

    Args:
        model: A network that has just been trained.
        samples: All samples of the study.
        parts: Those of the model's run. The scored ones aren't read.
    """
    structures = model.run.structures
    tried = {name: structures.index(name) for name in model.settings.try_largest_component}
    if not tried:
        return model
    segmenter = WholeImageSegmenter([model], samples)
    cases = _deciding_cases(samples, parts, list(tried.values()))
    gains = _measure_gains(segmenter, samples, cases, tried, model.run.consensus)

    judged = [name for name in tried if len(gains[name]) >= _MIN_CASES]
    mean_gains = {name: float(np.mean(gains[name])) for name in judged}
    chosen = {name for name, gain in mean_gains.items() if gain >= _MIN_GAIN}
    for name, gain in mean_gains.items():
        outcome = "only the largest component is" if name in chosen else "all components are"
        LOG.info("%s: %s kept (%+.4f in Dice, %d cases)", name, outcome, gain, len(gains[name]))
    calibration = model.calibration_as(WholeImageCalibration)
    chosen.update(calibration.largest_component)
    calibration = calibration.replace(
        largest_component=[name for name in structures if name in chosen],
        largest_component_gains=mean_gains,
    )
    return replace(model, calibration=calibration)


def _deciding_cases(samples: SampleSet, parts: RunSamples, structures: list[int]) -> list[int]:
    """Return samples that have any of the structures, those of validation first.

    Sparse ones only take part if too few are fully labelled.
    """
    labelled = {
        index
        for index in (*parts.validate, *parts.train)
        if samples.columns["label_table"][index][:, structures].any()
    }
    fully_labelled = {index for index in labelled if not samples.is_sparse[index]}

    def can_decide(index: int) -> bool:
        return index in (fully_labelled if len(fully_labelled) >= _MIN_CASES else labelled)

    cases = spread_out(list(filter(can_decide, parts.validate)), _MAX_CASES)
    others = [index for index in parts.train if index not in cases and can_decide(index)]
    return cases + spread_out(others, _MAX_CASES - len(cases))


def _measure_gains(
    segmenter: WholeImageSegmenter,
    samples: SampleSet,
    cases: Sequence[int],
    structures: Mapping[str, int],
    consensus: Consensus,
) -> dict[str, list[float]]:
    """Return the Dice of the largest component minus that of all, in each case with a structure."""
    gains: dict[str, list[float]] = {name: [] for name in structures}
    for index in progress(cases, "choosing the post-processing"):
        predictions = segmenter.segment(index).masks
        references = samples.consensus_map(index, consensus)
        for name, number in structures.items():
            reference = references.mask(number)
            if reference.num_voxels:
                predicted = predictions.mask(number)
                if samples.is_sparse[index]:
                    # On the labelled voxels alone, false positives would cost nothing.
                    reference = with_touched_components(reference, predicted)
                largest, _ = largest_component(predicted, name)
                gains[name].append(largest.dice(reference) - predicted.dice(reference))
    return gains
