"""The settings of a first study of a folder, chosen from its files."""

import functools
import json
import os
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

from quorum.cases.outlines import file_of
from quorum.cases.settings import FolderSettings, read_settings
from quorum.config.cohort import SplitConfig
from quorum.config.samples import MAX_SHARDS
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.core.files import sha256_text, write_text
from quorum.core.paths import CONFIG, STUDIES
from quorum.core.walking import list_data_files
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.data.datasets.folder.splits_file import SplitsFile
from quorum.data.samples.patient_ids import is_among
from quorum.data.samples.source import FolderSize
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FileTable, FolderQuery
from quorum.folders.files import listing
from quorum.folders.parsers.declarations import read_declaration
from quorum.images.volume_files import detached_data_files
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.names.files import plain_name, published_part
from quorum.spreadsheets.reading import find_spreadsheets

# ASSUME: a job of a few minutes reads this much (choice).
_GB_PER_SHARD = 2
_NUM_FOLDS = SplitConfig().num_folds
# ASSUME: a fold is only worth holding out if its score gets an interval (choice).
_MIN_PATIENTS_TO_HOLD_OUT = MIN_PATIENTS * _NUM_FOLDS
_COUNTS_FOLDER = Path(".snakemake", "patient_counts")


class UsedFiles(NamedTuple):
    """The files of a folder's images and masks."""

    size: FolderSize
    elsewhere: list[str]
    """The paths that its table names outside of it, or in its hidden folders."""


def study_defaults(root: Path, folder_settings: FolderSettings, splits: SplitsFile | None) -> Block:
    """Return default settings for a study of a folder: config/folder.yaml, and some that suit it.

    The results folder, the number of shards and the experiments are chosen from its files. The
    number of folds is that of `splits`, if the user has such a file. Without one, a few patients
    are all trained on. Sparse masks can't score a model, so their patients don't count.

    Raises:
        InputError: If the roles of the folder's files are unclear.
    """
    query = _Query(root, read_settings(root, folder_settings))
    table = _find_roles(query)
    # Unlike `resolve`, this keeps the name of a link.
    folder_name = plain_name(os.path.basename(os.path.abspath(query.root)))
    settings: Block = {
        "pathvars": {"results": (STUDIES / folder_name).as_posix()},
        "experiments": _choose_experiments(query, table),
        "plan_shards": {"num_shards": _choose_num_shards(_used_files(root, table).size)},
        "make_samples": {"spacing_mm": None},
    }
    if splits:
        settings["split_patients"] = {"num_folds": splits.num_folds}
    if _has_too_few_to_score(query, table, is_split_given=bool(splits) or _has_folds(table)):
        settings["run_folds"] = []
    if "classes" in settings["experiments"]:
        holds_out_a_fold = "run_folds" not in settings
        # Patients with sparse masks are in no fold.
        settings["cross_validates_probes"] = holds_out_a_fold or (
            not _may_be_sparse(query) and _cached(_count_classified, query) >= MIN_PATIENTS
        )
    return merge(settings, load_yaml(CONFIG / "folder.yaml"))


def has_too_few_new_patients(
    root: Path, folder_settings: FolderSettings, known: frozenset[str]
) -> bool:
    """Return whether too few patients to hold out a fold remain without the `known` ones.

    These are given by their `patient_digest`. Folds that the folder itself has are always kept.
    """
    query = _Query(root, read_settings(root, folder_settings))
    table = _find_roles(query)
    if _has_folds(table):
        return False
    return _has_too_few_to_score(query, table, known, is_split_given=False)


def has_objects(root: Path, folder_settings: FolderSettings) -> bool:
    """Return whether a folder's labels are instances or boxes. No image is read."""
    query = _Query(root, read_settings(root, folder_settings))
    has_instances = query.settings.instances
    if has_instances is None:
        has_instances = read_declaration(root).has_instances
    return has_instances or _find_roles(query).has_boxes


def find_used_files(root: Path, folder_settings: FolderSettings) -> UsedFiles:
    """Return the size of a folder's images and masks, and those that are elsewhere."""
    query = _Query(root, read_settings(root, folder_settings))
    return _used_files(root, _find_roles(query))


class _Query(FolderQuery):
    @functools.cached_property
    def files(self) -> FileTable:
        try:
            return listing.list_files(self)
        except InputError:
            # This raises the same error, with lines to paste.
            return describe_folder(self.root, self.settings).files


def _find_roles(query: _Query) -> FileTable:
    try:
        return listing.find_roles(query)
    except InputError:
        # This raises the same error, with lines to paste.
        return describe_folder(query.root, query.settings).files


def _has_folds(table: FileTable) -> bool:
    """Return whether the folder's own paths or table put its cases into folds."""
    return any(row.part == "fold0" for row in table.rows)


