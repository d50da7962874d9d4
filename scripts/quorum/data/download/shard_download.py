"""A shard's download: disk space, progress, and publishing its folder and tables once complete."""

import contextlib
import os
import shutil
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pandas as pd
import psutil

from quorum.core.errors import InputError
from quorum.core.files import lock_file, raise_for_disk_error, remove, sha256_file
from quorum.core.logs import LOG
from quorum.core.output_folders import check_output_folder, publish_folder
from quorum.core.tables import read_table, write_table
from quorum.data.download.disk_space import estimate_disk, folder_size, refuse_overflow
from quorum.data.download.manifest import FileRecord
from quorum.data.download.transfers import RemoteSeries
from quorum.data.download.verified import verified_folder, verified_manifest
from quorum.images.limits import checked_uid
from quorum.images.local_files import read_index


@dataclass(frozen=True)
class ShardPaths:
    """Where a shard is downloaded to.

    Attributes:
        partial: The folder of all shards' unfinished downloads.
        folder: The finished shard. Its name is the shard's.
        files: Its table `files`, beside those of the other shards.
        manifest: Its table `manifest`.
    """

    partial: Path
    folder: Path
    files: Path
    manifest: Path

    @property
    def name(self) -> str:
        """The shard's name."""
        return self.folder.name

    @property
    def unfinished(self) -> Path:
        """The shard's folder while it is downloaded."""
        return self.partial / self.name

    def finished_shards(self, names: Iterable[str]) -> list[str]:
        """Return which shards have been downloaded; their images may be deleted by now."""
        return [name for name in names if self.files.with_name(f"{name}.csv").is_file()]


@contextlib.contextmanager
def unfinished_shard(paths: ShardPaths, wanted: list[RemoteSeries]) -> Iterator[Path]:
    """Lock a shard, and yield its unfinished folder, with what earlier jobs got of `wanted`.

    After an error, the files stay there for the next job.

    Raises:
        InputError: If the finished folder isn't Quorum's, a UID is invalid, or the disk fails.
    """
    if paths.folder.exists():
        check_output_folder(paths.folder)
    # The UIDs become the names of folders, so an invalid one raises an error.
    for series in wanted:
        checked_uid(series.series_uid, "list_series/series.csv")
    try:
        with lock_file(paths.partial / f"{paths.name}.lock"):
            earlier = verified_folder(paths.folder)
            if earlier.is_dir() and not paths.unfinished.exists():
                earlier.rename(paths.unfinished)
            paths.unfinished.mkdir(parents=True, exist_ok=True)
            _remove_unwanted_series(paths.unfinished, wanted)
            yield paths.unfinished
    except OSError as error:
        raise_for_disk_error(error, paths.partial)
        raise
    # Fails while other shards are in it.
    with contextlib.suppress(OSError):
        paths.partial.rmdir()


def earlier_records(paths: ShardPaths, wanted: list[RemoteSeries]) -> list[FileRecord]:
    """Return an earlier job's records, if they are of the `wanted` series and the files match."""
    manifest = verified_manifest(paths.folder)
    if not manifest.is_file():
        return []
    table = read_table(manifest, "manifest").astype(object)
    manifest.unlink()
    records = [FileRecord(*row) for row in table.to_numpy(na_value=None)]
    if {each.series_uid for each in records} != {each.series_uid for each in wanted}:
        return []
    expected = {paths.unfinished / each.series_uid / each.name: each.sha256 for each in records}
    present = {path: sha256_file(path) for path in paths.unfinished.glob("*/*") if path.is_file()}
    return records if present == expected else []


def publish_shard(records: list[FileRecord], paths: ShardPaths) -> None:
    """Write the tables `manifest` and `files`, then rename the shard's folder to its final name."""
    files = read_index(paths.unfinished).files.assign(data_kind="scan")
    files["path"] = [str(paths.folder / path) for path in files["path"]]
    write_table([vars(record) for record in records], paths.manifest, "manifest")
    write_table(files, paths.files, "files")
    publish_folder(paths.unfinished, paths.folder)


def parent_snakemake() -> psutil.Process | None:
    """Return the Snakemake process that started this one, or None if it was started by hand."""
    for process in psutil.Process().parents():
        with contextlib.suppress(psutil.Error):
            # Its name is among the first three words, as in `python -m snakemake`.
            if any("snakemake" in os.path.basename(word) for word in process.cmdline()[:3]):
                return process
    return None


