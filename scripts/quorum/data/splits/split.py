"""Select the samples that a run trains on, validates on and is scored on, by patient.

The table `splits` puts each patient into one *part*: `test`, `fold0`, `fold1` and so on. Every run
trains on the part `train`, if there is one: it has the patients who are too few for folds, or whom
a given split never holds out.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.config.training import MIN_FOLDS_WITH_VALIDATION, ColumnValue, TrainingConfig
from quorum.core.arrays import BoolArray, IntArray
from quorum.core.errors import InputError, check_name
from quorum.core.logs import LOG
from quorum.data.samples.shards import SampleSet
from quorum.metrics.bootstrap import number_patients

TEST_PART = "test"
TRAINING_PART = "train"
ALL_PARTS = "all"
"""In place of a part: all patients, on whom another study's model is tested."""
# ASSUME: without a validation fold, 100 training samples are enough to choose a threshold (choice).
MAX_VALIDATION_SAMPLES = 100

SampleFilter: TypeAlias = Callable[[SampleSet, list[int], str], list[int]]
"""Given samples, some indices and the names of their parts, returns those that a task can use."""


@dataclass(frozen=True)
class RunParts:
    """The names of the parts that a run uses, such as `fold0`."""

    train: list[str]
    validate: list[str]
    score: list[str]


@dataclass(frozen=True)
class RunSamples:
    """The indices of the samples that a run uses. A final model has none to be scored on."""

    train: list[int]
    validate: list[int]
    score: list[int]

    def for_calibration(self, settings: TrainingConfig) -> RunSamples:
        """Return the samples on which anything but a model's weights may be chosen or measured."""
        return RunSamples(self.validate, self.validate, self.score) if settings.is_private else self


def fold_name(fold: int) -> str:
    """Return the name of a fold in the table `splits`."""
    return f"fold{fold}"


def never_trained_parts(parts: Iterable[str | None]) -> set[str]:
    """Return those parts of a split that no scored run trains on: the test set, and a lone fold."""
    names = set(parts)
    has_one_fold = TRAINING_PART in names and fold_name(1) not in names
    return {TEST_PART, fold_name(0)} if has_one_fold else {TEST_PART}


def run_parts(fold: int, num_folds: int, *, has_validation: bool = True) -> RunParts:
    """Return the parts of a run: it is scored on its own fold, and validated on the next one.

    Args:
        fold: The run's fold, from 0. `num_folds` stands for the final model, which trains on all
            folds for use on new images: nothing is left to score it on.
        num_folds: The number of folds of the split.
        has_validation: If not, the run also trains on the validation fold. A final model
            always does: it validates on all the folds that it trains on.

    Raises:
        InputError: If the fold doesn't exist, or there are too few folds.
    """
    if fold == num_folds:
        all_folds = [fold_name(k) for k in range(num_folds)]
        return RunParts(train=all_folds, validate=all_folds, score=[])
    min_folds = MIN_FOLDS_WITH_VALIDATION if has_validation else 1
    if num_folds < min_folds or not 0 <= fold < num_folds:
        raise InputError(
            f"fold {fold} can't be run in a split with {num_folds} folds",
            f"at least {min_folds} folds, and a fold to run between 0 and {num_folds - 1}",
            "choose existing folds in the setting run_folds, or raise split_patients.num_folds; "
            f"with fewer than {MIN_FOLDS_WITH_VALIDATION} folds, also set "
            "train_model.has_validation_fold to false",
        )
    validation_fold = (fold + 1) % num_folds
    held_out = (fold, validation_fold) if has_validation else (fold,)
    return RunParts(
        train=[fold_name(k) for k in range(num_folds) if k not in held_out],
        validate=[fold_name(validation_fold)],
        score=[fold_name(fold)],
    )


