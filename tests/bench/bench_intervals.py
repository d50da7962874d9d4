"""Measure how often the 95 % intervals of a classifier contain the truth.

    python tests/bench/bench_intervals.py --trials 400

Scores are normal in each class. A patient's images share most of their noise. The truth is each
measure's value on 300,000 patients. A dash means that no interval is printed.
"""

import argparse
from dataclasses import dataclass

import numpy as np
import pandas as pd
from scipy.special import expit, ndtri

from quorum.inference.diagnostic_measures import _class_rows, _overall_rows, score_table
from quorum.metrics.bootstrap import Bootstrap

POPULATION = 300_000
WITHIN_PATIENT_CORRELATION = 0.7
BOOTSTRAP = Bootstrap(resamples=300)


@dataclass(frozen=True)
class Scenario:
    """The patients of each class, positives last, and the AUROC between neighbouring classes."""

    patients: tuple[int, ...]
    auroc: float
    mean_images: int = 1
    folds: int = 1


SCENARIOS = [
    Scenario((60, 1), 0.8),
    Scenario((60, 2), 0.8),
    Scenario((60, 3), 0.85),
    Scenario((60, 5), 0.9),
    Scenario((5, 5), 0.7),
    Scenario((40, 10), 0.9),
    Scenario((25, 25), 0.95),
    Scenario((50, 50), 0.85),
    Scenario((19, 13), 0.78, folds=5),
    Scenario((30, 5), 0.8, mean_images=4),
    Scenario((12, 12), 0.95, mean_images=4),
    Scenario((60, 40), 0.85, mean_images=4),
    Scenario((20, 10, 5), 0.9),
    Scenario((12, 12, 12), 0.97, mean_images=4),
]


def simulate(scenario, generator, factor=1):
    """Return the scores of a classifier and, for two classes, those of a weaker baseline."""
    grades = np.arange(len(scenario.patients))
    grade_of = grades.repeat(np.multiply(scenario.patients, factor))
    num_images = generator.geometric(1 / scenario.mean_images, len(grade_of))
    patients = np.arange(len(grade_of)).repeat(num_images)
    noise = generator.normal(0, WITHIN_PATIENT_CORRELATION**0.5, len(grade_of))[patients]
    noise += generator.normal(0, (1 - WITHIN_PATIENT_CORRELATION) ** 0.5, len(patients))
    centres = grades * 2**0.5 * ndtri(scenario.auroc)
    values = centres[grade_of[patients]] + noise
    likelihoods = np.exp(-((values[:, None] - centres) ** 2) / 2)
    probabilities = likelihoods / likelihoods.sum(1, keepdims=True)
    target = (grade_of[patients, None] == grades).astype(float)
    is_predicted = probabilities.argmax(1)[:, None] == grades
    samples = np.arange(len(patients))
    scores = score_table(samples, grades.astype(str), target, probabilities, is_predicted)
    scores["patient_id"] = patients[scores.index]
    scores = scores.assign(fold=scores["patient_id"] % scenario.folds, seed=0)
    if len(grades) > 2:
        return scores
    baseline = expit(values - centres.mean() + generator.normal(size=len(values)))
    positives = scores[scores["class"] == "1"]
    return positives.assign(diameter_probability=baseline, diameter_called=baseline > 0.5)


def measure(scores, bootstrap):
    if "diameter_called" in scores:
        rows = _class_rows(scores, bootstrap)
    else:
        rows = _overall_rows(scores, bootstrap, is_exclusive=True)
    return [row for row in rows if row["subject"] != "diameter"]


def coverage(scenario, num_trials):
    """Return the percentage of each measure's printed intervals that contain the truth."""
    generator = np.random.default_rng(0)
    keys = ["subject", "measure"]
    population = simulate(scenario, generator, POPULATION // sum(scenario.patients))
    truth = pd.DataFrame(measure(population, Bootstrap(resamples=0))).set_index(keys)["value"]
    trials = (measure(simulate(scenario, generator), BOOTSTRAP) for _ in range(num_trials))
    rows = pd.DataFrame([row for trial in trials for row in trial]).dropna(subset="low")
    rows = rows.join(truth.rename("truth"), on=keys).set_index(keys)
    return 100 * rows["truth"].between(rows["low"], rows["high"]).groupby(keys).mean()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trials", type=int, default=400)
    num_trials = parser.parse_args().trials
    columns = {}
    for number, scenario in enumerate(SCENARIOS):
        print(number, scenario, flush=True)
        columns[number] = coverage(scenario, num_trials)
    print(pd.DataFrame(columns).to_string(na_rep="-", float_format="{:.1f}".format))


if __name__ == "__main__":
    main()
