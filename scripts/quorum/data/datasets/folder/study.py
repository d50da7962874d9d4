"""The settings of a first study of a folder, chosen from its files."""

import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from quorum.cases.settings import FolderSettings
from quorum.config.cohort import SplitConfig
from quorum.config.samples import MAX_SHARDS
from quorum.core.content_digests import content_digest
from quorum.core.files import sha256_text, write_text
from quorum.core.paths import CONFIG, STUDIES
from quorum.core.walking import list_data_files
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.data.datasets.folder.splits_file import SplitsFile
from quorum.data.samples.patient_ids import is_among
from quorum.data.samples.source import FolderSize
from quorum.folders.outline import FolderOutline, Patients
from quorum.images.volume_files import detached_data_files
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.names.files import plain_name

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


def study_defaults(
    root: Path,
    folder_settings: FolderSettings,
    splits: SplitsFile | None,
    *,
    has_cubes: bool = False,
) -> Block:
    """Return default settings for a study of a folder: config/folder.yaml, and some that suit it.

    The results folder, the number of shards and the experiments are chosen from its files. The
    number of folds is that of `splits`, if the user has such a file. Without one, a few patients
    are all trained on. Sparse masks can't score a model, so their patients don't count.

    Raises:
        InputError: If the roles of the folder's files are unclear.
    """
    folder = FolderOutline.of(root, folder_settings)
    size = _used_files(folder).size
    # Unlike `resolve`, this keeps the name of a link.
    folder_name = plain_name(os.path.basename(os.path.abspath(root)))
    settings: Block = {
        "pathvars": {"results": (STUDIES / folder_name).as_posix()},
        "experiments": _cached_if_dicom(_choose_experiments, folder),
        "plan_shards": {"num_shards": _choose_num_shards(size)},
        "make_samples": {"spacing_mm": None},
    }
    if splits:
        settings["split_patients"] = {"num_folds": splits.num_folds}
    if _has_too_few_to_score(folder, is_split_given=bool(splits) or folder.has_folds):
        settings["run_folds"] = []
    if "classes" in settings["experiments"]:
        holds_out_a_fold = "run_folds" not in settings
        # Patients with sparse masks are in no fold.
        settings["cross_validates_probes"] = holds_out_a_fold or (
            not folder.may_be_sparse and _cached(_count_classified, folder) >= MIN_PATIENTS
        )
    defaults = merge(settings, load_yaml(CONFIG / "folder.yaml"))
    if has_cubes:
        # This block is meant for whole images. With cubes, it would ask for a segmenter's maps.
        del defaults["explain_predictions"]
    return defaults


def has_too_few_new_patients(
    root: Path, folder_settings: FolderSettings, known: frozenset[str]
) -> bool:
    """Return whether too few patients to hold out a fold remain without the `known` ones.

    These are given by their `patient_digest`. Folds that the folder itself has are always kept.
    """
    folder = FolderOutline.of(root, folder_settings)
    return not folder.has_folds and _has_too_few_to_score(folder, known, is_split_given=False)


def count_new_patients(root: Path, folder_settings: FolderSettings, known: frozenset[str]) -> int:
    """Return the number of labelled patients whose `patient_digest` isn't `known`."""
    return _cached_if_dicom(_count_patients, FolderOutline.of(root, folder_settings), known)


def cached_for_folder[ResultT](
    root: Path, folder_settings: FolderSettings, key: str, compute: Callable[[], ResultT]
) -> ResultT:
    """Return `compute()`, which is kept under a key until a file or a setting changes."""
    state = json.dumps([key, content_digest([root]), folder_settings.model_dump_json()])
    cache = _COUNTS_FOLDER / sha256_text(state)
    if not cache.is_file():
        write_text(cache, json.dumps(compute()))
    result: ResultT = json.loads(cache.read_text(encoding="utf-8"))
    return result


def has_objects(root: Path, folder_settings: FolderSettings) -> bool:
    """Return whether a folder's labels are instances or boxes. No image is read."""
    return FolderOutline.of(root, folder_settings).has_objects


def find_used_files(root: Path, folder_settings: FolderSettings) -> UsedFiles:
    """Return the size of a folder's images and masks, and those that are elsewhere."""
    return _used_files(FolderOutline.of(root, folder_settings))


def _has_too_few_to_score(
    folder: FolderOutline, known: frozenset[str] = frozenset(), *, is_split_given: bool
) -> bool:
    """Return whether there are too few patients to hold out a fold, besides the `known` ones."""
    if folder.has_targets:
        # A restoration needs few patients, and even one more shows whether it beats a filter.
        return not is_split_given and _cached(_count_patients, folder, known) < _NUM_FOLDS
    if folder.may_be_sparse:
        num_needed = 1 if is_split_given else _MIN_PATIENTS_TO_HOLD_OUT
        return _cached(_count_patients_without_sparse, folder, known) < num_needed
    if is_split_given:
        return False
    return _cached_if_dicom(_count_patients, folder, known) < _MIN_PATIENTS_TO_HOLD_OUT


def _cached[ResultT](
    compute: Callable[..., ResultT], folder: FolderOutline, *sets: frozenset[str]
) -> ResultT:
    """Return `compute(folder, *sets)`, which is kept until a file or a setting changes.

    It is needed whenever Snakemake starts, but has to read all DICOM headers, or all masks.
    """
    key = json.dumps([compute.__name__, *map(sorted, sets)])
    return cached_for_folder(folder.root, folder.settings, key, lambda: compute(folder, *sets))


def _cached_if_dicom[ResultT](
    compute: Callable[..., ResultT], folder: FolderOutline, *sets: frozenset[str]
) -> ResultT:
    return _cached(compute, folder, *sets) if folder.has_dicom else compute(folder, *sets)


def _count_patients(folder: FolderOutline, known: frozenset[str]) -> int:
    return _count_new(folder.labelled_patients(), known)


def _count_patients_without_sparse(folder: FolderOutline, known: frozenset[str]) -> int:
    return _count_new(folder.fully_labelled_patients(), known)


def _count_classified(folder: FolderOutline) -> int:
    return len(folder.classified_patients().names)


def _count_new(patients: Patients, known: frozenset[str]) -> int:
    """Return how many patients have no `patient_digest` that is `known`."""
    names, is_private = patients
    return sum(not is_among(known, name, name if is_private else None) for name in names)


def _choose_experiments(folder: FolderOutline) -> list[str]:
    """Return `unet` if the folder has masks, and `classes` if it has classes or findings.

    A folder with targets gets only `restoration`.
    """
    labels = folder.labels()
    if labels.has_targets:
        return ["restoration"]
    if not labels.has_classes:
        return ["unet"]
    return ["unet", "classes"] if labels.has_masks else ["classes"]


def _used_files(folder: FolderOutline) -> UsedFiles:
    root, names = folder.root, folder.used_files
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