def samples_of(
    samples: SampleSet, splits: pd.DataFrame, parts: Sequence[str], *, is_training: bool = False
) -> list[int]:
    """Return the indices of the samples whose patient is in one of the parts.

    Their order depends neither on the shards nor on the key for pseudonyms.

    Args:
        samples: All samples.
        splits: Table `splits`.
        parts: Such as `["fold0", "fold1"]`.
        is_training: Whether to include the samples that are never scored: those of the part
            `train`, and those with `only_trained`.

    Raises:
        InputError: If a patient isn't in the split, or the parts have no sample.
    """
    part_of = dict(zip(splits["patient_id"], splits["part"], strict=True))
    patient_ids = [str(patient_id) for patient_id in samples.patient_id]
    if unknown := sorted(set(patient_ids) - set(part_of)):
        raise InputError(
            f"the patient {unknown[0]} has preprocessed images, but is not in the split into folds "
            f"and test set (such patients in all: {len(unknown)})",
            "a split (splits.csv) that was made for the same patients as the preprocessed images",
            "use the splits.csv from the same results folder as the images, or update it by adding "
            "--forcerun split_patients to your training command",
        )
    wanted = {*parts, TRAINING_PART} if is_training else set(parts)
    indices = [k for k, patient_id in enumerate(patient_ids) if part_of[patient_id] in wanted]
    if "only_trained" in samples.columns and not is_training:
        indices = [k for k in indices if not samples.columns["only_trained"][k]]
    if not indices:
        raise InputError(
            f"after the patients were split, {_describe(parts)} have no samples (no usable images)",
            "at least one image in each fold or set that is used for training or scoring",
            (
                "set split_patients.test_fraction above 0 in your config file, to get a test set"
                if TEST_PART in parts
                else "lower split_patients.num_folds in your config file, or add patients"
            ),
        )
    return sorted(indices, key=samples.stable_id)


def run_samples(
    samples: SampleSet,
    splits: pd.DataFrame,
    settings: TrainingConfig,
    *,
    fold: int,
    num_folds: int,
    seed: int,
    select: SampleFilter,
) -> RunSamples:
    """Return the samples of a run. Without a validation fold, some training samples validate it.

    Args:
        samples: All samples. They get a column `site`, if the split has sites.
        splits: Table `splits`.
        settings: The experiment's settings, which may restrict the training samples.
        fold: See `run_parts`.
        num_folds: The number of folds of the split.
        seed: Subsamples the patients if `settings.training_patients` is set.
        select: The filter of the run's task.

    Raises:
        InputError: If a part has no sample.
    """
    _add_sites(samples, splits)
    has_validation = settings.has_validation_fold and fold < num_folds
    parts = run_parts(fold, num_folds, has_validation=has_validation)
    if fold == num_folds and settings.is_private and settings.has_validation_fold:
        has_validation = True
        parts = RunParts(train=parts.train[1:], validate=parts.train[:1], score=[])

    def usable(part_names: list[str], indices: list[int]) -> list[int]:
        """Return the indices that the task can use. The parts' names are for its messages."""
        return select(samples, indices, _describe(part_names))

    score = usable(parts.score, samples_of(samples, splits, parts.score)) if parts.score else []

    # The patients of a final model may be too few for any fold, and a lone fold has no next one.
    has_next_fold = bool(parts.score) and splits["part"].isin(parts.validate).any()
    is_enough = has_next_fold or has_validation
    validation_parts = parts.validate if is_enough else [*parts.validate, TRAINING_PART]
    validate = samples_of(samples, splits, validation_parts)
    if has_validation:
        # If training is restricted, such as to some sites, validation is restricted likewise.
        validate = with_values(samples, validate, settings.training_samples)
    validate = usable(parts.validate, validate)

    train = samples_of(samples, splits, parts.train, is_training=True)
    train = usable(parts.train, with_values(samples, train, settings.training_samples))
    train = _subsample_patients(samples, train, settings.training_patients, seed)
    # The task filters again, because the remaining patients may lack a class.
    train = usable(parts.train, train)

    if not has_validation:
        # No fold is held out, so training samples validate: those of `parts.validate`, or any
        # if none of these is trained on.
        trained = set(train)
        trained_in_validation_fold = [k for k in validate if k in trained]
        candidates = trained_in_validation_fold or train
        # Spread over all names, since these often begin with the class.
        validate = candidates[:: math.ceil(len(candidates) / MAX_VALIDATION_SAMPLES)]
    for name, indices in (("score", score), ("validate", validate), ("train", train)):
        if indices:
            LOG.info("%s: %d samples", name, len(indices))
    return RunSamples(train=train, validate=validate, score=score)


