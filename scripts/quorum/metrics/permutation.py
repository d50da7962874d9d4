"""The paired permutation test, with the patient as its unit."""

import itertools
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.metrics.bootstrap import (
    number_patients,
)

# A block of flips takes 20 MB.
_SIGNS_PER_BLOCK = 5_000_000
# Sums that differ by less than this, relatively, are equal: the signs are float32.
_TIE_TOLERANCE = 1e-6


class SignFlipResult(NamedTuple):
    """The two-sided p value of each column, and the number of flips behind them."""

    p_values: FloatArray
    num_flips: int


def sign_flip_test(
    differences: ArrayLike, patients: ArrayLike, *, max_flips: int, seed: int
) -> SignFlipResult:
    """Test whether the mean of each column of paired differences is 0.

    Under the null hypothesis, a patient's differences are as likely as their negatives. All samples
    of a patient change sign together.

    Source: Good 2005, Permutation, Parametric and Bootstrap Tests; as scipy.stats.permutation_test
    with permutation_type `samples` on patients' sums.

    Args:
        differences: (samples, columns); nan is missing.
        patients: Each sample's patient.
        max_flips: If there are no more possible flips than this, the test is exact. Otherwise this
            many are sampled.
        seed: Seed of that sampling.
    """
    patient_ids, patient_numbers = number_patients(patients)
    values = np.nan_to_num(np.asarray(differences, float))
    patient_sums = np.zeros((len(patient_ids), values.shape[1]))
    np.add.at(patient_sums, patient_numbers, values)
    observed = np.abs(patient_sums.sum(0))
    # p is the share of flips whose sum is extreme: as far from 0 as the observed one, or further.
    min_extreme_sums = observed - _TIE_TOLERANCE * np.maximum(1, observed)

    def count_extreme(signs: FloatArray) -> FloatArray:
        """Count, per column, the rows of signs (flips, patients) whose sum is extreme too."""
        counts: FloatArray = (np.abs(signs @ patient_sums) >= min_extreme_sums).sum(0, dtype=float)
        return counts

    if 2 ** len(patient_ids) <= max_flips:
        all_signs = np.array(list(itertools.product((1, -1), repeat=len(patient_ids))), np.float32)
        return SignFlipResult(count_extreme(all_signs) / len(all_signs), len(all_signs))
    counts = [count_extreme(signs) for signs in _random_signs(len(patient_ids), max_flips, seed)]
    # The observed signs count as one more flip, so that p is never 0.
    return SignFlipResult((np.sum(counts, axis=0) + 1) / (max_flips + 1), max_flips)


def _random_signs(num_patients: int, num_flips: int, seed: int) -> Iterator[FloatArray]:
    """Yield random signs, -1 or 1, in blocks (flips, patients) that add up to `num_flips`."""
    generator = np.random.default_rng(seed)
    flips_per_block = max(_SIGNS_PER_BLOCK // num_patients, 1)
    for first in range(0, num_flips, flips_per_block):
        shape = (min(flips_per_block, num_flips - first), num_patients)
        yield generator.integers(0, 2, shape, dtype=np.int8).astype(np.float32) * 2 - 1
