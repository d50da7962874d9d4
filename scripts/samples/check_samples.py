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
import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np
import pandas as pd
import yaml

from quorum.core.arrays import Array, BoolArray
from quorum.core.command_line import run_step
from quorum.core.files import write_text
from quorum.core.logs import LOG, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, read_tables, write_table
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples import checks
from quorum.data.samples.alignment import judge_alignment, judge_own_alignment
from quorum.data.samples.checks import Check, MaskSizes
from quorum.data.samples.description import DataSetDescription, read_description
from quorum.data.samples.listing import samples_in
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import TEST_PART, fold_name, never_trained_parts
from quorum.folders.issues.shortcut_baseline import SHORTCUT_ADVICE
from quorum.folders.voxels.duplicates import PerceptualHash
from quorum.images.exclusions import no_samples_error
from quorum.learning.planning.fingerprint import extract_fingerprint

# From a large set, some evenly spaced nodules are enough, and take less memory.
_MAX_ALIGNED_NODULES = 256
_MAX_ALIGNED_VOXELS = 1 << 26

_ALIGNMENT_ADVICE = "if the masks are right, set source.cubes.checks_alignment to false"
_LOSS_ADVICE = "set a finer make_samples.spacing_mm, or accept it with source.allows_losses: true"


@step
def check_samples(
    *,
    listed: Path,
    left_out: Path,
    description: Path,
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

    results = []
    for path in progress(shards, "shards"):
        with contextlib.closing(open_shards(path)) as shard:
            results += checker.check_shard(shard, path.stem)
    results += checks.check_counts(listed_table, all_samples.sample_id, dropped_table)
    split_table = None if splits is None else read_table(splits, "splits")
    if split_table is not None:
        results += _check_split(split_table, listed_table)
        if checker.image_hashes:
            parts = sample_table.merge(split_table, on="patient_id").set_index("sample_id")["part"]
            results.append(checks.check_duplicates(checker.image_hashes, parts.to_dict()))
    results += map(checks.role_warning, described.role_warnings)
    shortcuts = described.source.shortcuts(samples_in(_without_test_set(listed_table, split_table)))
    if shortcuts:
        results += checks.shortcut_checks(shortcuts)
        if shortcuts.warning:
            LOG.warning("warning: %s; %s", shortcuts.warning, SHORTCUT_ADVICE)
    results = checker.conclude(results)

    write_table([check._asdict() for check in results], out_checks, "checks")
    write_table(checker.volume_rows, out_volumes, "volumes")
    write_table(_grid_rows(sample_table, structure_table, described), out_grid, "grid")
    write_table(_by_sample_id(sample_table), out_samples, "samples")
    write_table(_by_sample_id(structure_table), out_structure_agreement, "structure_agreement")
    write_table(_by_sample_id(all_dropped), out_dropped, "dropped_samples")
    if out_fingerprint:
        _write_fingerprint(all_samples, sample_table, structure_table, split_table, out_fingerprint)
    if out_shortcuts:
        write_text(out_shortcuts, shortcuts.model_dump_json(indent=1) if shortcuts else "null")
    _log_results(results, len(all_samples))


@dataclass
class _Checker:
    """Checks what all samples have, which is enough for whole images with masks."""

    samples: SampleSet
    volume_rows: list[Row] = field(default_factory=list, init=False)
    image_hashes: dict[str, PerceptualHash] = field(default_factory=dict, init=False)

    def check_shard(self, shard: SampleSet, scope: str) -> list[Check]:
        contents = [checks.summarize_content(shard, index) for index in range(len(shard))]
        for content in contents:
            if content.perceptual_hash:
                self.image_hashes[content.sample_id] = content.perceptual_hash
        return checks.check_content(shard, scope, contents)

    def conclude(self, results: list[Check]) -> list[Check]:
        """Return the results so far, and those that need the samples of all shards."""
        return results


@dataclass
class _ObjectChecker(_Checker):
    """Also counts the instances or boxes that merge or vanish."""

    structure_agreement: pd.DataFrame

    def conclude(self, results: list[Check]) -> list[Check]:
        return [*results, checks.check_objects(self.structure_agreement)]


class _CubeChecker(_Checker):
    """Also checks that nodules are centred, keep their volumes, and lie under their masks."""

    def check_shard(self, shard: SampleSet, scope: str) -> list[Check]:
        contents = []
        sizes = []
        # One loop for both calls, so that the second finds the sample's masks in HDF5's cache.
        for index in range(len(shard)):
            contents.append(checks.summarize_content(shard, index))
            sizes.append(checks.measure_masks(shard, index))
            self.volume_rows += _volume_rows(shard, index, sizes[index])
        return [
            *checks.check_content(shard, scope, contents),
            *checks.check_centers(shard, scope),
            *checks.check_nodules(shard, scope, contents, sizes),
        ]

    def conclude(self, results: list[Check]) -> list[Check]:
        if not self.volume_rows:
            return results
        volumes = pd.DataFrame(self.volume_rows)
        return [*results, *checks.check_volumes(volumes), *self._check_alignment()]

    def _check_alignment(self) -> list[Check]:
        return judge_alignment(*_read_some_cubes(self.samples))


@dataclass
class _FolderCubeChecker(_CubeChecker):
    """Checks cubes from a user's folder, whose settings may let some checks fail."""

    source: FolderSource

    def conclude(self, results: list[Check]) -> list[Check]:
        return _with_losses_judged(super().conclude(results), self.source)

    def _check_alignment(self) -> list[Check]:
        cubes = self.samples
        native_voxel_vox = np.median(cubes.columns["native_spacing_mm"], axis=0) / cubes.spacing_mm
        results = judge_own_alignment(*_read_some_cubes(cubes), native_voxel_vox)
        assert self.source.cubes
        is_required = self.source.cubes.checks_alignment
        return [_with_advice(each, _ALIGNMENT_ADVICE, is_required=is_required) for each in results]


def _choose_checker(
    samples: SampleSet, data_set: DataSetDescription, structure_agreement: pd.DataFrame
) -> _Checker:
    if data_set.legend.object_kind:
        return _ObjectChecker(samples, structure_agreement)
    if samples.is_whole:
        return _Checker(samples)
    if isinstance(data_set.source, FolderSource):
        return _FolderCubeChecker(samples, data_set.source)
    return _CubeChecker(samples)


def _volume_rows(cubes: SampleSet, index: int, size: MaskSizes) -> list[Row]:
    """Return a nodule's rows of the table `volumes`: one per reader, and one for their majority."""

    def row(subject: str, native_mm3: float, num_voxels: int) -> Row:
        return {
            "sample_id": cubes.sample_id[index],
            "diameter_mm": cubes.columns["diameter_mm"][index],
            "is_truncated": bool(cubes.columns["is_truncated"][index]),
            "data_kind": cubes.columns["data_kind"][index],
            "subject": subject,
            "volume_native_mm3": native_mm3,
            "volume_grid_mm3": num_voxels * cubes.spacing_mm**3,
        }

    readers_mm3 = cubes.columns["volume_native_mm3"][index]
    rows = [
        row(f"reader{reader + 1}", readers_mm3[reader], num_voxels)
        for reader, num_voxels in enumerate(size.readers_vox)
    ]
    rows.append(row("consensus", cubes.columns["consensus_native_mm3"][index], size.majority_vox))
    return rows


def _check_split(splits: pd.DataFrame, listed: pd.DataFrame) -> list[Check]:
    results = checks.check_patients(splits, listed)
    if fold_name(0) not in set(splits["part"]):
        # The patients are too few for folds, so no class is scored.
        return results
    if listed["class"].notna().any():
        results += checks.check_classes(splits, listed)
    return results


def _read_some_cubes(cubes: SampleSet) -> tuple[list[Array], list[BoolArray], list[Array]]:
    """Return the images, majority masks and coverages of evenly spaced cubes."""
    num_cubes = min(_MAX_ALIGNED_NODULES, _MAX_ALIGNED_VOXELS // math.prod(cubes.shape_vox))
    indices = np.unique(np.linspace(0, len(cubes) - 1, num_cubes).astype(int))
    images = [cubes.image(index)[0] for index in indices]
    masks = [cubes.consensus(index, "majority")[0] for index in indices]
    coverages = [cubes.coverage(index) for index in indices]
    return images, masks, coverages


def _with_losses_judged(results: list[Check], source: FolderSource) -> list[Check]:
    """Return the checks, of which a folder may allow those of resampling to fail."""
    losses = [check for check in results if check.check in checks.OF_LOSSES and not check.is_passed]
    if losses and source.allows_losses:
        names = "; ".join(dict.fromkeys(check.check for check in losses))
        LOG.warning("warning: source.allows_losses lets these failed checks pass: %s", names)
    return [
        _with_advice(check, _LOSS_ADVICE, is_required=source.refuses_losses)
        if check in losses
        else check
        for check in results
    ]


def _with_advice(check: Check, advice: str, *, is_required: bool) -> Check:
    """Return a check that, if it failed, says how to go on, or is only a warning."""
    if check.is_passed:
        return check
    if not is_required:
        return check._replace(is_passed=True, detail=f"warning: {check.detail}")
    return check._replace(detail=f"{check.detail}; {advice}")


def _grid_rows(
    samples: pd.DataFrame, structures: pd.DataFrame, description: DataSetDescription
) -> list[Row]:
    """Return the rows of the table `grid`, from `samples` and `structure_agreement`."""

    def row(name: str, values: object, why: str) -> Row:
        return {"property": name, "values": np.asarray(values).tolist(), "why": why}

    rows = [row("spacing_mm", description.spacing_mm, description.spacing_reason)]
    if len(samples):
        sizes_vox = np.array(samples["size_vox"].tolist())
        window = _window(samples, structures)
        where = "in and around the lesions" if description.shape_vox else "inside every structure"
        rows += [
            row("shape_vox", sizes_vox.max(axis=0), "size of the largest image"),
            row("median_vox", np.median(sizes_vox, axis=0), "median size of the images"),
            row("window", window, f"intensities {where}, median over the images"),
        ]
    return rows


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
    fingerprint = extract_fingerprint(samples, indices, _window(rows, structure_table))
    write_text(
        path, yaml.safe_dump(fingerprint.to_dict(), sort_keys=False, default_flow_style=None)
    )


def _window(samples: pd.DataFrame, structures: pd.DataFrame) -> tuple[float, float]:
    """Return the range that holds the median window of some samples, and that of each structure."""
    is_measured = structures["sample_id"].isin(samples["sample_id"])
    measured = structures[is_measured & structures["window"].map(len).astype(bool)]
    groups = [samples, *(rows for _, rows in measured.groupby("structure"))]
    lows, highs = np.transpose([np.median(rows["window"].tolist(), axis=0) for rows in groups])
    return float(lows.min()), float(highs.max())


def _without_test_set(listed: pd.DataFrame, splits: pd.DataFrame | None) -> pd.DataFrame:
    if splits is None:
        return listed
    locked = splits.loc[splits["part"] == TEST_PART, "patient_id"]
    return listed[~listed["patient_id"].isin(locked)]


def _by_sample_id(table: pd.DataFrame) -> pd.DataFrame:
    return table.sort_values("sample_id", kind="stable")


def _log_results(results: Sequence[Check], num_samples: int) -> None:
    failed = [check for check in results if not check.is_passed]
    for check in failed:
        message = "failed: %s (%s): %s, limit %s; %s"
        LOG.info(message, check.check, check.scope, check.value, check.limit, check.detail)
    LOG.info("%d checks, %d failed; %d samples", len(results), len(failed), num_samples)


if __name__ == "__main__":
    run_step(check_samples)