def with_values(
    samples: SampleSet,
    indices: list[int],
    wanted: Mapping[str, ColumnValue | tuple[ColumnValue, ...]],
) -> list[int]:
    """Return those of the indices whose samples have wanted values.

    Args:
        samples: All samples.
        indices: The samples to choose from.
        wanted: By column, the value that a sample must have, or several to choose from.

    Raises:
        InputError: If a column or a value is unknown, or no sample is left.
    """
    fix = "correct train_model.training_samples"
    scalar_columns = [name for name, column in samples.columns.items() if column.ndim == 1]
    for name, values in wanted.items():
        check_name(name, scalar_columns, "column of single values", fix)
        column = samples.columns[name].astype(str)
        accepted = {str(value) for value in values} if isinstance(values, tuple) else {str(values)}
        for value in sorted(accepted):
            check_name(value, np.unique(column).tolist(), name, fix)
        indices = [k for k in indices if column[k] in accepted]
    if not indices:
        what = (
            "no training sample is left after the filter train_model.training_samples, which keeps "
            f"only those with {dict(wanted)}"
        )
        raise InputError(
            what,
            "at least one image with these values in the training folds",
            "select other values in train_model.training_samples, or change the number of folds "
            "(split_patients.num_folds)",
        )
    return indices


def patient_order(patient_ids: ArrayLike, seed: int) -> IntArray:
    """Put the patients in a random order, and return the rank of each sample's patient: (n,)."""
    patients, patient_of_sample = number_patients(np.asarray(patient_ids, str))
    ranks: IntArray = np.random.default_rng(seed).permutation(len(patients))[patient_of_sample]
    return ranks


def among_first(order: IntArray, amount: float | None) -> BoolArray:
    """Return whether each sample's patient is among the first `amount` patients of an order.

    With the same order, a larger amount thus includes all the patients of a smaller one.

    Args:
        order: The result of `patient_order`, (n,).
        amount: A number of patients, a share of them up to 1, or None for all.
    """
    if amount is None:
        return np.ones(len(order), bool)
    if amount > 1:
        return order < amount
    num_patients = int(order.max()) + 1
    return order < max(1, round(amount * num_patients))


def _describe(parts: Sequence[str]) -> str:
    """Return the parts' names for a message. With a single fold, no other is left to train on."""
    return " and ".join(parts) or "the training cases"


def _add_sites(samples: SampleSet, splits: pd.DataFrame) -> None:
    """Give the samples a column `site` from the table `splits`, if that has sites."""
    if splits["site"].isna().all():
        return
    site_of = dict(zip(splits["patient_id"], splits["site"].fillna("unknown"), strict=True))
    sites = [site_of.get(str(patient_id)) for patient_id in samples.patient_id]
    samples.columns["site"] = np.array(sites, str)


def _subsample_patients(
    samples: SampleSet, indices: list[int], amount: float | None, seed: int
) -> list[int]:
    """Choose some patients at random, and return those of the indices that are their samples.

    `amount` is a number of patients, a share of them up to 1, or None for all.
    """
    order = patient_order([samples.patient_id[k] for k in indices], seed)
    return [k for k, is_kept in zip(indices, among_first(order, amount), strict=True) if is_kept]
