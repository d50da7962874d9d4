"""The endpoints of the questions, and their intervals.

- Overlap. `others`: the Dice with the majority of the other readers, beside that of the reader left
  out. `readers`: the Dice with single readers, beside the Dice between two readers (Hu 2025).
- Size. `volume`: the relative error of the size against that majority, beside the reader's.
- Lesions. `missed`: the share of a reader's lesions that the model misses, beside the share that
  another reader misses. `invented`: likewise, its false-positive lesions against that reader.
- Boundary. `hd95` and `hausdorff`: the 95th percentile and the maximum of the distances to single
  readers, beside those between two readers. Their logarithms are averaged, and the advantage is the
  share by which the model's geometric mean is shorter.

Instances and boxes are asked two other questions instead, both against single readers.

- Detection. `f1`: the F1 of the objects, beside that between two readers.
- Count. `count`: the relative error of their number, beside that between two readers.
"""

import functools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Literal, TypeAlias

import numpy as np
import pandas as pd
import scipy  # loads its parts on first use

from quorum.agreement.settings import EndpointName
from quorum.agreement.votes import Votes
from quorum.core.arrays import Array, FloatArray
from quorum.core.tables import Row
from quorum.metrics.bootstrap import (
    INTERVAL,
    MIN_PATIENTS,
    Bootstrap,
    CohortEstimate,
    at_least_as_wide,
    student_quantiles,
    sum_by_patient,
)
from quorum.pages.formatting import python_rows

Verdict: TypeAlias = Literal["not_inferior", "inferior", "inconclusive", "none"]

QUESTIONS: dict[EndpointName, str] = {
    "others": "overlap",
    "readers": "overlap",
    "volume": "size",
    "missed": "lesions",
    "invented": "lesions",
    "hd95": "boundary",
    "hausdorff": "boundary",
    "f1": "detection",
    "count": "count",
}
"""The question of each endpoint."""

ENDPOINTS = tuple(QUESTIONS)
"""The order of the endpoints in all arrays."""

OBJECT_QUESTIONS = ("detection", "count")
SCORE_ENDPOINTS = ("others", "readers", "f1")
"""Those of which a higher value is better. The others are errors."""

ONE_SIDED_ALPHA = INTERVAL[0] / 100

# ASSUME: a small study often lacks the readers' rare large errors. Half the degrees of freedom is
# what a variance has at an excess kurtosis of 2 (chosen among four rules by simulation on
# LIDC-IDRI's contours; tests/bench/bench_fifth_reader.py).
PLANNED_BOOTSTRAP = Bootstrap(resamples=10_000, seed=20210, freedom_share=0.5)
"""That of config/analysis_plan.yaml, so that all commands give the same intervals."""

_SIGNS = np.array([1 if endpoint in SCORE_ENDPOINTS else -1 for endpoint in ENDPOINTS])
# ASSUME: the variance of a count is that with two more events on each side, as in Agresti and Coull
# 1998 (doi 10.1080/00031305.1998.10480550). So no events give an interval too.
_ADDED_EVENTS = 4
_ROUNDING = 1e-9
_NUM_TERMS = 3 * len(QUESTIONS)


@dataclass(frozen=True)
class CaseVotes:
    """The votes in a patient's case. A test averages those of one name, such as several seeds'."""

    name: str
    patient: str
    structure: str
    votes: Votes
    fold: int = 0
    seed: int = 0

    def select(self, readers: Sequence[str], models: Sequence[str] = ()) -> CaseVotes:
        """Return it with only these masks, as `Votes.select` does."""
        return replace(self, votes=self.votes.select(readers, models))


