"""Measure the intervals of counts: their ICC, a bias, a difference between groups, and the test.

    PYTHONPATH=tests/helpers python tests/bench/bench_measurements.py

It prints the coverage in percent, by the number of patients, and the fifth-reader test's false
passes for objects. An image has a skewed number of objects, and each source finds a share of them.
"""

import itertools

import numpy as np
import pandas as pd
import tyro
from simulated_counts import SimulatedReaders

from quorum.agreement.measurements.reliability import estimate_bias, model_icc, readers_icc
from quorum.metrics.groups import difference_of_means

SIZES = (10, 20, 50)
NUM_READERS = 5
POPULATION = 20_000
MEAN_COUNT = 60
SHARE_SD = 0.25  # between readers, of the logarithm of the share that they find
MODEL_SHARE = 0.8


def main(num_studies: int = 400) -> None:
    """Print one table for the measurements, one for groups, and one for the test."""
    generator = np.random.default_rng(0)
    rows = {size: measurement_coverage(generator, size, num_studies) for size in SIZES}
    print((100 * pd.DataFrame(rows)).round(1))
    rows = {size: group_coverage(generator, size, num_studies) for size in (3, 4, 10, 20)}
    print((100 * pd.DataFrame(rows)).round(1))

    tests = []
    for kind in ((3, 0, 0), (30, 0.05, 0), (30, 0, 0.05)):
        readers = SimulatedReaders(*kind, num_cases=3000)
        for endpoint, size in itertools.product(("f1", "count"), (20, 50, 150)):
            coverage, passes = readers.check_intervals(endpoint, size, 2 * num_studies)
            tests.append((endpoint, size, 100 * coverage, 100 * passes))
    table = pd.DataFrame(tests, columns=["endpoint", "patients", "coverage", "false passes"])
    print(table.groupby(["endpoint", "patients"]).agg({"coverage": "min", "false passes": "max"}))


def draw_counts(generator, shares, num_patients, images_per_patient=2):
    """Return (images, sources), indexed as `Quantity.values`. A patient's images are alike."""
    patients = np.repeat(np.arange(num_patients), images_per_patient)
    truth = generator.gamma(4, MEAN_COUNT / 4, num_patients)[patients]
    habits = generator.lognormal(0, 0.1, (num_patients, len(shares)))[patients]
    counts = generator.poisson(truth[:, None] * habits * shares)
    index = pd.MultiIndex.from_arrays(
        [range(len(patients)), patients], names=["image", "patient_id"]
    )
    return pd.DataFrame(counts, index, dtype=float)


def beside_readers(counts):
    """Return the last source's counts, and the mean of the others'."""
    return pd.DataFrame(
        {"value": counts.iloc[:, -1], "reference": counts.iloc[:, :-1].mean(axis=1)}
    )


def icc(counts):
    """Return ICC(2,1) of a population, from its components of variance."""
    values = counts.to_numpy()
    between_sources = values.mean(0).var(ddof=1)
    covariances = np.cov(values.T)
    shared = covariances[~np.eye(len(covariances), dtype=bool)].mean()
    return shared / (covariances.diagonal().mean() + between_sources)


def measurement_coverage(generator, num_patients, num_studies):
    """Return each interval's coverage. The readers' ICC is that of all possible readers."""
    everyone = draw_counts(generator, generator.lognormal(0, SHARE_SD, 1000), 2000, 1)
    fixed = np.array([0.7, 0.9, 1, 1.1, 1.3, MODEL_SHARE])
    population = beside_readers(draw_counts(generator, fixed, POPULATION))
    truths = icc(everyone), icc(population), (population["value"] - population["reference"]).mean()
    hits = []
    for _ in range(num_studies):
        panel = draw_counts(generator, generator.lognormal(0, SHARE_SD, NUM_READERS), num_patients)
        pairs = beside_readers(draw_counts(generator, fixed, num_patients))
        estimates = readers_icc(panel)[1], model_icc(pairs), estimate_bias(pairs)
        hits.append([e.low <= t <= e.high for e, t in zip(estimates, truths, strict=True)])
    return pd.Series(np.mean(hits, axis=0), ["readers' ICC", "model's ICC", "bias"])


def group_coverage(generator, num_patients, num_studies):
    """Return the coverage for a group with twice the control's count, by its share of patients."""
    hits = {}
    for design, first in {
        "other": num_patients,
        "partly the same": num_patients // 2,
        "same": 0,
    }.items():
        covered = []
        for _ in range(2 * num_studies):
            truth = generator.gamma(4, MEAN_COUNT / 4, 2 * num_patients)
            control = pd.Series(generator.poisson(truth))[:num_patients]
            group = pd.Series(generator.poisson(2 * truth))[first : first + num_patients]
            difference = difference_of_means(group, control)
            covered.append(not (difference.low > MEAN_COUNT or difference.high < MEAN_COUNT))
        hits[f"groups of {design} patients"] = np.mean(covered)
    return pd.Series(hits)


if __name__ == "__main__":
    tyro.cli(main)
