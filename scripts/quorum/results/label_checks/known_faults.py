"""Add what check_masks has found without a model to the evidence against the labels."""

from collections.abc import Sequence
from dataclasses import replace

import pandas as pd

from quorum.data.samples.shards import SampleSet
from quorum.results.label_checks.suspicion import Cause, Suspicion


def with_faults(
    suspicions: Sequence[Suspicion], faults: pd.DataFrame, samples: SampleSet
) -> list[Suspicion]:
    """Return the model's suspicions, with a cause from the table `mask_faults` if they lack one."""
    by_masks = {(each.index, each.reader): each for each in suspicions}
    for (case, kind), rows in faults.groupby(["case", "kind"]):
        index = samples.index_of[case]
        accused = [
            (by_masks[index, samples.legend.reader_number(fault.reader) - 1], fault)
            for fault in rows.itertuples()
        ]
        if kind == Cause.FAR_FROM_READERS and len(accused) == samples.num_readers[index] == 2:
            # Each of two is far from the other, so the model tells which one is wrong.
            accused = [max(accused, key=lambda pair: pair[0].priority)]
        for suspicion, fault in accused:
            if suspicion.cause is None:
                by_masks[index, suspicion.reader] = replace(
                    suspicion,
                    cause=Cause(kind),
                    detail=fault.detail,
                    structure=fault.structure,
                    fit=suspicion.fit if suspicion.structure == fault.structure else None,
                )
    return list(by_masks.values())
