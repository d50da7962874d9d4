r"""Check the samples of all shards, and join the shards' tables.

Example:
    python scripts/samples/check_samples.py \
        --listed results/list_samples/samples.parquet \
        --left-out results/list_samples/dropped.csv \
        --description results/list_samples/description.json \
        --shards results/make_samples/*.h5 \
        --samples results/make_samples/*.samples.csv \
        --structure-agreement results/make_samples/*.structure_agreement.csv \
        --dropped results/make_samples/*.dropped.csv \
        --out-checks out/checks.csv \
        --out-volumes out/volumes.csv \
        --out-samples out/samples.csv \
        --out-structure-agreement out/structure_agreement.csv \
        --out-dropped out/dropped.csv \
        --out-grid out/grid.csv
"""

import contextlib
from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd
import yaml

from quorum.cases.shortcut_baseline import SHORTCUT_ADVICE
from quorum.core.files import write_text
from quorum.core.logs import LOG, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, read_tables, write_table
from quorum.data.datasets.folder import FolderSource
from quorum.data.datasets.folder.cube_checker import FolderCubeChecker
from quorum.data.samples import checks
from quorum.data.samples.checkers import CubeChecker, ObjectChecker, SampleChecker
from quorum.data.samples.checks import DataCheck
from quorum.data.samples.description import DataSetDescription, read_description
from quorum.data.samples.grid_table import grid_rows, intensity_window
from quorum.data.samples.listing import samples_in
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.samples.source import SourceConfig
from quorum.data.splits.split import TEST_PART, fold_name, never_trained_parts
from quorum.images.exclusions import no_samples_error
from quorum.learning.planning.fingerprint import extract_fingerprint


@step
def check_samples(
    *,
    listed: Path,
    left_out: Path,
    description: Path,
    statement: Path | None = None,
    splits: Path | None = None,
    shards: list[Path],
    samples: list[Path],
    structure_agreement: list[Path],
    dropped: list[Path],
    out_checks: Path,
    out_volumes: Path,
    out_samples: Path,
    out_structure_agreement: Path,
    out_dropped: Path,
    out_grid: Path,
    out_fingerprint: Path | None = None,
    out_shortcuts: Path | None = None,
    out_duplicates: Path | None = None,
    keeps_duplicates: bool = False,
) -> None:
    """Check the samples of all shards, and join the shards' tables.

    Counts, split and masks are checked; for nodules also their volumes and alignment. A failed
    check doesn't stop this step. The rule accept_samples stops the run, once the issues are kept.

    Above 8 mm, resampled volumes may have a bias of 1 % and a mean absolute error of 3 %; up to
    8 mm, a bias of 2 %. Below 100 nodules, the limits are wider.

    Args:
        listed: Table `listed_samples` of list_samples.
        left_out: Its table `dropped_samples`.
        description: Its description of the data set.
        statement: Its statement of your own folder. Without it, the folder's quorum.yaml is read.
        splits: Table `splits`, if the study has one.
        shards: The HDF5 files of make_samples.
        samples: Their tables `samples`.
        structure_agreement: Their tables `structure_agreement`.
        dropped: Their tables `dropped_samples`.
        out_checks: Table `checks` to write, one row per check and scope.
        out_volumes: Table `volumes` to write: each mask of a nodule before and after resampling.
        out_samples: Table `samples` to write, for all shards.
        out_structure_agreement: Table `structure_agreement` to write, for all shards.
        out_dropped: Table `dropped_samples` to write, for the list and all shards.
        out_grid: Table `grid` to write: the samples' spacing, size and range of intensities.
        out_fingerprint: YAML to write: what the planner knows of the samples that runs train on.
        out_shortcuts: JSON to write: the shortcut baseline outside the test set, or null.
        out_duplicates: Table `duplicates` to write, by which training leaves them out.
        keeps_duplicates: Whether to train on duplicates of held-out images all the same.

    Raises:
        InputError: If a shard or a table can't be read, or every case was excluded.
    """
    listed_table = read_table(listed, "listed_samples")
    sample_table = read_tables(samples, "samples")
    dropped_table = read_tables(dropped, "dropped_samples")
    all_dropped = pd.concat([read_table(left_out, "dropped_samples"), dropped_table])
    if sample_table.empty and len(all_dropped):
        raise no_samples_error(all_dropped)

    described = read_description(description)
    all_samples = open_shards(shards)
    structure_table = read_tables(structure_agreement, "structure_agreement")
    checker = _choose_checker(all_samples, described, structure_table)

    # Check each shard's images and masks.
    results = []
    for path in progress(shards, "shards"):
        with contextlib.closing(open_shards(path)) as shard:
            results += checker.check_shard(shard, path.stem)

    # Check that no sample is lost, and that nothing leaks between the parts of the split.
    results += checks.check_counts(listed_table, all_samples.sample_id, dropped_table)
    split_table = None if splits is None else read_table(splits, "splits")
    duplicate_rows: list[Row] = []
    if split_table is not None:
        results += _check_split(split_table, listed_table)
        if checker.image_hashes:
            assigned = sample_table.merge(split_table, on="patient_id").set_index("sample_id")
            part_of = assigned["part"].to_dict()
            groups = checks.duplicates_in_several_parts(checker.image_hashes, part_of)
            are_allowed = bool(groups) and _allows_duplicates(described.source, statement)
            are_kept = keeps_duplicates or are_allowed
            results.append(checks.check_duplicates(groups, part_of, are_kept=are_kept))
            duplicate_rows = [] if are_kept else _duplicate_rows(groups, assigned["patient_id"])

    # Look for shortcuts to the labels, and add the checks that need all shards.
    results += map(checks.role_warning, described.role_warnings)
    shortcuts = described.source.shortcuts(samples_in(_without_test_set(listed_table, split_table)))
    if shortcuts:
        results += checks.shortcut_checks(shortcuts)
        if shortcuts.warning:
            LOG.warning("warning: %s; %s", shortcuts.warning, SHORTCUT_ADVICE)
    results = checker.conclude(results)

    write_table([check._asdict() for check in results], out_checks, "checks")
    write_table(checker.volume_rows, out_volumes, "volumes")
    write_table(grid_rows(sample_table, structure_table, described), out_grid, "grid")
    write_table(_by_sample_id(sample_table), out_samples, "samples")
    write_table(_by_sample_id(structure_table), out_structure_agreement, "structure_agreement")
    write_table(_by_sample_id(all_dropped), out_dropped, "dropped_samples")
    if out_fingerprint:
        _write_fingerprint(all_samples, sample_table, structure_table, split_table, out_fingerprint)
    if out_shortcuts:
        write_text(out_shortcuts, shortcuts.model_dump_json(indent=1) if shortcuts else "null")
    if out_duplicates:
        write_table(duplicate_rows, out_duplicates, "duplicates")
    _log_results(results, len(all_samples))