@dataclass(frozen=True)
class Criteria:
    """The prespecified margins and settings of a test.

    Attributes:
        margin_dice: How far a model's Dice may be below a reader's.
        margin_volume: How far its relative error of the size may be above a reader's.
        margin_lesions: Likewise, for the shares of missed and false-positive lesions. None if that
            question doesn't apply. It is also the margin of both endpoints of instances and boxes.
        bootstrap: For the intervals.
        min_patients: With fewer, there is no verdict.
        margin_boundary: By what share its distances may be longer than a reader's. None if that
            question doesn't apply.
        lesions: The setting by which `for_structure` decides which of these two questions apply.
        objects_iou: For instances and boxes, the IoU at which they were matched; None for masks.
    """

    margin_dice: float
    margin_volume: float
    margin_lesions: float | None = None
    bootstrap: Bootstrap = PLANNED_BOOTSTRAP
    min_patients: int = MIN_PATIENTS
    margin_boundary: float | None = None
    lesions: Sequence[str] = ("auto",)
    objects_iou: float | None = None

    @property
    def pair_score(self) -> str:
        """The name of what `pair_scores` returns."""
        return "F1" if self.objects_iou else "Dice"

    def pair_scores(self, votes: Votes) -> FloatArray:
        """Return how well every two masks of a case agree: (masks, masks)."""
        return votes.pair_f1 if self.objects_iou else votes.pair_dice

    def with_declared_lesions(self, names: Sequence[str] | None) -> Criteria:
        """Return criteria that follow a folder's setting `lesions`, in place of `auto`."""
        if names is None or tuple(self.lesions) != ("auto",):
            return self
        return replace(self, lesions=(*names, "none"))

    @property
    def margins(self) -> dict[EndpointName, float]:
        """The margin of each endpoint that applies, in the order of `QUESTIONS`."""
        if self.objects_iou:
            margin = self.margin_lesions or self.margin_dice
            return {"f1": margin, "count": margin}
        margins: dict[EndpointName, float] = {
            "others": self.margin_dice,
            "readers": self.margin_dice,
            "volume": self.margin_volume,
        }
        if self.margin_lesions is not None:
            margins["missed"] = margins["invented"] = self.margin_lesions
        if self.margin_boundary is not None:
            margins["hd95"] = margins["hausdorff"] = self.margin_boundary
        return margins


@dataclass(frozen=True)
class EndpointResult:
    """A model beside the readers by one endpoint, on the same cases."""

    endpoint: EndpointName
    model: float
    reader: float
    advantage: CohortEstimate
    """By how much the model is better than a reader."""
    margin: float
    p_non_inferior: float
    num_lesions: float | None
    """For shares of lesions, their denominator: the number that a reader marked, on average."""

    @property
    def answer(self) -> Verdict:
        """The verdict that follows from its confidence interval."""
        advantage = self.advantage
        if np.isnan(advantage.low):
            return "none"
        if advantage.low > -self.margin:
            return "not_inferior"
        return "inferior" if advantage.high < -self.margin else "inconclusive"

    @property
    def is_beyond_margin(self) -> bool:
        """Whether the estimate itself is worse than the margin allows."""
        return self.advantage.value < -self.margin

    def as_row(self) -> Row:
        """Return it as columns of a table."""
        return {
            "question": QUESTIONS[self.endpoint],
            "endpoint": self.endpoint,
            "model": self.model,
            "reader": self.reader,
            "difference": self.advantage.value,
            "low": self.advantage.low,
            "high": self.advantage.high,
            "margin": self.margin,
            "p_non_inferior": self.p_non_inferior,
            "answer": self.answer,
            "num_cases": self.advantage.num_samples,
            "num_patients": self.advantage.num_patients,
            "num_lesions": self.num_lesions,
        }


def read_cases(votes: pd.DataFrame, name_column: str = "sample_id") -> list[CaseVotes]:
    """Return the cases in a table with the columns of `Votes.as_row`."""
    return [
        CaseVotes(
            row[name_column],
            row["patient_id"],
            row["structure"],
            Votes.from_row(row),
            fold=row.get("fold", 0),
            seed=row.get("seed", 0),
        )
        for row in python_rows(votes)
    ]


def readers_only(cases: Iterable[CaseVotes]) -> list[CaseVotes]:
    """Return each case once, without models, if it has two readers and a non-empty mask."""
    distinct = {(case.name, case.structure): case for case in cases}.values()
    panels = [case.select(case.votes.readers) for case in distinct]
    return [case for case in panels if len(case.votes.readers) > 1 and case.votes.sizes.any()]


def is_testable(votes: Votes) -> bool:
    """Return whether a case has a model's mask and two readers', and any of them has a voxel."""
    return len(votes.readers) > 1 and len(votes.models) == 1 and bool(votes.sizes.any())


