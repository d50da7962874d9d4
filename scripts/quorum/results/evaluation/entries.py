"""Score an entry like one more reader: the masks of a model that was trained elsewhere.

The benchmark and the external test share this. The scores are those of score_segmentations, and the
endpoints those of judge_fifth_reader.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import pandas as pd

from quorum.agreement.fifth_reader.wording import Statement
from quorum.agreement.rules import ScoringRules
from quorum.agreement.scoring import ALL_SCORES, MODEL, score_case
from quorum.agreement.summarizing import (
    separate_absent_structures,
    split_measure,
    summarize_cases,
)
from quorum.core.arrays import BoolArray
from quorum.core.logs import LOG, progress
from quorum.core.output_folders import atomic_folder
from quorum.core.tables import Row, make_table, write_table
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import TEST_PART
from quorum.images.mask import Mask
from quorum.metrics.bootstrap import Bootstrap
from quorum.pages.formatting import python_rows
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.comparison import NO_CLAIM, counted_rows, untruncated
from quorum.results.evaluation.fifth_reader import StructureTest
from quorum.results.evaluation.scores import ScoredSample
from quorum.results.prediction.prediction_files import ENSEMBLE

_VERDICT_FILE = "verdict.csv"


@dataclass(frozen=True)
class Entry:
    """One model's masks of a test set, scored.

    Attributes:
        test_set: The name of the benchmark, or of the external data set.
        scores: The first result of `score_masks`.
        votes: Its second.
        num_seen_patients: How many of the test patients the model learned from; None if unknown.
        num_absent_nodules: How many of the test set's nodules the shards lack.
    """

    test_set: str
    scores: pd.DataFrame
    votes: pd.DataFrame
    num_seen_patients: int | None
    num_absent_nodules: int = 0

    def write(self, folder: Path, plan: AnalysisPlan) -> None:
        """Write `scores`, `benchmark_summary` and `benchmark_verdict`, and log the verdict."""
        names = self.scores[["experiment", "data_kind"]].iloc[0].to_dict()
        shared = names | {"benchmark": self.test_set, "num_seen_patients": self.num_seen_patients}
        obstacle = "; ".join(self._obstacles()) or None
        tests = StructureTest.all_of(self.votes, plan)
        rows = [row | shared for test in tests for row in test.judge(obstacle)[0]]
        verdict = make_table(rows, "benchmark_verdict")
        summary_rows = [row | names for row in summarize_scores(self.scores, plan.bootstrap)]
        with atomic_folder(folder) as temporary:
            write_table(self.scores, temporary / "scores.csv", "scores")
            write_table(summary_rows, temporary / "summary.csv", "benchmark_summary")
            write_table(verdict, temporary / _VERDICT_FILE, "benchmark_verdict")
        if rows:
            LOG.info("\n".join(Statement.of(names["experiment"], python_rows(verdict)).lines()))
        else:
            LOG.info("no verdict: no nodule has two readers")

    def _obstacles(self) -> list[str]:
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
        return reasons


def score_masks(
    name: str,
    samples: SampleSet,
    indices: Sequence[int],
    mask_of: Callable[[int], BoolArray],
    rules: ScoringRules,
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the tables `scores` and `votes` of a model's masks and the readers', on some nodules.

    Args:
        name: What the column `experiment` calls the model.
        samples: Cubes around nodules.
        indices: The nodules to score.
        mask_of: Given a nodule's index, returns the model's mask (z, y, x) on the cube's grid.
        rules: Those of the benchmark's plan.
    """
    run: Row = {"experiment": name, "fold": ENSEMBLE, "seed": ENSEMBLE, "part": TEST_PART}
    rows = []
    votes = []
    for index in progress(indices, "masks"):
        sample = ScoredSample(samples, index)
        scored = score_case(sample.masks(0, {MODEL: Mask.of(mask_of(index))}), rules, ALL_SCORES)
        key = run | sample.key(0) | {"data_kind": samples.data_kind, "offset_mm": 0.0}
        rows += [row | key for row in scored.rows()]
        votes.append(scored.votes().as_row() | key)
    return make_table(rows, "scores"), pd.DataFrame(votes)


def summarize_scores(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return each measure's mean over the untruncated nodules, as rows of `benchmark_summary`."""
    scores = separate_absent_structures(counted_rows(untruncated(scores)))
    rows = []
    for row in summarize_cases(scores, bootstrap, bootstrap):
        if row["num_samples"] and row["reference"] in ("others", "readers"):
            side, measure = split_measure(str(row["measure"]))
            rows.append(row | {"measure": measure, "side": side})
    return rows
