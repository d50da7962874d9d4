r"""Split patients into a locked test set and balanced folds.

Example:
    python scripts/train/split_patients.py \
        --samples results/list_samples/samples.parquet \
        --out-splits out/splits.csv
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

import pandas as pd
from pydantic import ValidationError

from quorum.config.cohort import SplitConfig
from quorum.config.types import expand_path
from quorum.core.command_line import run_step
from quorum.core.errors import InputError, check_name
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import record_inputs, step
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.folder.splits_file import write_splits_file
from quorum.data.samples.listing import samples_in
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.assignments import Assignments
from quorum.data.splits.split import TEST_PART, TRAINING_PART, fold_name
from quorum.data.splits.stratification import (
    count_strata,
    extend_split,
    patient_sites,
    published_parts,
)
from quorum.folders.cases import Case
from quorum.folders.voxels.duplicates import join_duplicates
from quorum.learning.training.records import load_record

_NEW_SPLIT = "remove the folder split_patients from all studies of these data to make a new split"


@step
def split_patients(
    *,
    samples: Path,
    earlier_records: Sequence[Path] = (),
    earlier_assignments: Path | None = None,
    other_assignments: Sequence[Path] = (),
    out_splits: Path,
    out_nnunet_splits: Path | None = None,
    out_assignments: Path | None = None,
    needs_folds: bool = True,
    config: SplitConfig,
) -> None:
    """Split patients into a locked test set and balanced folds.

    All scans and samples of a patient are in the same part. If the data set has a published test
    set or published folds, they are kept. The other patients are assigned so that the parts are
    balanced by their numbers of patients, samples, and samples per class or stratum (for nodules:
    thirds of the diameter, and median malignancy below, at and above 3). With no more patients than
    folds, there is no test set. Patients with duplicate images in your own files stay together.
    Patients with only sparse masks can't score a model, so they are never held out.

    Patients keep the parts that earlier runs gave them, and only new patients join the test set.
    If a patient has to move all the same, a warning says so. The test set of a study that is
    fine-tuned stays locked.

    Source: Sechidis et al. 2011, doi 10.1007/978-3-642-23808-6_10 (iterative stratification).

    Args:
        samples: Table `listed_samples`, one row per sample.
        earlier_records: The `record.json` of each model that is fine-tuned. Their patients get the
            part `train`, and so are never scored.
        earlier_assignments: The `assignments.json` of those models' study, by which renamed
            patients and its test set are recognised.
        other_assignments: The `assignments.json` of the other studies of the same folder. Patients
            who are new to this study keep their parts there, as far as `config` allows.
        out_splits: Table `splits` to write, one row per patient.
        out_nnunet_splits: The same folds to write as nnU-Net's `splits_final.json`.
        out_assignments: JSON with the parts that earlier runs gave. It is read if it exists, and
            then updated.
        needs_folds: Whether a run holds out a fold. If not, the patients may be too few for folds.
        config: Sizes of the parts.

    Raises:
        InputError: If there are fewer patients than folds, a patient is in several parts of the
            published split, the test set could only be had with patients who were trained on, an
            earlier model has learned from patients who must be held out, a fold would have only
            sparse masks, or a folder's own folds disagree with the recorded ones.
    """
    sample_table = read_table(samples, "listed_samples")
    listed = samples_in(sample_table)
    recorded = Assignments(config=config)
    if out_assignments and out_assignments.is_file():
        recorded = Assignments.read(out_assignments)
    binding = recorded.binding_under(config)
    ancestors = Assignments.read(earlier_assignments).lineage if earlier_assignments else []
    learned = {digest for path in earlier_records for digest in load_record(path).patients}
    seen = _seen_patients(listed, learned, ancestors)
    imported_parts = _imported_parts(listed, config)
    others = [Assignments.read(path) for path in other_assignments]
    own_parts = _inherited_test_set(listed, learned, ancestors) | binding.parts_of(listed)
    earlier_parts = _with_parts_of_others(own_parts, others, listed, seen, config) | imported_parts

    counts = count_strata(sample_table)
    part_of = _divide(sample_table, listed, earlier_parts, seen, config, needs_folds=needs_folds)
    _refuse_held_out(part_of, seen, learned)
    _refuse_trained_in_test_set(part_of, recorded.parts_of(listed))
    _refuse_found_folds(part_of, listed, recorded.parts_of(listed))
    if needs_folds:
        _require_full_masks(listed, part_of, config.num_folds)
    _check_test_fraction(part_of, recorded.config.test_fraction, config.test_fraction)
    _warn_of_moves(part_of, recorded.parts_of(listed), "earlier runs")
    _warn_of_moves(part_of, imported_parts, "split_patients.from_file")
    if not recorded.parts:
        for path, other in zip(other_assignments, others, strict=True):
            _warn_of_moves(part_of, other.parts_of(listed), f"the study {path.parent.parent.name}")
    _report_earlier_test_set(part_of, listed, ancestors)

    splits = pd.DataFrame({"patient_id": counts.index, "num_samples": counts["samples"].to_numpy()})
    splits["part"] = splits["patient_id"].map(part_of)
    splits["site"] = splits["patient_id"].map(_sites(listed, config.site)) if config.site else None

    log_counts("patients", came_in=len(counts), went_out=len(splits))
    LOG.info("%d of them are new to the split", len(counts) - len(earlier_parts))
    for part, totals in counts.groupby(pd.Series(part_of)).sum().iterrows():
        LOG.info("%s: %s", part, ", ".join(f"{name} {count}" for name, count in totals.items()))
    if out_assignments:
        binding.with_split(listed, part_of, ancestors).save(out_assignments)
    if out_nnunet_splits:
        write_splits_file(out_nnunet_splits, listed, part_of, config.num_folds)
    write_table(splits.sort_values("patient_id"), out_splits, "splits")


def _with_parts_of_others(
    own_parts: Mapping[str, set[str]],
    others: Sequence[Assignments],
    listed: Sequence[ListedSample],
    seen: set[str],
    config: SplitConfig,
) -> dict[str, set[str]]:
    """Add the parts that other studies gave to patients who have no fold or test part here.

    A study with another `test_fraction` has a split of its own. Patients whom an earlier model has
    `seen` are never held out.
    """
    parts_of = dict(own_parts)
    for other in others:
        if other.config.test_fraction != config.test_fraction:
            continue
        for patient_id, parts in other.binding_under(config).parts_of(listed).items():
            lacks_fold = parts_of.get(patient_id) == {TRAINING_PART} and TEST_PART not in parts
            if patient_id not in seen and (patient_id not in parts_of or lacks_fold):
                parts_of[patient_id] = parts
    return parts_of


def _imported_parts(listed: Sequence[ListedSample], config: SplitConfig) -> dict[str, set[str]]:
    """Return the patients' parts in the file `config.from_file`, if there is one."""
    if config.from_file is None:
        return {}
    path = expand_path(config.from_file, "split_patients.from_file")
    imported = Assignments.read(path)
    record_inputs(from_file=path)
    if imported.config.num_folds != config.num_folds:
        raise InputError(
            f"{path} has {imported.config.num_folds} folds",
            f"{config.num_folds}, as in this study",
            f"set split_patients.num_folds to {imported.config.num_folds}",
        )
    parts = imported.parts_of(listed)
    if not parts:
        raise InputError(
            f"{path} has none of this study's patients",
            "the same IDs, or the same files",
            "correct split_patients.from_file",
        )
    if others := {sample.patient_id for sample in listed} - parts.keys():
        LOG.warning(
            "warning: %s doesn't have %d of these patients, such as %s, so they are added to its "
            "split",
            *(path.name, len(others), min(others)),
        )
    return parts


