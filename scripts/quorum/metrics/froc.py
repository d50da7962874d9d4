"""The FROC curve: the sensitivity against the false positives per scan, over all thresholds.

Source: Setio 2017, doi 10.1016/j.media.2017.06.015, and the evaluation script of LUNA16.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import pandas as pd

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.metrics.bootstrap import INTERVAL, MIN_PATIENTS, number_patients
from quorum.metrics.intervals import bounded_estimate

FALSE_POSITIVE_RATES = (0.125, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0)
"""False positives per scan at which the sensitivity is reported. Its mean over them is the CPM."""


@dataclass(frozen=True)
class Detections:
    """What a model found in some scans, and what there was to find."""

    detections: pd.DataFrame
    """One row per detected lesion and per false positive: scan (its index), probability, is_hit."""
    num_lesions: IntArray
    """The number of each scan's lesions, detected or not: (scans,)."""
    is_whole: BoolArray
    """Whether false positives are counted in each scan: (scans,)."""


def froc(
    matches: Detections,
    *,
    resamples: int,
    seed: int,
    patients: Sequence[str] | None = None,
    rates: Sequence[float] = FALSE_POSITIVE_RATES,
) -> pd.DataFrame:
    """Return the table `froc`: the sensitivity at each rate, with a 95 % bootstrap interval.

    Args:
        matches: The hits and false positives.
        resamples: Number of bootstrap resamples; 0 for no interval.
        seed: Seed of the bootstrap.
        patients: Each scan's patient. Without it, the interval is LUNA16's: the percentiles over
            resampled scans, which are too narrow for a few of them.
        rates: False positives per scan.
    """
    num_scans = len(matches.num_lesions)
    patient_ids = np.arange(num_scans) if patients is None else np.asarray(patients)
    _, patient_of_scan = number_patients(patient_ids)
    num_patients = int(patient_of_scan.max()) + 1

    sensitivity = sensitivities(matches, np.ones((1, num_scans), int), rates)[0]
    table = pd.DataFrame({"false_positives_per_scan": rates, "sensitivity": sensitivity})
    if not resamples or num_patients < MIN_PATIENTS:
        return table.assign(low=np.nan, high=np.nan)

    generator = np.random.default_rng(seed)
    patient_weights = generator.multinomial(
        num_patients, np.full(num_patients, 1 / num_patients), resamples
    )
    # A scan counts as often as its patient. The weights are (resamples, patients).
    resampled = np.sort(sensitivities(matches, patient_weights[:, patient_of_scan], rates), axis=0)
    if patients is not None:
        groups = [patient_ids.repeat(matches.num_lesions)]
        by_rate = np.vstack([sensitivity, resampled]).T
        estimates = pd.DataFrame([bounded_estimate(values, groups) for values in by_rate])
        return table.join(estimates[["low", "high"]])
    # Each rate's sensitivities are sorted, so a percentile is a row; none is interpolated.
    low, high = (resampled[int(percentile / 100 * resamples)] for percentile in INTERVAL)
    return table.assign(low=low, high=high)


def sensitivities(
    matches: Detections, scan_weights: IntArray, rates: Sequence[float] = FALSE_POSITIVE_RATES
) -> FloatArray:
    """Return the sensitivity at each rate of false positives: (resamples, rates).

    The curve is interpolated linearly; at a vertical step, the upper value counts. A resample
    without a lesion, or without a whole scan, has nan.

    Args:
        matches: The hits and false positives.
        scan_weights: How often each scan counts in each resample: (resamples, scans).
        rates: False positives per scan.
    """
    detections = matches.detections.sort_values("probability", ascending=False)
    probabilities = detections["probability"].to_numpy(float)
    is_hit = detections["is_hit"].to_numpy(bool)
    scans = detections["scan"].to_numpy(int)
    # Equally probable detections make a single point of the curve, at the last of them. The very
    # last detection, if there is any, always makes a point.
    is_last_of_tie = np.append(probabilities[1:] != probabilities[:-1], len(detections) > 0)
    points = np.flatnonzero(is_last_of_tie)

    curves = np.full((len(scan_weights), len(rates)), np.nan)
    for resample, weights in enumerate(scan_weights):
        num_lesions = int(weights @ matches.num_lesions)
        num_scans = int(weights @ matches.is_whole)
        if not num_lesions or not num_scans:
            continue
        sensitivity = np.cumsum(weights[scans] * is_hit)[points] / num_lesions
        rate = np.cumsum(weights[scans] * ~is_hit)[points] / num_scans
        curves[resample] = np.interp(rates, np.append(0.0, rate), np.append(0.0, sensitivity))
    return curves
