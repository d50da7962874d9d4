"""The settings of a first study of a folder, chosen from its files."""

import os
from pathlib import Path

from quorum.core.files import list_files
from quorum.core.paths import CONFIG
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.data.datasets.folder.splits_file import SplitsFile
from quorum.folders.declarations import read_dataset_json
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FileTable, FolderQuery
from quorum.folders.listing import find_roles
from quorum.folders.names import plain_name
from quorum.folders.settings import FolderSettings, UnclearRolesError, read_settings

# ASSUME: a job of a few minutes reads 2 GB, and opening a file costs as much as 0.2 MB (choice).
_BYTES_PER_SHARD = 2e9
_BYTES_PER_OPENED_FILE = 2e5
_MIN_FOLDS = 2
_MAX_FOLDS = 5


def study_defaults(root: Path, folder_settings: FolderSettings, splits: SplitsFile | None) -> Block:
    """Return default settings for a study of a folder: config/folder.yaml, and some that suit it.

    The results folder, the number of shards and the experiments are chosen from its files. The
    number of folds is that of `splits`, if the user has such a file.

    Raises:
        InputError: If the roles of the folder's files are unclear.
    """
    query = FolderQuery(root, read_settings(root, folder_settings))
    try:
        table = find_roles(query)
    except UnclearRolesError:
        # This raises the same error, with patterns to paste.
        table = describe_folder(root, folder_settings).files
    # Unlike `resolve`, this keeps the name of a link.
    folder_name = plain_name(os.path.basename(os.path.abspath(query.root)))
    settings: Block = {
        "pathvars": {"results": f"results/studies/{folder_name}"},
        "experiments": _choose_experiments(table),
        "plan_shards": {"num_shards": _choose_num_shards(query.root)},
        "make_samples": {"spacing_mm": None},
    }
    # The browser page writes `start_from` when it saves corrected masks. A pretrained model is then
    # fine-tuned on them, for which two scans are enough.
    if read_dataset_json(query.root).get("start_from"):
        num_cases = len({row.case for row in table.with_role("mask")})
        settings["experiments"] = ["from_pretrained"]
        settings["split_patients"] = {"num_folds": min(max(num_cases, _MIN_FOLDS), _MAX_FOLDS)}
        settings["make_samples"] = {"spacing_mm": [1, 1, 1]}
    if splits:
        settings["split_patients"] = {"num_folds": splits.num_folds}
    return merge(settings, load_yaml(CONFIG / "folder.yaml"))


def _choose_experiments(table: FileTable) -> list[str]:
    """Return `unet` if the folder has masks, and `classes` if it has classes.

    DICOM's masks aren't known yet, because this runs whenever Snakemake starts.
    """
    has_classes = any(row.category for row in table.rows)
    if not has_classes:
        return ["unet"]
    return ["unet", "classes"] if table.with_role("mask") else ["classes"]


def _choose_num_shards(root: Path) -> int:
    """Return enough shards for a folder's files, at least 2.

    It is a power of two, so that more images seldom move the others to new shards.
    """
    cost_bytes = sum(file.size_bytes + _BYTES_PER_OPENED_FILE for file in list_files(root))
    num_full_shards = int(cost_bytes / _BYTES_PER_SHARD)
    next_power_of_two = 1 << num_full_shards.bit_length()
    return max(2, next_power_of_two)
