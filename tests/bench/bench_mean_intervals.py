"""Measure the false claims and the power of each test of means, beside a t test's.

    PYTHONPATH=tests/helpers python tests/bench/bench_mean_intervals.py

It prints the table of docs/explanations/evaluation.md, and the largest loss of power at any effect.
"""

from collections.abc import Iterator
from dataclasses import replace

import numpy as np
import pandas as pd
import tyro
from rare_failures import BOOTSTRAP, Cohort, coverage, intervals, t_intervals
from scipy import stats

from quorum.agreement.fifth_reader.endpoints import PLANNED_BOOTSTRAP
from quorum.metrics.failures import Failures
from quorum.metrics.permutation import sign_flip_test
from quorum.metrics.training_variance import TrainingVariance, Variance, difference_of_methods

SIZES = (10, 20, 50, 100, 200)
# The parameters of beta distributions: a Dice of 0.90 ± 0.03, 0.85 ± 0.11 and 0.60 ± 0.20.
BETAS = ((90, 10), (8.5, 1.5), (3, 2))
PATIENT_SD = 0.05
TRAINING_SD = 0.005
EFFECT = 0.03
"""The true gain, and the fifth-reader test's margin."""
FAILURE_RATE = 0.05
FAILURE_LOSS = 0.9
SKEWED_LOSSES = {"skewed": stats.expon(), "very skewed": stats.lognorm(1)}
NUM_FOLDS = 5
NUM_SEEDS = 3
PLANNED = replace(PLANNED_BOOTSTRAP, resamples=BOOTSTRAP.resamples)


def main(num_studies: int = 4000) -> None:
    """Print a row per test and error, with a column per number of patients."""
    generator = np.random.default_rng(0)
    columns, losses = {}, {}
    for size in SIZES:
        noise = generator.normal(0, PATIENT_SD, (size, num_studies))
        cells = [
            *means(size, num_studies),
            *two_models(noise),
            *two_methods(noise, generator),
            *fifth_reader(noise),
            *rare_failures(noise, generator),
        ]
        columns[size] = {(test, share): cell for test, share, cell in cells}
        losses[size] = {
            "two models": largest_loss(intervals(noise), noise),
            "fifth reader": largest_loss(intervals(noise, bootstrap=PLANNED), noise),
        }
    for (test, share), row in pd.DataFrame(columns).iterrows():
        print(f"| {test} | {share} | {' | '.join(row)} |")
    print(
        "\nThe largest loss of power against the t test, in points", pd.DataFrame(losses), sep="\n"
    )


def means(size: int, num_studies: int) -> Iterator[tuple[str, str, str]]:
    for mean_cases, label in {1: "one case each", 3: "three cases on average"}.items():
        cohorts = [Cohort(size, 0, beta, mean_cases) for beta in BETAS]
        shares = [coverage(intervals(*each.draw(num_studies)), each.truth) for each in cohorts]
        yield (
            "A mean Dice",
            f"coverage, {label}",
            f"{100 * min(shares):.0f}–{100 * max(shares):.0f}",
        )


def two_models(noise: np.ndarray) -> Iterator[tuple[str, str, str]]:
    students = t_intervals(noise)
    yield from _both_errors("Two models, or a bias", intervals(noise), students)
    for share, gain in {"false claims": 0, "power": EFFECT}.items():
        # In parts, to bound the memory.
        p_values = [
            sign_flip_test(part + gain, range(len(noise)), max_flips=1024, seed=0).p_values
            for part in np.array_split(noise, 8, axis=1)
        ]
        is_different = np.concatenate(p_values) < 0.05
        yield (
            "Two models, by permutation",
            share,
            _cell(is_different, _excludes_zero(students + gain)),
        )