def check_disk(
    shards: pd.DataFrame, paths: ShardPaths, *, concurrent_shards: int, budget_gb: float | None
) -> None:
    """Log a run's peak disk space, and raise an InputError if it won't fit.

    Args:
        shards: Table `shard_sizes`.
        paths: Those of any of the shards.
        concurrent_shards: How many shards may have their images on the disk at a time.
        budget_gb: The most that the run may take; None for all free space.
    """
    # A finished shard's folder is next to its table `files`, and has the shard's name.
    image_folders = [paths.partial, *(paths.files.with_name(name) for name in shards["shard"])]
    estimate = estimate_disk(
        shards,
        concurrent=concurrent_shards,
        done=paths.finished_shards(shards["shard"]),
        present_gb=sum(folder_size(folder) for folder in image_folders) / 1e9,
    )
    free_gb = shutil.disk_usage(paths.partial).free / 1e9
    LOG.info(
        "%d series, %.1f GB to download; peak disk space %.1f GB (%d shards at once), %.1f GB free",
        estimate.num_series,
        estimate.fetched_gb,
        estimate.peak_gb,
        estimate.concurrent_shards,
        free_gb,
    )
    refuse_overflow(estimate, budget_gb=budget_gb, free_gb=free_gb)
    if budget_gb is not None:
        _refuse_pile_up(shards, paths, budget_gb)


class DownloadProgress:
    """Progress, speed and time left of a download, based on the files on the disk.

    Args:
        shard_bytes: The size of this shard's series.
        shards: Table `shard_sizes`.
        paths: Those of this shard.
    """

    def __init__(self, shard_bytes: int, shards: pd.DataFrame, paths: ShardPaths) -> None:
        self._shard_bytes = shard_bytes
        self._bytes_by_shard = shards.set_index("shard")["num_bytes"]
        self._paths = paths
        self._started = time.monotonic()
        self._shard_bytes_at_start = folder_size(paths.unfinished)
        self._all_bytes_at_start = self._all_bytes_present()

    def line(self) -> str:
        """Return progress, speed and time left, for the shard and in total."""
        shard = self._describe(
            folder_size(self._paths.unfinished), self._shard_bytes_at_start, self._shard_bytes
        )
        total = self._describe(
            self._all_bytes_present(), self._all_bytes_at_start, int(self._bytes_by_shard.sum())
        )
        return f"{self._paths.name}: {shard}; total {total}"

    def _all_bytes_present(self) -> int:
        """Return the bytes downloaded so far, in all shards. Deleted images count too."""
        finished = self._paths.finished_shards(self._bytes_by_shard.index)
        return int(self._bytes_by_shard[finished].sum()) + folder_size(self._paths.partial)

    def _describe(self, present_bytes: int, bytes_at_start: int, total_bytes: int) -> str:
        """Return a text like "1.20 of 5.00 GB, 12.5 MB/s, about 5 min left"."""
        elapsed_s = max(time.monotonic() - self._started, 1e-9)
        bytes_per_s = (present_bytes - bytes_at_start) / elapsed_s
        outlook = "waiting"
        if bytes_per_s > 0:
            minutes_left = max(total_bytes - present_bytes, 0) / bytes_per_s / 60
            outlook = f"about {minutes_left:.0f} min left"
        amount = f"{present_bytes / 1e9:.2f} of {total_bytes / 1e9:.2f} GB"
        return f"{amount}, {bytes_per_s / 1e6:.1f} MB/s, {outlook}"


def _refuse_pile_up(shards: pd.DataFrame, paths: ShardPaths, budget_gb: float) -> None:
    """Raise an InputError if this shard, with the other shards' images, exceeds the disk budget.

    With `--keep-going`, a shard whose samples failed keeps its images, yet the next one starts.
    """
    is_this_shard = shards["shard"] == paths.name
    others = [paths.files.with_name(name) for name in shards["shard"][~is_this_shard]]
    present_gb = sum(folder_size(folder) for folder in others) / 1e9
    shard_gb = float(shards["num_bytes"][is_this_shard].sum()) / 1e9
    if present_gb + shard_gb > budget_gb:
        raise InputError(
            f"the next batch of downloads ({paths.name}, {shard_gb:.1f} GB) would exceed your "
            f"limit on disk space, because {present_gb:.1f} GB of earlier downloads are still in "
            f"{paths.files.parent}; they are only deleted once they have been preprocessed",
            f"at most {budget_gb:.1f} GB on the disk (the setting source.disk_budget_gb)",
            "run `quorum status` to see why their preprocessing (check_images or make_samples) "
            "failed, and correct that; or delete the earlier downloads from that folder",
        )


def _remove_unwanted_series(folder: Path, wanted: list[RemoteSeries]) -> None:
    """Remove the series that a run with another cohort left in a shard's folder."""
    wanted_uids = {series.series_uid for series in wanted}
    for series_folder in folder.iterdir():
        if series_folder.name not in wanted_uids:
            remove(series_folder)