def case_terms(panels: Sequence[Votes]) -> FloatArray:
    """Return what cases add to the endpoints. Each `is_testable`, with the same number of readers.

    Two empty masks agree perfectly. So false positives in an empty case count against a model.

    Returns:
        (cases, endpoints, 3), in the order of `QUESTIONS`: the model's value, the readers' mean,
        and the denominator. That is 1, or the readers' mean number of lesions.
    """
    num_readers = len(panels[0].readers)
    num_pairs = num_readers * (num_readers - 1)
    # Each is (cases, masks, readers or masks), and the model's mask is the last.
    dice, size_error = np.stack([votes.against_others() for votes in panels], axis=1)
    pair_dice = np.array([votes.pair_dice for votes in panels])
    num_missed = np.array([votes.num_missed for votes in panels])
    hd95 = np.log([votes.hd95_mm for votes in panels])
    hausdorff = np.log([votes.hausdorff_mm for votes in panels])
    f1 = np.array([votes.pair_f1 for votes in panels])
    count_errors = np.array([votes.count_errors for votes in panels])

    readers_dice = (pair_dice[:, :-1, :-1].sum(axis=(1, 2)) - num_readers) / num_pairs
    # Between readers, each lesion that one misses is a false positive of the other.
    readers_missed = num_missed[:, :-1, :-1].sum(axis=(1, 2)) / num_pairs
    num_lesions = np.mean([votes.num_lesions[:-1] for votes in panels], axis=1)
    ones = np.ones(len(panels))
    terms = [
        (_mean_of_model(dice), _mean_of_left_out(dice), ones),
        (_mean_of_model(pair_dice[..., :-1]), readers_dice, ones),
        (_mean_of_model(size_error), _mean_of_left_out(size_error), ones),
        (_mean_of_model(num_missed[..., :-1]), readers_missed, num_lesions),
        (num_missed[:, :-1, -1].mean(axis=1), readers_missed, num_lesions),
        (_mean_of_model(hd95[..., :-1]), _mean_of_pairs(hd95), ones),
        (_mean_of_model(hausdorff[..., :-1]), _mean_of_pairs(hausdorff), ones),
        (_mean_of_model(f1[..., :-1]), _mean_of_pairs(f1), ones),
        (_mean_of_model(count_errors[..., :-1]), _mean_of_pairs(count_errors), ones),
    ]
    return np.moveaxis(np.array(terms), -1, 0)


def advantage_of(terms: FloatArray) -> FloatArray:
    """Return by how much the model is better, from `case_terms`: (..., endpoints)."""
    advantages: FloatArray = _SIGNS * (terms[..., 0] - terms[..., 1])
    return advantages


@dataclass(frozen=True)
class ScoredCases:
    """The `case_terms` of all testable cases: (cases, endpoints, 3), with names and patients."""

    names: pd.Index
    patients: pd.Index
    terms: FloatArray

    @staticmethod
    def of(cases: Iterable[CaseVotes]) -> ScoredCases:
        """Score those of the cases that are testable."""
        testable = [case for case in cases if is_testable(case.votes)]
        num_readers = np.array([len(case.votes.readers) for case in testable])
        terms = np.empty((len(testable), _NUM_TERMS))
        for number in np.unique(num_readers):
            rows = np.flatnonzero(num_readers == number)
            panels = [testable[row].votes for row in rows]
            terms[rows] = case_terms(panels).reshape(-1, _NUM_TERMS)
        keys = [pd.Index([getattr(case, key) for case in testable]) for key in ("name", "patient")]
        means = pd.DataFrame(terms).groupby(keys, sort=False).mean()
        names, patients = (means.index.get_level_values(level) for level in (0, 1))
        return ScoredCases(
            names, patients, means.to_numpy(copy=True).reshape(-1, len(QUESTIONS), 3)
        )

    def only(self, names: Iterable[str]) -> ScoredCases:
        """Return those with one of these names."""
        is_kept = self.names.isin(list(names))
        return ScoredCases(self.names[is_kept], self.patients[is_kept], self.terms[is_kept])

    def mean_advantages(self) -> FloatArray:
        """Return the advantage by each of the `ENDPOINTS`; nan without cases."""
        totals = self.terms.sum(axis=0)
        means = advantage_of(totals) / np.where(totals[:, 2] > 0, totals[:, 2], np.nan)
        return np.array(list(map(_as_reported, ENDPOINTS, means)))

    def estimate(self, criteria: Criteria) -> list[EndpointResult]:
        """Return each endpoint that applies. Without cases, all values are nan."""
        sums = self._patient_sums
        advantages = advantage_of(sums)
        values = self.mean_advantages()
        results = []
        for endpoint, margin in criteria.margins.items():
            index = ENDPOINTS.index(endpoint)
            total = float(sums[:, index, 2].sum()) or np.nan
            means = sums[:, index, :2].sum(axis=0) / total
            model, reader = np.exp(means) if QUESTIONS[endpoint] == "boundary" else means
            resampled: FloatArray = np.array([np.nan])
            if len(sums) >= MIN_PATIENTS and total > 0:
                counts = sums[:, index, 2]
                resampled = resampled_advantages(endpoint, advantages[:, index], counts, criteria)
            low, high = np.percentile(resampled, INTERVAL)
            # The fraction at or beyond the margin, with one more so that p is never 0.
            num_beyond = float(np.heaviside(-margin - resampled, 1).sum())
            results.append(
                EndpointResult(
                    endpoint=endpoint,
                    model=model,
                    reader=reader,
                    advantage=CohortEstimate(values[index], low, high, len(self.names), len(sums)),
                    margin=margin,
                    p_non_inferior=(1 + num_beyond) / (len(resampled) + 1),
                    num_lesions=total if QUESTIONS[endpoint] == "lesions" else None,
                )
            )
        return results

    def p_inferior(self, endpoint: EndpointName, margin: float, study: ScoredCases) -> float:
        """Return the p value of a one-sided t test that these cases are beyond the margin.

        They are a subgroup of the `study`, whose variance between patients lets even a single
        patient be tested. A subgroup that is large enough for an interval may use its own instead.
        """
        _, variance, _ = study._moments(endpoint)
        degrees_of_freedom = len(study._patient_sums) - 1
        mean, subgroup_variance, total = self._moments(endpoint)
        num_patients = len(self._patient_sums)
        if num_patients >= MIN_PATIENTS and subgroup_variance < variance:
            variance, degrees_of_freedom = subgroup_variance, num_patients - 1
        added = _ADDED_EVENTS if QUESTIONS[endpoint] == "lesions" else _ROUNDING
        standard_error = np.sqrt(num_patients * variance + added) / total
        limit = -np.log1p(margin) if QUESTIONS[endpoint] == "boundary" else -margin
        return float(scipy.special.stdtr(degrees_of_freedom, (mean - limit) / standard_error))

    @functools.cached_property
    def _patient_sums(self) -> FloatArray:
        """The sum of each patient's terms: (patients, endpoints, 3)."""
        return sum_by_patient(self.terms, self.patients)

    def _moments(self, endpoint: EndpointName) -> tuple[float, float, float]:
        """Return the mean of `advantage_of`, the patients' variance, and the denominator."""
        index = ENDPOINTS.index(endpoint)
        terms = self._patient_sums
        sums, counts = advantage_of(terms)[:, index], terms[:, index, 2]
        total = max(float(counts.sum()), _ROUNDING)
        mean = float(sums.sum()) / total
        return mean, float(((sums - mean * counts) ** 2).sum()) / max(len(sums) - 1, 1), total