def _has_too_few_to_score(
    query: _Query,
    table: FileTable,
    known: frozenset[str] = frozenset(),
    *,
    is_split_given: bool,
) -> bool:
    """Return whether there are too few patients to hold out a fold, besides the `known` ones."""
    if table.with_role("target"):
        # A restoration needs few patients, and even one more shows whether it beats a filter.
        return not is_split_given and _cached(_count_patients, query, known) < _NUM_FOLDS
    if _may_be_sparse(query):
        num_needed = 1 if is_split_given else _MIN_PATIENTS_TO_HOLD_OUT
        return _cached(_count_patients_without_sparse, query, known) < num_needed
    if is_split_given:
        return False
    if table.has_dicom:
        return _cached(_count_patients, query, known) < _MIN_PATIENTS_TO_HOLD_OUT
    return _count_patients(query, known) < _MIN_PATIENTS_TO_HOLD_OUT


def _may_be_sparse(query: _Query) -> bool:
    ignored = query.settings.ignore or read_declaration(query.root).ignored
    return bool(ignored) or query.settings.empty_slices == "not_drawn"


def _cached[ResultT](
    compute: Callable[..., ResultT], query: _Query, *sets: frozenset[str]
) -> ResultT:
    """Return `compute(query, *sets)`, which is kept until a file or a setting changes.

    It is needed whenever Snakemake starts, but has to read all DICOM headers, or all masks.
    """
    state = compute.__name__ + content_digest([query.root]) + query.settings.model_dump_json()
    cache = _COUNTS_FOLDER / sha256_text(json.dumps([state, *map(sorted, sets)]))
    if not cache.is_file():
        write_text(cache, json.dumps(compute(query, *sets)))
    result: ResultT = json.loads(cache.read_text(encoding="utf-8"))
    return result


def _count_patients_without_sparse(query: _Query, known: frozenset[str]) -> int:
    """Return `_count_patients`, but without those who have only sparse masks."""
    description = describe_folder(query.root, query.settings)
    segmented = [case for case in description.cases if case.masks]
    cases = segmented or [case for case in description.cases if case.category]
    training = [case for case in cases if case.published_part != "test"] or cases
    patients = (case.patient for case in training if case.name not in description.sparse_cases)
    return _count_new(patients, known, is_private=description.is_private)


def _count_patients(query: _Query, known: frozenset[str]) -> int:
    """Return how many new patients outside the folder's test set have a mask, or else a class."""
    table = query.files
    used = [row for row in table.rows if row.role != "unused" and not row.reason]
    label_role = "target" if table.with_role("target") else "mask"
    labelled = [row for row in used if row.role == label_role] or used
    training = [row for row in labelled if published_part(row.part) != "test"]
    patients = (row.patient for row in training or labelled)
    return _count_new(patients, known, is_private=table.has_dicom)


def _count_classified(query: _Query) -> int:
    """Return how many patients outside the folder's test set have a class or findings."""
    table = query.files
    labelled = [row for row in table.with_role("image") if row.category or table.findings]
    return len({row.patient for row in labelled if published_part(row.part) != "test"})


def _count_new(patients: Iterable[str], known: frozenset[str], *, is_private: bool) -> int:
    """Return how many different patients have no `patient_digest` that is `known`."""
    return sum(not is_among(known, name, name if is_private else None) for name in set(patients))


def _choose_experiments(query: _Query, table: FileTable) -> list[str]:
    """Return `unet` if the folder has masks, and `classes` if it has classes or findings.

    A folder with targets gets only `restoration`.
    """
    # Only the headers tell whether DICOM files in a folder per class include masks.
    has_dicom_classes = table.has_dicom and any(row.category for row in table.rows)
    if not (has_dicom_classes or find_spreadsheets(query.root)):
        return _experiments_for(table)
    if table.has_dicom:
        return _cached(_list_experiments, query)
    return _list_experiments(query)


def _list_experiments(query: _Query) -> list[str]:
    return _experiments_for(query.files)


def _experiments_for(table: FileTable) -> list[str]:
    if table.with_role("target"):
        return ["restoration"]
    if not (table.findings or any(row.category for row in table.rows)):
        return ["unet"]
    return ["unet", "classes"] if table.with_role("mask") else ["classes"]


def _used_files(root: Path, table: FileTable) -> UsedFiles:
    names = dict.fromkeys(file_of(row.path) for row in table.rows if row.role != "unused")
    elsewhere = [root / name for name in names if name.startswith(("/", ".")) or "/." in name]
    elsewhere += [file for path in elsewhere for file in detached_data_files(path)]
    # Without its suffix, a header such as a.mhd also stands for its voxels in a.raw.
    stems = {os.path.splitext(name)[0] for name in names}
    files = list_data_files(root)
    sizes = [files[name] for name in files if os.path.splitext(name)[0] in stems]
    sizes += map(os.path.getsize, filter(os.path.isfile, elsewhere))
    size = FolderSize(len(sizes), sum(sizes), max(sizes, default=0))
    return UsedFiles(size, list(map(str, elsewhere)))


def _choose_num_shards(size: FolderSize) -> int:
    """Return a power of two, so that more images seldom move the others to new shards."""
    num_full_shards = int(size.reading_gb / _GB_PER_SHARD)
    next_power_of_two = 1 << num_full_shards.bit_length()
    return min(max(2, next_power_of_two), MAX_SHARDS)
