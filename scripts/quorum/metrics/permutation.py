"""The paired permutation test, with the patient as its unit."""

from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.metrics.bootstrap import (
    number_patients,
)

_SIGNS_PER_BATCH = 500_000
# Sums that differ only by their rounding errors are ties.
_DECIMALS = 9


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

    Source: Good 2005, Permutation, Parametric and Bootstrap Tests.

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
    if len(patient_ids) < 2:
        # SciPy needs two. A single patient's sum is as far from 0 with either sign.
        return SignFlipResult(np.ones(values.shape[1]), 2 ** len(patient_ids))
    # Importing this takes longer than comparing a small study's models.
    from scipy import stats

    # SciPy flips only the signs, so that one product gives the sums of all columns.
    result = stats.permutation_test(
        (np.ones(len(patient_ids)),),
        lambda signs, axis: np.abs(signs @ patient_sums).round(_DECIMALS),
        permutation_type="samples",
        vectorized=True,
        n_resamples=max_flips,
        batch=max(_SIGNS_PER_BATCH // len(patient_ids), 1),
        alternative="greater",
        rng=seed,
    )
    return SignFlipResult(result.pvalue, len(result.null_distribution))