def _choose_checker(
    samples: SampleSet, data_set: DataSetDescription, structure_agreement: pd.DataFrame
) -> SampleChecker:
    if data_set.legend.object_kind:
        return ObjectChecker(samples, structure_agreement)
    if samples.is_whole:
        return SampleChecker(samples)
    if isinstance(data_set.source, FolderSource):
        return FolderCubeChecker(samples, data_set.source)
    return CubeChecker(samples)


def _check_split(splits: pd.DataFrame, listed: pd.DataFrame) -> list[DataCheck]:
    results = checks.check_patients(splits, listed)
    if fold_name(0) not in set(splits["part"]):
        # The patients are too few for folds, so no class is scored.
        return results
    if listed["class"].notna().any():
        results += checks.check_classes(splits, listed)
    return results


def _allows_duplicates(source: SourceConfig, statement: Path | None) -> bool:
    """Return whether a folder says `joins_copies: false`, in the study or in its quorum.yaml."""
    if not isinstance(source, FolderSource):
        return False
    return source.stated_settings(statement).joins_copies is False


def _duplicate_rows(groups: Sequence[Sequence[str]], patient_ids: pd.Series) -> list[Row]:
    return [
        {"sample_id": sample_id, "patient_id": patient_ids[sample_id], "duplicate_group": number}
        for number, group in enumerate(groups)
        for sample_id in group
    ]


def _write_fingerprint(
    samples: SampleSet,
    sample_table: pd.DataFrame,
    structure_table: pd.DataFrame,
    splits: pd.DataFrame | None,
    path: Path,
) -> None:
    """Write the fingerprint of the samples that runs train on, or an empty file without any."""
    rows = _by_sample_id(sample_table)
    if splits is not None:
        held_out = splits[splits["part"].isin(never_trained_parts(splits["part"]))]
        rows = rows[~rows["patient_id"].isin(held_out["patient_id"])]
    if rows.empty:
        write_text(path, "")
        return
    indices = [samples.index_of[sample_id] for sample_id in rows["sample_id"]]
    fingerprint = extract_fingerprint(samples, indices, intensity_window(rows, structure_table))
    write_text(
        path, yaml.safe_dump(fingerprint.to_dict(), sort_keys=False, default_flow_style=None)
    )


def _without_test_set(listed: pd.DataFrame, splits: pd.DataFrame | None) -> pd.DataFrame:
    if splits is None:
        return listed
    locked = splits.loc[splits["part"] == TEST_PART, "patient_id"]
    return listed[~listed["patient_id"].isin(locked)]


def _by_sample_id(table: pd.DataFrame) -> pd.DataFrame:
    return table.sort_values("sample_id", kind="stable")


def _log_results(results: Sequence[DataCheck], num_samples: int) -> None:
    failed = [check for check in results if not check.is_passed]
    for check in failed:
        message = "failed: %s (%s): %s, limit %s; %s"
        LOG.info(message, check.check, check.scope, check.value, check.limit, check.detail)
    LOG.info("%d checks, %d failed; %d samples", len(results), len(failed), num_samples)


if __name__ == "__main__":
    run_step(check_samples)