def resampled_advantages(
    endpoint: EndpointName, sums: FloatArray, counts: FloatArray, criteria: Criteria
) -> FloatArray:
    """Return values whose percentiles are an endpoint's interval; see `Bootstrap.plausible_means`.

    Missed and false-positive lesions are often too few to resample. Their interval is at least as
    wide as Student's, with a standard error that treats each patient as a cluster.
    """
    plausible = criteria.bootstrap.plausible_means(sums, counts)
    if QUESTIONS[endpoint] != "lesions":
        return _as_reported(endpoint, plausible)
    num_patients = len(sums)
    total = np.maximum(counts.sum(axis=0), _ROUNDING)
    share = sums.sum(axis=0) / total
    squares = ((sums - share * counts) ** 2).sum(axis=0) * num_patients / (num_patients - 1)
    standard_error = np.sqrt(squares + _ADDED_EVENTS) / total
    t_values = student_quantiles(num_patients - 1, criteria.bootstrap.resamples)
    return at_least_as_wide(plausible, share + np.multiply.outer(t_values, standard_error))


def combine(answers: Iterable[Verdict]) -> Verdict:
    """Return the answer to several questions together: one inferior decides, and all must pass."""
    verdicts = set(answers)
    order: tuple[Verdict, ...] = ("inferior", "none", "inconclusive", "not_inferior")
    return next((verdict for verdict in order if verdict in verdicts), "none")


def _mean_of_model(values: Array) -> FloatArray:
    """Return each case's mean of the model's row, from (cases, masks, readers)."""
    means: FloatArray = values[:, -1].mean(axis=1)
    return means


def _mean_of_left_out(values: FloatArray) -> FloatArray:
    """Return each case's mean of the readers against their others, from (cases, masks, readers)."""
    means: FloatArray = values.diagonal(axis1=1, axis2=2).mean(axis=1)
    return means


def _mean_of_pairs(values: FloatArray) -> FloatArray:
    """Return each case's mean over all pairs of readers, from (cases, masks, masks)."""
    between_readers = values[:, :-1, :-1].reshape(len(values), -1)
    is_pair = ~np.eye(values.shape[1] - 1, dtype=bool)
    means: FloatArray = between_readers.compress(is_pair.ravel(), axis=1).mean(axis=1)
    return means


def _as_reported(endpoint: EndpointName, means: FloatArray) -> FloatArray:
    """Return means of `advantage_of` as advantages: logarithms of ratios become shares."""
    return -np.expm1(-means) if QUESTIONS[endpoint] == "boundary" else means
