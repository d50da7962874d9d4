"""Measure the intervals of mean Dice scores, if a model rarely misses a lesion altogether.

    PYTHONPATH=tests/helpers python tests/bench/bench_mean_intervals.py

It prints, in percent, the coverage of a mean and of a paired difference, the false passes of the
fifth-reader test, and how much wider an interval is than without the unseen patient.
"""

import itertools

import numpy as np
import pandas as pd
import tyro
from rare_failures import Cohort, false_passes

from quorum.metrics.training_variance import TrainingVariance, Variance
from quorum.metrics.unseen_patient import DIFFERENCE, SCORE, UNBOUNDED
from quorum.results.evaluation.paired_tests import _method_difference

SIZES = (10, 20, 50, 100, 150)
FAILURE_RATES = (0, 0.01, 0.025, 0.05, 0.1, 0.3)
# The parameters of beta distributions.
DICE = {"0.90 ± 0.03": (90, 10), "0.85 ± 0.11": (8.5, 1.5), "0.60 ± 0.20": (3, 2)}


def main(num_studies: int = 2000) -> None:
    """Print a table per question, with a column per number of patients."""
    rows = []
    for size, rate, dice, cases in itertools.product(SIZES, FAILURE_RATES, DICE, (1, 3)):
        cohort = Cohort(size, rate, DICE[dice], cases)
        sums, counts = cohort.draw(num_studies)
        low, high = cohort.intervals(sums, counts, SCORE)
        plain_low, plain_high = cohort.intervals(sums, counts, UNBOUNDED)
        row = {"patients": size, "failures": rate, "dice": dice, "cases": cases}
        row["mean, without the unseen patient"] = covered(plain_low, plain_high, cohort.truth)
        row["mean"] = covered(low, high, cohort.truth)
        row["widening"] = np.mean(high - low) / np.mean(plain_high - plain_low) - 1
        rival = cohort.rival_sums(counts)
        row["difference"] = covered(*cohort.intervals(sums - rival, counts, DIFFERENCE), 0)
        rows.append(row)
    table = pd.DataFrame(rows).set_index(["failures", "dice", "cases", "patients"])
    for name, values in table.items():
        summary = values.groupby(["failures", "patients"]).agg(
            "max" if name == "widening" else "min"
        )
        print(f"\n{name}, in the worst of the distributions and numbers of cases")
        print((100 * summary.unstack()).round(1).to_string())

    print("\nFalse passes of a model whose failures cost the whole margin")
    for endpoint in ("readers", "volume", "missed"):
        shares = [100 * false_passes(endpoint, size, num_studies) for size in (*SIZES, 200)]
        print(endpoint, dict(zip((*SIZES, 200), np.round(shares, 1).tolist(), strict=True)))

    print("\nFalse differences between methods, if one is ahead but for its 5 % of failures")
    for size in SIZES:
        print(size, f"{100 * false_differences(Cohort(size, 0.05), num_studies // 5):.1f}")

    print("\nHD95, log-normal around 3 mm, and 100 mm for a failure")
    generator = np.random.default_rng(0)
    for rate in (0, 0.05):
        shares = []
        for size in SIZES:
            shape = (size, num_studies)
            hd95_mm = np.where(
                generator.random(shape) < rate, 100, 3 * generator.lognormal(0, 0.6, shape)
            )
            truth = 100 * rate + (1 - rate) * 3 * np.exp(0.6**2 / 2)
            shares.append(
                100 * covered(*Cohort.intervals(hd95_mm, np.ones(shape), UNBOUNDED), truth)
            )
        print(f"{rate:.0%} failures", dict(zip(SIZES, np.round(shares, 1).tolist(), strict=True)))


def false_differences(cohort: Cohort, num_studies: int) -> float:
    """Return how often a cross-validation in five folds finds a difference between equal means."""
    sums, counts = cohort.draw(num_studies)
    patients = pd.Series(range(cohort.num_patients))
    p_values = []
    for column in (sums - cohort.rival_sums(counts)).T:
        differences = pd.Series(column)
        by_fold = differences.groupby(patients % 5)
        training = TrainingVariance([], Variance.between_folds(by_fold.mean(), by_fold.size()))
        p_values.append(_method_difference(differences, patients, training, DIFFERENCE).p_value)
    return np.mean(np.less(p_values, 0.05))


def covered(low: np.ndarray, high: np.ndarray, truth: float) -> float:
    return np.mean((low <= truth) & (truth <= high))


if __name__ == "__main__":
    tyro.cli(main)