def _seen_patients(
    listed: Sequence[ListedSample], learned: set[str], ancestors: Sequence[Assignments]
) -> set[str]:
    """Return the patients whose `patient_digest`, now or in an earlier study, is in `learned`."""
    seen_by_id = {
        sample.patient_id for sample in listed if patient_digest(sample.patient_id) in learned
    }
    seen = seen_by_id | _learned_before(listed, learned, ancestors)
    if seen:
        LOG.warning(
            "warning: the earlier model has learned from %d of these patients, such as %s, so they "
            "are never held out. If they only share their names, rename them",
            len(seen),
            min(seen),
        )
    return seen


def _learned_before(
    listed: Sequence[ListedSample], learned: set[str], ancestors: Sequence[Assignments]
) -> set[str]:
    """Return the patients whose `patient_digest` in an earlier study is in `learned`."""
    return {
        patient_id
        for earlier in ancestors
        for patient_id, ids in earlier.earlier_ids(listed).items()
        if not learned.isdisjoint(map(patient_digest, ids))
    }


def _inherited_test_set(
    listed: Sequence[ListedSample], learned: set[str], ancestors: Sequence[Assignments]
) -> dict[str, set[str]]:
    """Return the part of the patients whom an earlier study locked, and none has learned from."""
    trained = _learned_before(listed, learned, ancestors)
    return {
        patient_id: {TEST_PART}
        for earlier in ancestors
        for patient_id, parts in earlier.binding_under(earlier.config).parts_of(listed).items()
        if parts == {TEST_PART} and patient_id not in trained
    }


