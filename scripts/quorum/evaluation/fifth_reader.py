"""The fifth-reader test of a study's experiments, under the rules of config/analysis_plan.yaml.

The test itself is `quorum.agreement.fifth_reader`.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

import pandas as pd

from quorum.agreement.fifth_reader import (
    ENDPOINTS,
    EndpointResult,
    estimate_endpoint,
    judge_endpoints,
    pair_endpoint,
)
from quorum.core.tables import Row
from quorum.evaluation.analysis_plan import AnalysisPlan, FrozenPlan
from quorum.evaluation.comparison import (
    NO_CLAIM,
    against_others,
    against_single_readers,
    average_seeds,
    central_clicks,
    untruncated,
)
from quorum.evaluation.scores import MODEL
from quorum.pages.formatting import format_count
from quorum.prediction.prediction_files import ENSEMBLE
from quorum.splits.split import TEST_PART

_RUN_AND_SAMPLE = ["fold", "seed", "sample_id", "patient_id", "is_truncated"]
_SIDES = ["model", "reader", "advantage"]


@dataclass(frozen=True)
class ExperimentEndpoint(EndpointResult):
    """An experiment's result by one endpoint, on the untruncated samples with enough readers."""

    advantage_by_seed: pd.Series
    num_truncated: int
    num_too_few_readers: int

    def as_row(self) -> Row:
        """Return its columns of the table `fifth_reader`."""
        return super().as_row() | {
            "seed_smallest": self.advantage_by_seed.min(),
            "seed_largest": self.advantage_by_seed.max(),
            "num_truncated": self.num_truncated,
            "num_too_few_readers": self.num_too_few_readers,
        }


@dataclass(frozen=True)
class Trial:
    """The circumstances of one experiment's test, which decide whether it gets a verdict."""

    data_kind: str
    part: str
    """`test` or `cross_validation`."""
    num_seeds: int
    """The number of seeds that the experiment was trained with."""
    accesses: pd.DataFrame
    """The experiment's rows of the table `test_set_accesses`."""
    frozen: FrozenPlan

    def no_verdict_reason(self, num_patients: int) -> str | None:
        """Return why an endpoint with this many patients gets no verdict; None if it gets one."""
        plan = self.frozen.plan
        if self.data_kind in NO_CLAIM:
            return NO_CLAIM[self.data_kind]
        if self.part != TEST_PART:
            return "cross-validation: the plan requires the locked test set"
        if reason := self._improper_access():
            return reason
        if self.num_seeds < plan.min_seeds:
            seeds = format_count(self.num_seeds, "seed")
            return f"trained with {seeds}, the plan requires {plan.min_seeds}"
        if num_patients < plan.min_patients:
            return f"{num_patients} patients, the plan requires {plan.min_patients}"
        return None

    def judge(self, results: Sequence[EndpointResult]) -> Row:
        """Return the verdict on all endpoints together, as columns of the table `fifth_reader`."""
        reasons = [self.no_verdict_reason(result.advantage.num_patients) for result in results]
        has_access = self.part == TEST_PART and len(self.accesses) > 0
        return judge_endpoints(results, reasons) | {
            "access": int(self.accesses["access"].iloc[-1]) if has_access else None,
            "plan_sha256": self.frozen.plan_sha256,
        }

    def _improper_access(self) -> str | None:
        """Return how the use of the test set broke the plan; None if it didn't."""
        if self.accesses.empty:
            return "the use of the test set was not logged"
        if (self.accesses["plan_sha256"] != self.frozen.plan_sha256).any():
            return "the test set was used under a plan other than the frozen one"
        if (self.accesses["time_utc"] < self.accesses["frozen_utc"]).any():
            return "the test set was used before the plan was frozen"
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


def measure_endpoints(scores: pd.DataFrame, plan: AnalysisPlan) -> list[ExperimentEndpoint]:
    """Compare the model with the readers by each endpoint of the plan, for non-inferiority.

    `scores` is one experiment's table `scores`. An endpoint is left out if no untruncated sample
    has enough readers for it.
    """
    num_whole = untruncated(scores)["sample_id"].nunique()
    num_truncated = scores["sample_id"].nunique() - num_whole
    rows = untruncated(_with_enough_readers(central_clicks(scores), plan.nodules.num_readers))
    rows = rows.assign(is_model=rows["subject"] == MODEL)
    results = []
    for endpoint in ENDPOINTS:
        compared = against_single_readers(rows) if endpoint == "readers" else against_others(rows)
        structures = pair_endpoint(endpoint, compared, [*_RUN_AND_SAMPLE, "structure"])
        if structures.empty:
            continue
        runs = structures.groupby(_RUN_AND_SAMPLE, as_index=False, sort=False)[_SIDES].mean()
        margin = plan.margin_volume if endpoint == "volume" else plan.margin_dice
        result = estimate_endpoint(endpoint, average_seeds(runs, _SIDES), margin, plan.bootstrap)
        # An ensemble's rows have `ENSEMBLE` in place of a training seed.
        single_runs = runs[runs["seed"] != ENSEMBLE]
        results.append(
            ExperimentEndpoint(
                **vars(result),
                advantage_by_seed=single_runs.groupby("seed")["advantage"].mean(),
                num_truncated=num_truncated,
                num_too_few_readers=num_whole - result.advantage.num_nodules,
            )
        )
    return results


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


def _with_enough_readers(scores: pd.DataFrame, min_readers: int) -> pd.DataFrame:
    """Return the scores of samples with `min_readers`, or else of those with the most."""
    # The model is scored against each reader, so its references tell the number of readers.
    model_rows = against_single_readers(scores[scores["subject"] == MODEL])
    num_readers = model_rows.groupby("sample_id")["reference"].nunique()
    required = min(min_readers, max(num_readers, default=0))
    return scores[scores["sample_id"].isin(num_readers.index[num_readers >= required])]
