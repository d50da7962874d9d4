"""Score an entry like one more reader: the masks of a model that was trained elsewhere.

The benchmark and the external test share this. The scores are those of score_predictions, and the
endpoints those of compare_with_readers.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.agreement.fifth_reader import judge_endpoints
from quorum.agreement.measures import MEASURES
from quorum.core.arrays import BoolArray
from quorum.core.bootstrap import Bootstrap
from quorum.core.files import atomic_folder
from quorum.core.logs import LOG, progress
from quorum.core.tables import Row, write_table
from quorum.evaluation.analysis_plan import AnalysisPlan
from quorum.evaluation.comparison import NO_CLAIM, pair_with_readers, untruncated
from quorum.evaluation.fifth_reader import ExperimentEndpoint, measure_endpoints
from quorum.evaluation.scores import reference_masks, score_structure
from quorum.prediction.prediction_files import ENSEMBLE
from quorum.samples.shards import SampleSet
from quorum.splits.split import TEST_PART

_VERDICT_FILE = "verdict.csv"


@dataclass(frozen=True)
class Entry:
    """One model's masks of a test set, scored.

    Attributes:
        test_set: The name of the benchmark, or of the external data set.
        scores: The result of `score_masks`.
        num_seen_patients: How many of the test patients the model learned from; None if unknown.
        num_absent_nodules: How many of the test set's nodules the shards lack.
    """

    test_set: str
    scores: pd.DataFrame
    num_seen_patients: int | None
    num_absent_nodules: int = 0

    def write(self, folder: Path, plan: AnalysisPlan) -> None:
        """Write `scores`, `benchmark_summary` and `benchmark_verdict`, and log the verdict."""
        results = measure_endpoints(self.scores, plan)
        reasons = self._reasons_against_a_verdict(results, plan)
        names = self.scores[["experiment", "data_kind"]].iloc[0].to_dict()
        verdict = judge_endpoints(results, reasons) | {
            "benchmark": self.test_set,
            "num_seen_patients": self.num_seen_patients,
        }
        summary_rows = [row | names for row in summarize_scores(self.scores, plan.bootstrap)]
        verdict_rows = [_endpoint_row(result) | verdict | names for result in results]
        with atomic_folder(folder) as temporary:
            write_table(self.scores, temporary / "scores.csv", "scores")
            write_table(summary_rows, temporary / "summary.csv", "benchmark_summary")
            write_table(verdict_rows, temporary / _VERDICT_FILE, "benchmark_verdict")

        for row in verdict_rows:
            LOG.info(
                "%(endpoint)s: model %(model).3f, readers %(reader).3f, "
                "advantage %(difference).3f (%(low).3f to %(high).3f)",
                row,
            )
        LOG.info("verdict: %s", verdict["verdict"])
        for reason in reasons:
            LOG.info("because %s", reason)

    def _reasons_against_a_verdict(
        self, results: Sequence[ExperimentEndpoint], plan: AnalysisPlan
    ) -> list[str]:
        reasons = []
        if self.num_seen_patients is None:
            reasons.append("it isn't known which patients the model learned from")
        elif self.num_seen_patients:
            reasons.append(f"the model saw {self.num_seen_patients} of the test patients")
        data_kind = self.scores["data_kind"].iloc[0]
        if data_kind in NO_CLAIM:
            reasons.append(NO_CLAIM[data_kind])
        if self.num_absent_nodules:
            reasons.append(f"the shards lack {self.num_absent_nodules} of the test nodules")
        num_patients = min((result.advantage.num_patients for result in results), default=0)
        if num_patients < plan.min_patients:
            reasons.append(f"{num_patients} patients, the plan requires {plan.min_patients}")
        return reasons


def score_masks(
    name: str, samples: SampleSet, indices: Sequence[int], mask_of: Callable[[int], BoolArray]
) -> pd.DataFrame:
    """Return the table `scores` of a model's masks, and of the readers, on some nodules.

    Args:
        name: What the column `experiment` calls the model.
        samples: Cubes around nodules.
        indices: The nodules to score.
        mask_of: Given a nodule's index, returns the model's mask (z, y, x) on the cube's grid.
    """
    rows = []
    for index in progress(indices, "masks"):
        rows += _score_nodule(mask_of(index), samples, index)
    return pd.DataFrame(rows).assign(
        experiment=name,
        fold=ENSEMBLE,
        seed=ENSEMBLE,
        data_kind=samples.data_kind,
        part=TEST_PART,
        readers_distance_mm=np.nan,
        baseline_dice=np.nan,
    )


def summarize_scores(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return each measure's mean over the untruncated nodules, as rows of `benchmark_summary`."""
    rows = []
    for key, paired in pair_with_readers(untruncated(scores), MEASURES).items():
        for side in ("model", "reader", "difference"):
            estimate = bootstrap.mean(paired[side], paired["patient_id"])
            if estimate.num_nodules:
                rows.append(key._asdict() | {"side": side} | estimate.as_row())
    return rows


def _score_nodule(mask: BoolArray, samples: SampleSet, index: int) -> list[Row]:
    """Return the rows of `scores` for a mask (z, y, x) on the cube of the sample `index`."""
    references = reference_masks(samples.readers(index)[0], int(samples.num_readers[index]))
    # Predictions are keyed by the click's offset from the centre [mm]; here there is only 0.
    rows = score_structure(
        {0.0: mask},
        references,
        coverage=samples.coverage(index) > 0,
        spacing_mm=samples.spacing_zyx_mm,
    )
    description = {
        "sample_id": str(samples.sample_id[index]),
        "patient_id": str(samples.patient_id[index]),
        "structure": samples.structures[0],
        "is_truncated": samples.columns["is_truncated"][index],
        "diameter_mm": samples.columns["diameter_mm"][index],
    }
    return [row | description for row in rows]


def _endpoint_row(result: ExperimentEndpoint) -> Row:
    """Return an endpoint's columns of the table `benchmark_verdict`."""
    row = result.as_row()
    # An entry is one set of masks, so it has no range over training seeds.
    del row["seed_smallest"], row["seed_largest"]
    return row