def _report_earlier_test_set(
    part_of: Mapping[str, str], listed: Sequence[ListedSample], ancestors: Sequence[Assignments]
) -> None:
    """Say what becomes of the earlier studies' test patients; raise if there are no others."""
    locked = {
        patient_id
        for earlier in ancestors
        for patient_id, parts in earlier.parts_of(listed).items()
        if TEST_PART in parts
    }
    if not locked:
        return
    num_kept = sum(part_of[patient_id] == TEST_PART for patient_id in locked)
    if num_kept == len(part_of):
        raise InputError(
            f"all {num_kept} patients, such as {min(locked)}, are in the earlier study's test set",
            "patients to train on",
            "rename them if they only share their names, or add others",
        )
    LOG.warning(
        "warning: %d patients were in the earlier study's test set, such as %s: %d stay locked, "
        "and %d are used for training. If they only share their names, rename them",
        *(len(locked), min(locked), num_kept, len(locked) - num_kept),
    )


def _refuse_held_out(part_of: Mapping[str, str], seen: set[str], learned: set[str]) -> None:
    """Raise an `InputError` if the data set's own split would score `seen` patients as new."""
    for patient_id in sorted(seen):
        part = part_of[patient_id]
        # A training checks its own fold, which may be free of them, but it only knows the IDs.
        is_hidden = patient_digest(patient_id) not in learned
        if part == TEST_PART or (part != TRAINING_PART and is_hidden):
            raise InputError(
                f"the earlier model has learned from {patient_id}, whom the data set's own split "
                f"puts into {part}",
                "only new patients to score on",
                "move such cases to the training cases, or rename those that only share a name",
            )


def _refuse_trained_in_test_set(
    part_of: Mapping[str, str], recorded_parts: Mapping[str, set[str]]
) -> None:
    """Raise an `InputError` if patients whom earlier runs trained on would enter the test set."""
    entering = [
        patient_id
        for patient_id, parts in recorded_parts.items()
        if part_of[patient_id] == TEST_PART and parts != {TEST_PART}
    ]
    if entering:
        raise InputError(
            f"{len(entering)} patients who were used for training would enter the test set, such "
            f"as {min(entering)}",
            "test patients who were never trained on",
            f"undo the change to the test cases or to split_patients.from_file, or {_NEW_SPLIT}",
        )


