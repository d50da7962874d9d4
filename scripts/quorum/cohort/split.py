"""Select the samples for training, validation and scoring of a run, by patient."""

import numpy as np

from quorum.core.errors import InputError, check_name
from quorum.core.logs import LOG

# ASSUME: without a validation fold, 100 training samples are enough to choose a threshold (choice).
MOST_VALIDATED = 100


def run_parts(fold: int, num_folds: int, *, has_validation=True) -> dict:
    """Return the parts of run `fold`; without validation, it also trains on the validation fold.

    The run after the last fold trains on all of them, for use on new images: nothing is left to
    score it on.
    """
    least = 3 if has_validation else 2
    if fold == num_folds:
        everything = [f"fold{k}" for k in range(num_folds)]
        return {"score": [], "validate": everything, "train": everything}
    if num_folds < least or not 0 <= fold < num_folds:
        raise InputError(
            f"the fold is {fold} and the number of folds {num_folds}",
            f"at least {least} folds, counted from 0; 2 are enough without a validation fold",
            "correct run_folds, split_patients.num_folds or train_model.has_validation_fold",
        )
    validated = (fold + 1) % num_folds
    held_out = (fold, validated) if has_validation else (fold,)
    return {
        "score": [f"fold{fold}"],
        "validate": [f"fold{validated}"],
        "train": [f"fold{k}" for k in range(num_folds) if k not in held_out],
    }


def samples_of(samples, splits, parts: list, *, is_training: bool = False) -> list:
    """Return the indices of the samples whose patient is in one of the parts, sorted by id.

    The order doesn't depend on how samples are distributed over shards. Samples with a column
    `only_trained` are never scored.
    """
    part_of = dict(zip(splits["patient_id"], splits["part"], strict=True))
    lost = sorted(set(map(str, samples.patient_id)) - set(part_of))
    if lost:
        raise InputError(
            f"the patient {lost[0]} ({len(lost)} in all) is in the shards but not in the split",
            "a split of the same cohort",
            "recreate the split with split_patients",
        )
    chosen = [k for k, name in enumerate(samples.patient_id) if part_of[str(name)] in parts]
    if "only_trained" in samples.columns and not is_training:
        chosen = [k for k in chosen if not samples.only_trained[k]]
    if not chosen:
        raise InputError(
            f"{' and '.join(parts)} have no samples",
            "at least one sample in every fold that a run uses",
            "use fewer folds, or more patients",
        )
    return sorted(chosen, key=lambda k: str(samples.sample_id[k]))


def run_samples(samples, splits, settings: dict, *, fold: int, num_folds: int, seed: int, select):
    """Return the samples of each part of a run by its name: train, validate, score.

    Without a validation fold, a run is validated on some training samples. `select` is that of the
    run's task. The samples get a column `site`, if the split has sites.
    """
    if splits["site"].notna().any():
        site_of = dict(zip(splits["patient_id"], splits["site"].fillna("unknown"), strict=True))
        sites = [site_of.get(str(patient)) for patient in samples.patient_id]
        samples.columns["site"] = np.array(sites, str)
    has_validation, found = settings["has_validation_fold"] and fold < num_folds, {}
    for name, folds in run_parts(fold, num_folds, has_validation=has_validation).items():
        if not folds:
            continue
        is_training, where = name == "train", " and ".join(folds)
        chosen = samples_of(samples, splits, folds, is_training=is_training)
        # A run that knows some sites only is also validated there.
        if is_training or (name == "validate" and has_validation):
            chosen = with_values(samples, chosen, settings["training_samples"])
        chosen = select(samples, chosen, where)
        if is_training:
            order = patient_order([samples.patient_id[k] for k in chosen], seed)
            is_used = among_first(order, settings["training_patients"])
            chosen = [k for k, is_one in zip(chosen, is_used, strict=True) if is_one]
            chosen = select(samples, chosen, where)  # few patients may lack a class
        found[name] = chosen
    if not has_validation:
        known = set(found["train"])
        seen = [k for k in found["validate"] if k in known] or found["train"]
        found["validate"] = seen[:MOST_VALIDATED]
    for name, chosen in found.items():
        LOG.info("%s: %d samples", name, len(chosen))
    return found


def with_values(samples, chosen: list, wanted: dict) -> list:
    """Return the chosen samples whose columns have the wanted values, one or several for each."""
    known = [key for key, column in samples.columns.items() if column.ndim == 1]
    for name, values in wanted.items():
        check_name(name, known, "column of single values", "correct train_model.training_samples")
        column = samples.columns[name].astype(str)
        kept = {str(value) for value in (values if isinstance(values, list) else [values])}
        found = np.unique(column).tolist()
        for value in sorted(kept):
            check_name(value, found, name, "correct train_model.training_samples")
        chosen = [k for k in chosen if column[k] in kept]
    if not chosen:
        raise InputError(
            f"no training sample is left with {wanted}", "at least one", "use fewer folds"
        )
    return chosen


def patient_order(patients, seed: int) -> np.ndarray:
    """Return each sample's patient as a number from 0, in a random order: int (n,)."""
    names, owner = np.unique(np.asarray(patients, str), return_inverse=True)
    return np.random.default_rng(seed).permutation(len(names))[owner]


def among_first(order, amount) -> np.ndarray:
    """Return which samples are of the first patients in an order: bool (n,).

    `amount` is a number of patients, a fraction up to 1, or None for all of them. More patients
    include fewer.
    """
    total = int(order.max()) + 1
    if amount is None:
        return np.ones(len(order), bool)
    return order < (amount if amount > 1 else max(1, round(amount * total)))
