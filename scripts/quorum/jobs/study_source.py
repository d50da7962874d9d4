"""What a study's data set needs and implies: its files, its mirror, and its earlier split."""

import os
from pathlib import Path

from quorum.cases.given_archives import is_packed, kept_unpacked
from quorum.cases.given_tables import is_table
from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.core.saved_listings import saved_for_jobs
from quorum.core.yaml_files import Block, merge
from quorum.data.datasets.folder import FolderSource
from quorum.data.download.catalog import ManualCollection, catalog_entry
from quorum.data.samples.source import SourceConfig
from quorum.jobs.results_folder import earlier_split_settings, ignores_found_splits
from quorum.study_config import PathVariables, StudyConfig


class MissingFilesError(InputError):
    """A study's data set can't be downloaded, and the user hasn't put it in place."""


def require_manual_files(source: SourceConfig) -> None:
    """Raise a MissingFilesError if a data set that users must get themselves isn't in place."""
    if source.manual_collection is None:
        return
    if source.root and Path(os.path.expandvars(source.root)).expanduser().exists():
        return
    entry = catalog_entry(CONFIG / "datasets.yaml", source.manual_collection)
    assert isinstance(entry, ManualCollection)
    raise MissingFilesError(
        f"{entry.title} isn't in {source.root or 'source.root'}, and can't be downloaded by Quorum",
        "the data set's unpacked files in that folder",
        f"get the files at {entry.ask_at} ({entry.licence}) and unpack them there or, if you "
        "already have a copy, set source.root in your config to its folder",
    )


def as_folder(source: SourceConfig) -> Block:
    """Return the settings that make a folder of a user's archive or table; none for other data."""
    if not isinstance(source, FolderSource):
        return {}
    root = source.require_root()
    if is_packed(root):
        return {"root": saved_for_jobs(f"unpacked {root}", lambda: kept_unpacked(root).as_posix())}
    return {"root": root.parent.as_posix(), "files": root.name} if is_table(root) else {}


def among_other_studies(defaults: Block, content: Block, source: FolderSource, name: str) -> Block:
    """Return a folder's defaults with the study's own results folder, and the earlier split."""
    if name:
        defaults["pathvars"]["results"] += f"_{name}"
    folders = PathVariables.parse(merge(defaults, content)["pathvars"], origin="pathvars")
    results = Path(folders.resolve("<results>"))
    split = saved_for_jobs(
        f"split {results} {source!r}", lambda: earlier_split_settings(results, source)
    )
    # The folds of a splits_final.json come first.
    if "num_folds" in defaults["split_patients"]:
        split.pop("num_folds", None)
    return merge(defaults, {"split_patients": split})


def keeps_own_split(config: StudyConfig) -> bool:
    """Return whether a folder's study ignores a file of splits that was found in the folder."""
    source = config.source
    return isinstance(source, FolderSource) and saved_for_jobs(
        f"found splits {config.results} {source!r}",
        lambda: ignores_found_splits(config.results, source, config.split_patients.from_file),
    )


def shared_mirror(ours: SourceConfig, theirs: SourceConfig) -> Block:
    """Return our settings for downloads, as far as they are set, if they serve another source."""
    if ours.endpoint and ours.download_url and ours.kind == theirs.kind:
        return {"endpoint": ours.endpoint}
    # Their `endpoint` is another kind of server than a bucket of the Imaging Data Commons.
    if any(source.kind == "tcia" or source.download_url for source in (ours, theirs)):
        return {}
    if theirs.series_rule != "download_images":
        return {}
    mirror = {
        "endpoint": ours.endpoint,
        "index": ours.index,
        "concurrent_shards": ours.concurrent_shards,
    }
    return {key: value for key, value in mirror.items() if value}
