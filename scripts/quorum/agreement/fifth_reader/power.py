"""Statistical power: the probability that a model as good as a reader passes.

It needs only the readers' masks, as in a pilot. Their variance stands in for that of such a model,
and studies of each size are simulated by resampling the pilot's patients.
"""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from quorum.agreement.fifth_reader.endpoints import (
    ENDPOINTS,
    CaseVotes,
    Criteria,
    readers_only,
    resampled_advantages,
)
from quorum.agreement.votes import Votes
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.tables import Row
from quorum.metrics.bootstrap import INTERVAL, MIN_PATIENTS, sum_by_patient

STUDY_SIZES = (10, 20, 50, 100, 200, 400, 800)
"""The numbers of patients that are simulated."""

_NUM_STUDIES = 400
_NUM_RESAMPLES = 200
_NUM_ASSIGNMENTS = 24
# ASSUME: within a case, the scores of two pairs that share a reader have this correlation (0.22 if
# readers' errors are normal; 0.26 for sizes in LIDC-IDRI).
_SHARED_READER = 0.25
# ASSUME: a third of the variance of a pair's Dice lies between cases, and cancels in a paired test.
# Two readers alone can't show that share (measured on LIDC-IDRI; for sizes it is about 0, and for
# distances about a half). The F1 is taken to vary like the Dice, and the count like the size.
_WITHIN_CASES = {
    "others": 2 / 3,
    "readers": 2 / 3,
    "volume": 1,
    "hd95": 0.6,
    "hausdorff": 0.4,
    "f1": 2 / 3,
    "count": 1,
}


def estimate_power(cases: Sequence[CaseVotes], criteria: Criteria) -> list[Row]:
    """Return `num_patients` and `chance` for each of `STUDY_SIZES`.

    Models in `cases` are ignored. The list is empty if fewer than `MIN_PATIENTS` have two readers.
    """
    pilot = readers_only(cases)
    patients = [case.patient for case in pilot]
    if len(set(patients)) < MIN_PATIENTS:
        return []

    generator = np.random.default_rng(criteria.bootstrap.seed)
    # In each assignment, a random reader of each case plays the model.
    terms = [
        generator.choice(_readers_as_models(case.votes, criteria), _NUM_ASSIGNMENTS)
        for case in pilot
    ]
    sums, counts = sum_by_patient(np.array(terms), patients).reshape(-1, len(ENDPOINTS), 2).T
    # Such a model has no advantage on average.
    sums -= counts * (sums.sum(axis=1) / np.maximum(counts.sum(axis=1), 1))[:, None]

    quick = replace(criteria, bootstrap=replace(criteria.bootstrap, resamples=_NUM_RESAMPLES))
    rows: list[Row] = []
    chance = 0.0
    for size in STUDY_SIZES:
        sampled = generator.integers(sums.shape[1], size=(size, _NUM_STUDIES))
        # If every study of one size passes, the costlier larger ones needn't be simulated.
        if size >= criteria.min_patients and chance < 1:
            # Unlike indexing, `take` keeps each endpoint's values together in memory.
            studies = sums.take(sampled, axis=1), counts.take(sampled, axis=1)
            chance = float(passing_studies(*studies, quick).mean())
        rows.append({"num_patients": size, "chance": chance})
    return rows


def passing_studies(sums: FloatArray, counts: FloatArray, criteria: Criteria) -> BoolArray:
    """Return which studies pass on all endpoints: (studies,).

    `sums` are advantages and `counts` their denominators, both (endpoints, patients, studies).
    """
    has_passed = np.ones(sums.shape[-1], bool)
    for endpoint, margin in criteria.margins.items():
        index = ENDPOINTS.index(endpoint)
        # Most small studies fail at once, and need no further endpoint.
        terms = sums[index][:, has_passed], counts[index][:, has_passed]
        resampled = resampled_advantages(endpoint, *terms, criteria)
        has_passed[has_passed] = np.percentile(resampled, INTERVAL[0], axis=0) > -margin
        if not has_passed.any():
            break
    return has_passed


def _readers_as_models(votes: Votes, criteria: Criteria) -> FloatArray:
    """Return the advantage and denominator of each reader as the model: (readers, endpoints, 2).

    A real model has all k readers beside it, and a reader only k - 1. So a reader's lead over the
    others is scaled to the variance that the model's advantage would have.
    """
    num_readers = len(votes.readers)
    dice, size_error = votes.against_others()
    is_pair = ~np.eye(num_readers, dtype=bool)
    distances = np.log(votes.hd95_mm), np.log(votes.hausdorff_mm)
    pair_dice, hd95, hausdorff, f1, count_error = (
        values.mean(axis=1, where=is_pair)
        for values in (votes.pair_dice, *distances, votes.pair_f1, votes.count_errors)
    )
    scores = np.column_stack(
        [dice.diagonal(), pair_dice, -size_error.diagonal(), -hd95, -hausdorff, f1, -count_error]
    )
    if num_readers == 2:
        # Both have the same scores, so their variance between cases has to serve.
        scores *= np.sqrt(_advantage_variance(2) * np.array(list(_WITHIN_CASES.values())))
    else:
        # Each pair's score counts for both of its readers, which shrinks the differences.
        scores = (scores - scores.mean(axis=0)) * num_readers / (num_readers - 2)
        scores *= math.sqrt(_advantage_variance(num_readers) / _advantage_variance(num_readers - 1))

    # Each reader's missed and false-positive lesions are independent of the others'.
    errors = np.column_stack([votes.num_missed.sum(axis=1), votes.num_missed.sum(axis=0)])
    errors = (errors - errors.mean(axis=0)) / (num_readers - 1)
    errors *= math.sqrt((num_readers + 1) / (num_readers - 1))
    is_of_lesions = ~np.isin(ENDPOINTS, list(_WITHIN_CASES))
    advantages = np.empty((num_readers, len(ENDPOINTS)))
    advantages[:, ~is_of_lesions] = scores
    advantages[:, is_of_lesions] = -errors
    counts = np.ones_like(advantages)
    counts[:, is_of_lesions] = votes.num_lesions.mean()
    return np.stack([advantages, counts], axis=-1)


def _advantage_variance(num_readers: int) -> float:
    """Return the variance of a model's mean score with readers, minus the mean of their pairs.

    It is in units of one pair's variance within a case.
    """
    of_pairs = (1 - 2 * _SHARED_READER) / (num_readers - 1)
    return (1 + 1 / num_readers) * (_SHARED_READER + of_pairs)