def _refuse_found_folds(
    part_of: Mapping[str, str],
    listed: Sequence[ListedSample],
    recorded_parts: Mapping[str, set[str]],
) -> None:
    """Raise an `InputError` if the folds in a folder's table or paths would move a patient."""
    for sample in listed:
        part = part_of[sample.patient_id]
        earlier = recorded_parts.get(sample.patient_id, set()) - {part, TRAINING_PART}
        if earlier and part == _part_in_folder(sample):
            raise InputError(
                "the folder's table or paths disagree with the recorded split: they move "
                f"{sample.patient_id} from {min(earlier)} to {part}",
                "to be told which split to use",
                f"keep the recorded one by removing the folder's own folds, or {_NEW_SPLIT}",
            )


def _part_in_folder(sample: ListedSample) -> str | None:
    try:
        return sample.recipe_as(Case).published_part
    except ValidationError:
        return None


def _divide(
    sample_table: pd.DataFrame,
    listed: Sequence[ListedSample],
    earlier_parts: Mapping[str, set[str]],
    seen: set[str],
    config: SplitConfig,
    *,
    needs_folds: bool,
) -> dict[str, str]:
    """Return each patient's part: the published one, `train` if `seen`, an earlier or a new one."""
    # Patients are split by their original IDs, since pseudonyms follow a random key.
    original_ids = sample_table["original_patient_id"].fillna(sample_table["patient_id"])
    listed_id_of = dict(zip(original_ids, sample_table["patient_id"], strict=True))
    sample_table = sample_table.assign(patient_id=original_ids)
    part_of = published_parts(sample_table, config.num_folds)
    unassigned = count_strata(sample_table).drop(index=list(part_of))
    if len(unassigned):
        first_of = join_duplicates(
            original_ids.tolist(), [sample.duplicate_group for sample in listed]
        )
        joined = unassigned.groupby(first_of).sum()
        if num_joined := len(unassigned) - len(joined):
            LOG.warning(
                "warning: patients who have a duplicate of another patient's image, and so are put "
                "into the same fold: %d",
                num_joined,
            )
        groups: dict[str, list[str]] = {}
        for patient_id in unassigned.index:
            groups.setdefault(first_of[patient_id], []).append(listed_id_of[patient_id])
        sparse = _sparse_patients(listed, earlier_parts)
        trained = [
            first
            for first, members in groups.items()
            if not seen.isdisjoint(members) or sparse.issuperset(members)
        ]
        _refuse_unlocking(
            [patient for first in trained for patient in groups[first]], earlier_parts
        )
        joined = joined.drop(index=trained)
        earlier_part_of = {
            first: part
            for first in joined.index
            if (part := _shared_part(groups[first], earlier_parts))
        }
        if part_of:
            # If any part is published, no test set is added: the other patients all go to folds.
            config = config.replace(test_fraction=0.0)
        # If sparse masks leave too few patients for the folds, `_require_full_masks` says so.
        needs_folds = needs_folds and not sparse
        assigned = extend_split(joined, earlier_part_of, config, needs_folds=needs_folds)
        assigned |= dict.fromkeys(trained, TRAINING_PART)
        part_of |= {patient_id: assigned[first_of[patient_id]] for patient_id in unassigned.index}
    return {listed_id_of[patient_id]: part for patient_id, part in part_of.items()}


def _refuse_unlocking(trained: Sequence[str], earlier_parts: Mapping[str, set[str]]) -> None:
    """Raise an `InputError` if patients who can't be held out are in the locked test set."""
    if locked := [patient for patient in trained if TEST_PART in earlier_parts.get(patient, ())]:
        raise InputError(
            f"the earlier model has learned from {len(locked)} patients of the locked test set, "
            f"such as {min(locked)}",
            "test patients who were never trained on",
            f"rename them if they only share their names, or {_NEW_SPLIT}",
        )