def two_methods(
    noise: np.ndarray, generator: np.random.Generator
) -> Iterator[tuple[str, str, str]]:
    size, num_studies = noise.shape
    luck = generator.normal(0, TRAINING_SD, (2, NUM_FOLDS, num_studies))
    differences = noise + np.repeat(luck[0] - luck[1], size // NUM_FOLDS, axis=0)
    by_fold = differences.reshape(NUM_FOLDS, -1, num_studies).mean(axis=1)
    # With folds of one size, the jackknife gives the variance of their mean, as for seeds.
    trainings = [TrainingVariance([], Variance.between_seeds(folds)) for folds in by_fold.T]
    limits = _method_limits(differences, trainings)
    yield from _both_errors("Two methods, five folds", limits, t_intervals(by_fold))

    luck = luck[:, :NUM_SEEDS]
    differences = noise + (luck[0] - luck[1]).mean(axis=0)
    trainings = [
        TrainingVariance([Variance.between_seeds(seeds) for seeds in study], None)
        for study in np.moveaxis(luck, -1, 0)
    ]
    limits = _method_limits(differences, trainings)
    yield from _both_errors("Two methods, three seeds", limits, t_intervals(differences))


def fifth_reader(noise: np.ndarray) -> Iterator[tuple[str, str, str]]:
    both = np.array([intervals(noise, bootstrap=PLANNED), t_intervals(noise)])
    low, high = both.swapaxes(0, 1)
    yield "Fifth reader", "false passes at the margin", _cell(*(low > 0))
    yield from skewed_fifth_reader(*noise.shape)
    yield "Fifth reader", "a reader's equal passes", _cell(*(low > -EFFECT))
    yield "Fifth reader", "0.10 below is inferior", _cell(*(high - 0.1 < -EFFECT))


def skewed_fifth_reader(size: int, num_studies: int) -> Iterator[tuple[str, str, str]]:
    """The model's true disadvantage is the margin, and much of it comes from a few patients."""
    for label, losses in SKEWED_LOSSES.items():
        noise = losses.mean() - losses.rvs((size, num_studies), random_state=0)
        passes = (low > 0 for low, _ in (intervals(noise, bootstrap=PLANNED), t_intervals(noise)))
        yield "Fifth reader", f"the same, for {label} scores", _cell(*passes)


def rare_failures(
    noise: np.ndarray, generator: np.random.Generator
) -> Iterator[tuple[str, str, str]]:
    """The model is so far ahead in the other patients that its true advantage is 0."""
    has_failed = generator.random(noise.shape) < FAILURE_RATE
    differences = noise + FAILURE_LOSS * (FAILURE_RATE - has_failed)
    is_ahead = [limits[0] > 0 for limits in (intervals(differences), t_intervals(differences))]
    yield "Failures in 5 %", "false claims of a gain", _cell(*is_ahead)
    limits = np.array([Failures(count, len(noise)).upper_limit for count in range(len(noise) + 1)])
    is_too_low = limits[has_failed.sum(axis=0)] < FAILURE_RATE
    yield "Failures in 5 %", "their limit is too low", f"{100 * is_too_low.mean():.1f}"


def largest_loss(limits: np.ndarray, noise: np.ndarray) -> float:
    gains = np.linspace(0, 0.1, 201)[:, None]
    ours, students = ((low + gains > 0).mean(axis=1) for low, _ in (limits, t_intervals(noise)))
    return round(100 * (students - ours).max(), 1)


def _method_limits(differences: np.ndarray, trainings: list[TrainingVariance]) -> np.ndarray:
    size = len(differences)
    moments = zip(differences.mean(axis=0), differences.var(axis=0, ddof=1), trainings, strict=True)
    tests = [
        difference_of_methods(mean, Variance(variance / size, size - 1), training)
        for mean, variance, training in moments
    ]
    return np.array([(test.low, test.high) for test in tests]).T


def _both_errors(test: str, *limits: np.ndarray) -> Iterator[tuple[str, str, str]]:
    for share, gain in {"false claims": 0, "power": EFFECT}.items():
        yield test, share, _cell(*(_excludes_zero(each + gain) for each in limits))


def _excludes_zero(limits: np.ndarray) -> np.ndarray:
    return (limits[0] > 0) | (limits[1] < 0)


def _cell(ours: np.ndarray, students: np.ndarray) -> str:
    digits = 1 if students.mean() < 0.1 else 0
    return f"{100 * ours.mean():.{digits}f} ({100 * students.mean():.{digits}f})"


if __name__ == "__main__":
    tyro.cli(main)
