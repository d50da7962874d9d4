"""Assign patients to a test set and folds, so that all parts have a similar mix of samples.

Source: Sechidis et al. 2011, doi 10.1007/978-3-642-23808-6_10 (iterative stratification).
"""

import re
from collections.abc import Mapping, Sequence

import numpy as np
import pandas as pd

from quorum.config.cohort import SplitConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.data.splits.criteria import shuffle_patients
from quorum.data.splits.split import TEST_PART, TRAINING_PART, fold_name

_FOLD = re.compile(r"fold\d+")
_MAX_PATIENTS_IN_MESSAGE = 40


def count_strata(samples: pd.DataFrame) -> pd.DataFrame:
    """Return the counts to balance, one row per patient: `patients` (1), `samples`, each stratum.

    Args:
        samples: Table `listed_samples`. A sample's strata are separated by `|`; without any, its
            class is its stratum.
    """
    strata = samples["strata"].fillna(samples["class"]).fillna("")
    indicators = strata.str.get_dummies("|").drop(columns="", errors="ignore")
    indicators.insert(0, "samples", 1)
    counts = indicators.groupby(samples["patient_id"].to_numpy(dtype=object)).sum()
    counts.insert(0, "patients", 1)
    return counts.loc[:, counts.sum() > 0]


def part_shares(test_fraction: float, num_folds: int) -> dict[str, float]:
    """Return each part's share of the samples. There is no test set if its fraction is 0."""
    shares = {TEST_PART: test_fraction} if test_fraction > 0 else {}
    return shares | {fold_name(k): (1 - test_fraction) / num_folds for k in range(num_folds)}


def assign_parts(
    counts: pd.DataFrame,
    shares: Mapping[str, float],
    seed: int,
    kept: Mapping[str, str] | None = None,
) -> dict[str, str]:
    """Return each patient's part.

    Patients with the most samples come first. Each goes to the part where it most reduces the sum
    of (count - expected)^2 / expected. No part stays empty.

    Args:
        counts: The result of `count_strata`.
        shares: The result of `part_shares`.
        seed: Orders patients with equal numbers of samples.
        kept: The parts of those patients who have one already. The others are added to them.

    Raises:
        InputError: If there are fewer patients than parts.
    """
    part_names = list(shares)
    if len(counts) < len(part_names):
        raise InputError(
            f"{len(counts)} patients are too few to be split into {len(part_names)} parts "
            f"({', '.join(part_names)})",
            f"at least {len(part_names)} patients, so that no fold or test set is empty",
            "add patients, lower split_patients.num_folds, or train on all patients without a "
            "score by adding --config 'run_folds=[]'",
        )
    # Both are (parts, columns of `counts`).
    expected = np.outer(list(shares.values()), counts.sum().to_numpy(float))
    assigned = np.zeros_like(expected)
    is_empty = np.ones(len(part_names), bool)
    counts_of = dict(zip(counts.index, counts.to_numpy(float), strict=True))
    part_of = dict(kept or {})
    for patient_id, part in part_of.items():
        assigned[part_names.index(part)] += counts_of[patient_id]
        is_empty[part_names.index(part)] = False

    patients = shuffle_patients(counts_of.keys() - part_of.keys(), seed)
    num_samples_of = counts["samples"].to_dict()
    patients.sort(key=lambda patient_id: -num_samples_of[patient_id])
    for patient_id in patients:
        added = counts_of[patient_id]
        surplus = assigned - expected
        # (surplus + added)^2 - surplus^2, relative to the expected count
        cost = (added * (2 * surplus + added) / expected).sum(axis=1)
        num_patients_left = len(counts) - len(part_of)
        # The last patients must go to the parts that are still empty.
        if num_patients_left <= is_empty.sum():
            cost[~is_empty] = np.inf
        best = int(np.argmin(cost))
        assigned[best] += added
        is_empty[best] = False
        part_of[patient_id] = part_names[best]
    return part_of