def _sparse_patients(
    listed: Sequence[ListedSample], earlier_parts: Mapping[str, set[str]]
) -> set[str]:
    """Return the patients with sparse masks and no fully labelled case, unless they are locked."""
    locked = {patient_id for patient_id, parts in earlier_parts.items() if TEST_PART in parts}
    fully_labelled = {sample.patient_id for sample in listed if sample.is_fully_labelled}
    return {sample.patient_id for sample in listed if sample.is_sparse} - fully_labelled - locked


def _require_full_masks(
    listed: Sequence[ListedSample], part_of: Mapping[str, str], num_folds: int
) -> None:
    """Raise an `InputError` if sparse masks leave a fold without a case to score on."""
    if not any(sample.is_sparse for sample in listed):
        return
    parts = {part_of[sample.patient_id] for sample in listed if sample.is_fully_labelled}
    if not parts.issuperset(map(fold_name, range(num_folds))):
        raise InputError(
            "some folds have no fully labelled case, and a Dice on sparse masks would say little",
            f"a fully labelled patient in each of the {num_folds} folds",
            "label more cases fully, or train on all without a score: --config 'run_folds=[]'",
        )


def _shared_part(linked: Sequence[str], earlier_parts: Mapping[str, set[str]]) -> str | None:
    """Return the earlier part for patients who must stay together; None if all are new."""
    known = [patient_id for patient_id in linked if patient_id in earlier_parts]
    parts = {part for patient_id in known for part in earlier_parts[patient_id]}
    if TEST_PART in parts and len(parts) > 1:
        raise InputError(
            f"a new duplicate or name links the locked test set to {min(parts - {TEST_PART})}, "
            f"in the cases of {', '.join(known)}",
            "test patients who were never trained on",
            f"remove those of their cases that were in the test set, correct the names, or "
            f"{_NEW_SPLIT}",
        )
    # Any fold comes before `train`.
    return min(parts, default=None)


def _check_test_fraction(part_of: Mapping[str, str], earlier: float, wanted: float) -> None:
    """Say if the test set can't follow a changed `test_fraction`; raise if there is none at all."""
    if wanted == earlier:
        return
    num_locked = list(part_of.values()).count(TEST_PART)
    if wanted > earlier and not num_locked:
        raise InputError(
            f"split_patients.test_fraction is now {wanted:g}, but all patients were used for "
            "training in earlier runs",
            "new patients for the test set",
            f"add patients, or {_NEW_SPLIT}",
        )
    if num_locked:
        LOG.warning(
            "warning: split_patients.test_fraction has changed from %g to %g, but test patients "
            "stay locked, and only new patients join them: they are %d of %d. Otherwise, %s",
            *(earlier, wanted, num_locked, len(part_of), _NEW_SPLIT),
        )


def _warn_of_moves(
    part_of: Mapping[str, str], earlier_parts: Mapping[str, set[str]], origin: str
) -> None:
    """Warn of the patients who had another part in `origin`, unless they get their first fold."""
    moves = [
        (patient_id, earlier, part_of[patient_id])
        for patient_id, parts in sorted(earlier_parts.items())
        for earlier in sorted(parts - {part_of[patient_id]})
        if earlier != TRAINING_PART
    ]
    if not moves:
        return
    LOG.warning(
        "warning: changed settings, names, duplicates or removed cases move %d patients to "
        "another part of the split, such as %s from %s to %s; %d leave the test set. "
        "Scores can't be compared with those of %s",
        len({patient_id for patient_id, _, _ in moves}),
        *moves[0],
        sum(earlier == TEST_PART for _, earlier, _ in moves),
        origin,
    )


def _sites(listed: Sequence[ListedSample], column: str) -> pd.Series:
    """Return each patient's site, from a column of the listed samples, indexed by patient."""
    covariates = pd.DataFrame([sample.covariates for sample in listed])
    check_name(column, sorted(covariates), "column of the samples", "correct split_patients.site")
    return patient_sites(covariates[column], [sample.patient_id for sample in listed])


if __name__ == "__main__":
    run_step(split_patients)
