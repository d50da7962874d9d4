"""The fifth-reader test of a study's experiments, under the rules of config/analysis_plan.yaml.

The test itself is `quorum.agreement.fifth_reader`.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import compress

import pandas as pd

from quorum.agreement.fifth_reader.endpoints import (
    ENDPOINTS,
    CaseVotes,
    Criteria,
    ScoredCases,
    read_cases,
    readers_only,
)
from quorum.agreement.fifth_reader.judging import judge
from quorum.agreement.fifth_reader.power import estimate_power
from quorum.agreement.fifth_reader.safeguards import for_structure
from quorum.core.tables import Row
from quorum.data.samples.shards import NODULE
from quorum.data.splits.split import ALL_PARTS, TEST_PART
from quorum.images.settings import MIN_READERS_IOU
from quorum.pages.formatting import format_count
from quorum.results.evaluation.analysis_plan import AnalysisPlan, FrozenPlan
from quorum.results.evaluation.comparison import NO_CLAIM, untruncated
from quorum.results.prediction.prediction_files import ENSEMBLE


@dataclass(frozen=True)
class StructureTest:
    """One experiment's test on a structure.

    Attributes:
        structure: Its name.
        votes: The rows of the table `votes` that the plan includes.
        plan: The analysis plan.
        left_out: The columns that count the other samples.
        has_objects: Whether it is a class of instances or boxes.
    """

    structure: str
    votes: pd.DataFrame
    plan: AnalysisPlan
    left_out: Row
    has_objects: bool = False

    @staticmethod
    def all_of(
        votes: pd.DataFrame, plan: AnalysisPlan, *, has_objects: bool = False
    ) -> Iterator[StructureTest]:
        """Yield the tests of one experiment's and part's `votes`, wherever two readers drew."""
        for structure, rows in votes.groupby("structure", sort=False):
            whole = untruncated(rows)
            num_readers = whole["readers"].map(len)
            if not (num_readers > 1).any():
                continue
            included = whole
            # The plan's number of readers is for nodules. Other lesions may have fewer.
            if structure == NODULE and rows["is_located"].all():
                # If no sample has as many readers as planned, those with the most count.
                included = whole[num_readers >= min(plan.nodules.num_readers, num_readers.max())]
            num_all, num_whole, num_included = (
                table["sample_id"].nunique() for table in (rows, whole, included)
            )
            left_out: Row = {
                "num_truncated": num_all - num_whole,
                "num_too_few_readers": num_whole - num_included,
            }
            yield StructureTest(structure, included, plan, left_out, has_objects)

    def judge(
        self, obstacle: str | None, subgroups: Mapping[str, Collection[str]] | None = None
    ) -> tuple[list[Row], list[Row]]:
        """Return its rows of the tables `fifth_reader` and `fifth_reader_sensitivity`.

        The arguments are those of `quorum.agreement.fifth_reader.judging.judge`.
        """
        cases = read_cases(self.votes)
        criteria = self._criteria(cases)
        judgement = judge(cases, criteria, subgroups, obstacle)
        # An ensemble's rows have `ENSEMBLE` in place of a training seed.
        seeds = self.votes["seed"].to_numpy()
        by_seed = pd.DataFrame(
            [
                ScoredCases.of(compress(cases, seeds == seed)).mean_advantages()
                for seed in set(seeds) - {ENSEMBLE}
            ],
            columns=list(ENDPOINTS),
            dtype=float,
        )
        key: Row = {"structure": self.structure}
        rows = [
            row
            | key
            | self.left_out
            | {
                "num_samples": row["num_cases"],
                "seed_smallest": by_seed[row["endpoint"]].min(),
                "seed_largest": by_seed[row["endpoint"]].max(),
            }
            for row in judgement.rows()
        ]
        return rows, [row | key for row in judgement.analysis_rows()]

    def power_rows(self) -> list[Row]:
        """Return its rows of the table `fifth_reader_power`."""
        pilot = readers_only(read_cases(self.votes))
        rows = estimate_power(pilot, self._criteria(pilot))
        return [row | {"structure": self.structure} for row in rows]

    def _criteria(self, cases: list[CaseVotes]) -> Criteria:
        if self.has_objects:
            return replace(self.plan.criteria, objects_iou=MIN_READERS_IOU)
        is_located = bool(self.votes["is_located"].all())
        return for_structure(self.plan.criteria, cases, is_located=is_located)


@dataclass(frozen=True)
class TrialConditions:
    """The circumstances of one experiment's test, which decide whether it gets a verdict."""

    data_kind: str
    part: str
    """`test`, `cross_validation`, or `all` for another study's model."""
    num_seeds: int | None
    """The number of seeds that the experiment was trained with; None for an external model."""
    accesses: pd.DataFrame
    """The experiment's rows of the table `test_set_accesses`."""
    frozen: FrozenPlan
    leakage: str | None = None
    """Why the patients may not be new to another study's model."""

    def obstacle(self) -> str | None:
        """Return why it gets no verdict, whatever its results; None if it can get one."""
        plan = self.frozen.plan
        if self.part == ALL_PARTS:
            return self.leakage or NO_CLAIM.get(self.data_kind)
        if self.data_kind in NO_CLAIM:
            return NO_CLAIM[self.data_kind]
        if self.part != TEST_PART:
            return "this is cross-validation, and the analysis plan requires the locked test set"
        if reason := self._improper_access():
            return reason
        if self.num_seeds is not None and self.num_seeds < plan.min_seeds:
            seeds = format_count(self.num_seeds, "seed")
            return f"it was trained with {seeds}, but the analysis plan requires {plan.min_seeds}"
        return None

    def as_row(self) -> Row:
        """Return its columns of the table `fifth_reader`."""
        has_access = self.part == TEST_PART and len(self.accesses) > 0
        return {
            "access": int(self.accesses["access"].iloc[-1]) if has_access else None,
            "plan_sha256": self.frozen.plan_sha256,
            "num_seeds": self.num_seeds,
            "num_resamples": self.frozen.plan.resamples,
        }

    def _improper_access(self) -> str | None:
        """Return how the use of the test set broke the plan; None if it didn't."""
        if self.accesses.empty:
            return "the use of the test set was not logged"
        if (self.accesses["plan_sha256"] != self.frozen.plan_sha256).any():
            return "the test set was used under an analysis plan other than the frozen one"
        if (self.accesses["time_utc"] < self.accesses["frozen_utc"]).any():
            return "the test set was used before the analysis plan was frozen"
        latest = self.accesses.iloc[-1]
        if latest["is_exploratory"]:
            return (
                f"exploratory: this is access {latest['access']} to the test set, and the plan "
                f"gives the verdict to the first, by {self.frozen.plan.network}"
            )
        return None


@dataclass(frozen=True)
class AveragingGain:
    """A reader's Dice with the `majority` of the others, and with a single one in a `pair`."""

    majority: float
    pair: float

    @property
    def gain(self) -> float:
        """What averaging readers gives."""
        return self.majority - self.pair


def averaging_gain(rows: Iterable[Mapping[str, object]]) -> AveragingGain | None:
    """Return how much better a reader agrees with the others' majority than with one of them.

    Args:
        rows: One experiment's and part's rows of the table `fifth_reader`.

    Returns:
        None unless the endpoints `others` and `readers` both have a value.
    """
    reader_dice = {row["endpoint"]: row["reader"] for row in rows}
    majority = reader_dice.get("others")
    pair = reader_dice.get("readers")
    if not isinstance(majority, int | float) or not isinstance(pair, int | float):
        return None
    return AveragingGain(majority, pair)