def extend_split(
    counts: pd.DataFrame,
    earlier_part_of: Mapping[str, str],
    config: SplitConfig,
    *,
    needs_folds: bool,
) -> dict[str, str]:
    """Return each patient's part. Earlier parts are kept, and only new patients join the test set.

    If a fold would stay empty, all folds are reassigned.

    Args:
        counts: The result of `count_strata`.
        earlier_part_of: The parts of the patients who aren't new. Those in `train` get a fold.
        config: Sizes of the parts.
        needs_folds: If not, patients who are too few for the folds get the part `train`.

    Raises:
        InputError: If the folds are needed, and there are fewer patients than folds.
    """
    test_fraction = config.test_fraction
    if test_fraction and len(counts) <= config.num_folds:
        LOG.info("no test set: only %d patients for %d folds", len(counts), config.num_folds)
        test_fraction = 0.0
    if test_fraction and not earlier_part_of:
        return assign_parts(counts, part_shares(test_fraction, config.num_folds), config.seed)

    side_of = {
        patient_id: part if part == TEST_PART else TRAINING_PART
        for patient_id, part in earlier_part_of.items()
    }
    if test_fraction:
        sides = {TEST_PART: test_fraction, TRAINING_PART: 1 - test_fraction}
        side_of = assign_parts(counts, sides, config.seed, side_of)
    test_set = {patient_id: side for patient_id, side in side_of.items() if side == TEST_PART}

    others = counts.drop(index=list(test_set))
    if len(others) < config.num_folds and not needs_folds:
        return test_set | dict.fromkeys(others.index, TRAINING_PART)
    folds = part_shares(0.0, config.num_folds)
    kept = {patient_id: part for patient_id, part in earlier_part_of.items() if part in folds}
    num_empty_folds = len(folds) - len(set(kept.values()))
    if num_empty_folds > len(others) - len(kept):
        kept = {}
    return test_set | assign_parts(others, folds, config.seed, kept)


def published_parts(samples: pd.DataFrame, num_folds: int) -> dict[str, str]:
    """Return the part of each patient who is in a published test set or fold.

    Next to published folds, the part `train` is kept too. Without any, its patients are left to be
    divided into folds.

    Raises:
        InputError: If a patient is in several parts, or the folds aren't the study's.
    """
    published = samples.dropna(subset="published_part")
    parts_by_patient = published.groupby("patient_id")["published_part"].unique()
    if leaking := [patient for patient, parts in parts_by_patient.items() if len(parts) > 1]:
        listed = ", ".join(leaking[:_MAX_PATIENTS_IN_MESSAGE])
        if len(leaking) > _MAX_PATIENTS_IN_MESSAGE:
            listed += ", .."
        raise InputError(
            f"the data set comes with its own split, but {len(leaking)} of {len(parts_by_patient)} "
            f"patients are in several parts of it, such as both training and test: {listed}",
            "each patient in only one part, so that no model is scored on a patient that it was "
            "trained on",
            "set source.published_split: false in your config file, so that Quorum makes its own "
            "split by patient",
        )
    folds = set(filter(_FOLD.fullmatch, published["published_part"]))
    if folds and folds != {fold_name(k) for k in range(num_folds)}:
        raise InputError(
            f"the data set comes with its own cross-validation folds, {', '.join(sorted(folds))}, "
            "which don't match the setting split_patients.num_folds",
            f"the folds fold0 to {fold_name(num_folds - 1)}",
            f"set split_patients.num_folds to {len(folds)} in your config file, and make sure that "
            "the data set's folds are numbered from 0 without gaps",
        )
    kept = {TEST_PART, TRAINING_PART, *folds} if folds else {TEST_PART}
    return {patient: part for patient, (part,) in parts_by_patient.items() if part in kept}


def patient_sites(values: pd.Series, patient_ids: Sequence[str]) -> pd.Series:
    """Return each patient's site: that of the first sample which has one.

    Args:
        values: Each sample's site. Numbers are divided at their median into two sites.
        patient_ids: Each sample's patient.

    Raises:
        InputError: If all numbers are equal.
    """
    sites = _divide_at_median(values) if pd.api.types.is_numeric_dtype(values) else values
    return sites.groupby(list(patient_ids)).first()


def _divide_at_median(values: pd.Series) -> pd.Series:
    """Return one of two names for each number, such as `up_to_2` and `above_2`; nan stays nan."""
    median = values.median()
    if (values > median).any():
        is_high = values > median
        names = {False: f"up_to_{median:g}", True: f"above_{median:g}"}
    else:
        # The median is also the maximum, as in 1, 2, 2, so it has to count as high.
        is_high = values >= median
        names = {False: f"below_{median:g}", True: f"from_{median:g}"}
    if is_high[values.notna()].all():
        raise InputError(
            "the setting split_patients.site should divide the patients into sites by a column, "
            f"but all samples have the same {values.name}",
            "at least two different values in that column",
            "name another column in split_patients.site, or remove the setting",
        )
    return is_high.map(names).where(values.notna())
