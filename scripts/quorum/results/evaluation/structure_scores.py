"""One score for each structure that a whole image has: its Dice or, for objects, its F1."""

from collections.abc import Sequence

import pandas as pd

from quorum.config.types import Consensus
from quorum.data.samples.shards import SampleSet
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap
from quorum.metrics.overlap import dice_of_counts
from quorum.results.evaluation.object_scores import instance_scorer


def f1_by_class(
    predicted: Sequence[PredictedObject], samples: SampleSet, index: int
) -> dict[str, float]:
    """Return the F1 of each class of instances or boxes that a sample has."""
    scorer = instance_scorer(samples, index)
    return {
        row.structure: float(
            dice_of_counts(row.num_found, row.num_lesions + row.num_predicted, if_empty=0)
        )
        for row in pd.DataFrame(scorer.count(scorer.match(predicted))).itertuples()
        if row.num_lesions
    }


def dice_by_structure(
    predicted: LabelMap, names: Sequence[str], samples: SampleSet, index: int, consensus: Consensus
) -> dict[str, float]:
    """Return the Dice of each predicted structure that a sample has, on its labelled voxels.

    Args:
        predicted: On the grid of the sample's files.
        names: What the samples call each of its structures. Those that they lack are skipped.
        samples: A study's.
        index: One of them.
        consensus: How its readers' masks are combined.
    """
    native = samples.native_masks(index)
    is_unknown = ~native.coverage
    predicted = predicted.without(is_unknown)
    references = native.consensus_map(consensus).without(is_unknown)
    scores = {}
    for number, name in enumerate(samples.structures):
        reference = references.mask(number)
        if reference.num_voxels and name in names:
            scores[name] = reference.dice(predicted.mask(names.index(name)))
    return scores
