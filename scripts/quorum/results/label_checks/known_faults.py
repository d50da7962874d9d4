"""Add what check_masks has found without a model to the evidence against the labels."""

from collections.abc import Mapping, Sequence

import pandas as pd

from quorum.data.samples.shards import SampleSet
from quorum.results.label_checks.suspicion import Cause, Suspicion


def fault_suspicions(
    faults: pd.DataFrame,
    by_model: Sequence[Suspicion],
    samples: SampleSet,
    is_held_out: Mapping[int, bool],
) -> list[Suspicion]:
    """Return the rows of the table `mask_faults` as suspicions, to be listed after the model's.

    Each takes the model's score of the same masks. So a cause that the model names comes first.
    """
    scores = {(each.index, each.reader): each.score for each in by_model}
    suspicions = []
    for fault in faults.itertuples():
        index = samples.index_of[fault.case]
        reader = samples.legend.reader_number(fault.reader) - 1
        suspicions.append(
            Suspicion(
                index,
                score=scores.get((index, reader), 0.0),
                is_held_out=is_held_out[index],
                detail=fault.detail,
                cause=Cause(fault.kind),
                structure=fault.structure,
                reader=reader,
            )
        )
    return suspicions
