r"""Split patients into a locked test set and balanced folds.

Example:
    python scripts/train/split_patients.py \
        --samples results/list_samples/samples.parquet \
        --out-splits out/splits.csv
"""

from collections.abc import Mapping, Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.config.cohort import SplitConfig
from quorum.core.errors import check_name
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.folder.splits_file import write_splits_file
from quorum.data.samples.listing import samples_in
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.assignments import Assignments
from quorum.data.splits.checks import (
    check_test_fraction,
    refuse_conflicting_folds,
    refuse_seen_held_out,
    refuse_trained_in_test_set,
    report_earlier_test_set,
    require_full_masks,
    warn_of_moves,
)
from quorum.data.splits.dividing import divide_patients
from quorum.data.splits.earlier_parts import (
    find_seen_patients,
    has_few_new_patients,
    inherited_folds,
    inherited_test_set,
    read_imported_parts,
    with_parts_of_others,
)
from quorum.data.splits.keyed_digests import restored_patients
from quorum.data.splits.split import TRAINING_PART, fold_name
from quorum.data.splits.stratification import (
    count_strata,
    patient_sites,
)
from quorum.learning.training.lineage import find_lineage, study_of
from quorum.learning.training.records import RunRecord, load_record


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
    holds_out_only_earlier: bool = False,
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
    fine-tuned stays locked, and the patients whom its model held out keep their fold. They are
    recognised by their IDs or their images, in any file format.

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
        holds_out_only_earlier: Whether the patients whom the fine-tuned models held out get the
            first fold. It is the only one if few patients are new, who are then all trained on.
        config: Sizes of the parts.

    Raises:
        InputError: If there are fewer patients than folds, a patient is in several parts of the
            published split, the test set could only be had with patients who were trained on, an
            earlier model has learned from patients who must be held out, a fold would have only
            sparse masks, or a folder's own folds disagree with the recorded ones.
    """
    sample_table = read_table(samples, "listed_samples")
    listed = samples_in(sample_table)

    # Collect what binds this split: earlier runs, fine-tuned models, and other studies.
    recorded = Assignments(config=config)
    if out_assignments and out_assignments.is_file():
        recorded = Assignments.read(out_assignments)
    binding = recorded.binding_under(config)
    ancestors = Assignments.read(earlier_assignments).lineage if earlier_assignments else []
    records = {path: load_record(path) for path in earlier_records}
    ancestors = _with_resaved_images(ancestors, records, samples)
    learned = {
        digest
        for path, record in records.items()
        for digest in restored_patients(record.patients, path)
    }
    seen = find_seen_patients(listed, learned, ancestors)
    held_out = inherited_folds(
        listed, ancestors, [each.run.fold for each in records.values()], seen
    )
    if holds_out_only_earlier:
        held_out = {patient_id: {fold_name(0)} for patient_id in held_out}
    imported_parts = read_imported_parts(listed, config)
    others = [Assignments.read(path) for path in other_assignments]
    locked = inherited_test_set(listed, learned, ancestors)
    own_parts = locked | binding.parts_of(listed)
    own_parts |= {
        patient_id: folds
        for patient_id, folds in held_out.items()
        if own_parts.get(patient_id, {TRAINING_PART}) == {TRAINING_PART}
    }
    has_few_new = has_few_new_patients(listed, {*seen, *locked, *held_out})
    lone_fold = set(held_out) if holds_out_only_earlier and has_few_new else set()
    earlier_parts = with_parts_of_others(own_parts, others, listed, seen, config) | imported_parts

    # Keep those parts and the published ones, and balance the new patients over the parts.
    part_of = divide_patients(
        sample_table,
        listed,
        earlier_parts,
        seen,
        config,
        needs_folds=needs_folds,
        lone_fold=lone_fold,
    )

    # Refuse a split that would spoil the scores, and say who has moved.
    refuse_seen_held_out(part_of, seen, learned)
    refuse_trained_in_test_set(part_of, recorded.parts_of(listed))
    refuse_conflicting_folds(part_of, listed, recorded.parts_of(listed))
    num_folds = 1 if lone_fold else config.num_folds
    if needs_folds:
        require_full_masks(listed, part_of, num_folds)
    check_test_fraction(part_of, recorded.config.test_fraction, config.test_fraction)
    warn_of_moves(part_of, recorded.parts_of(listed), "earlier runs")
    warn_of_moves(part_of, imported_parts, "split_patients.from_file")
    # A fine-tuning moves the earlier model's patients to the part `train` on purpose.
    if not (recorded.parts or seen):
        for path, other in zip(other_assignments, others, strict=True):
            warn_of_moves(part_of, other.parts_of(listed), f"the study {path.parent.parent.name}")
    report_earlier_test_set(part_of, listed, ancestors)

    # Write the split, and record it for later runs.
    counts = count_strata(sample_table)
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
        write_splits_file(out_nnunet_splits, listed, part_of, num_folds)
    write_table(splits.sort_values("patient_id"), out_splits, "splits")


def _with_resaved_images(
    ancestors: list[Assignments], records: Mapping[Path, RunRecord], samples: Path
) -> list[Assignments]:
    """Return the earlier splits' records, with the listed files that have their images."""
    studies = []
    for path, record in records.items():
        if results := study_of(path.parent):
            studies += [results, *find_lineage(path.parent, record.run.settings.start_from).learned]
    if not (studies and ancestors):
        return ancestors
    # Only a fine-tuning reads images here.
    from quorum.data.splits.known_images import with_resaved_images

    return with_resaved_images(ancestors, dict.fromkeys(studies), samples)


def _sites(listed: Sequence[ListedSample], column: str) -> pd.Series:
    """Return each patient's site, from a column of the listed samples, indexed by patient."""
    covariates = pd.DataFrame([sample.covariates for sample in listed])
    check_name(
        column,
        sorted(covariates),
        "column of the samples",
        "set split_patients.site in your config file to the column that says which hospital each "
        "case is from",
    )
    return patient_sites(covariates[column], [sample.patient_id for sample in listed])


if __name__ == "__main__":
    run_step(split_patients)
