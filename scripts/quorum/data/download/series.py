"""Download series to verified folders, resuming after a killed job.

Verified files are never downloaded again. Missing or wrong ones are, with growing pauses, until
several attempts in a row brought no new file.
"""

import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Literal

from pydantic import Field, PositiveFloat, PositiveInt

from quorum.core.errors import InputError
from quorum.core.http import HttpClient, TransferError
from quorum.core.logs import LOG
from quorum.core.settings import Settings
from quorum.data.download import nbia, s3
from quorum.data.download.manifest import (
    FileRecord,
    check_listing,
    describe_duplicate_instance,
    inspect_file,
)
from quorum.data.download.transfers import RemoteSeries, StoredFile

# So that files arrive while the next series is listed. TCIA allows no more.
_SERIES_AT_ONCE = 4
_PROGRESS_ON_TERMINAL_S = 5.0
_PROGRESS_IN_LOG_S = 60.0


class DownloadConfig(Settings):
    """Where series are downloaded from, and how persistently."""

    source: Literal["idc", "tcia"]
    """The archive: the Imaging Data Commons, or The Cancer Imaging Archive, which is slower."""
    endpoint: str | None = Field(default=None, pattern="^https?://")
    """URL of another server than the public one."""
    workers: PositiveInt = 16
    """Number of files that are downloaded at a time."""
    attempts: PositiveInt = 6
    """Number of attempts in a row that may bring no new file."""
    stall_s: PositiveFloat = 60.0
    """Time without a byte after which a transfer is aborted [s]."""


class SeriesDownload:
    """One download of series, to `<folder>/<series_uid>/`."""

    def __init__(self, folder: Path, config: DownloadConfig) -> None:
        self._folder = folder
        self._config = config
        # `run` retries whole series, since their files can also arrive damaged.
        self._client = HttpClient(config.stall_s, config.workers + _SERIES_AT_ONCE, attempts=1)
        self._series_pool = ThreadPoolExecutor(_SERIES_AT_ONCE)
        self._file_pool = ThreadPoolExecutor(config.workers)
        # Counts files downloaded and series completed. If it grows, an attempt made progress.
        self._num_successes = 0

    def run(
        self, wanted: Sequence[RemoteSeries], describe_progress: Callable[[], str]
    ) -> list[FileRecord]:
        """Download the series, retrying those that fail; return the records of all their files.

        The records are sorted by series and file name.

        Args:
            wanted: The series. What the folder already holds of them is verified and kept.
            describe_progress: Returns a line for the log.

        Raises:
            InputError: After too many attempts without progress.
        """
        records: list[FileRecord] = []
        num_futile_attempts = 0
        try:
            while wanted:
                successes_before = self._num_successes
                new_records, failures = self._attempt(wanted, describe_progress)
                records += new_records
                # An attempt with progress resets the count, but then counts as the first futile
                # one itself. That gives the shortest pause.
                if self._num_successes > successes_before:
                    num_futile_attempts = 0
                num_futile_attempts += 1
                if failures:
                    self._pause_or_give_up(failures, num_futile_attempts)
                wanted = list(failures)
        finally:
            self._file_pool.shutdown(cancel_futures=True)
            self._series_pool.shutdown(cancel_futures=True)
        return sorted(records, key=lambda record: (record.series_uid, record.name))

    def _attempt(
        self, wanted: Sequence[RemoteSeries], describe_progress: Callable[[], str]
    ) -> tuple[list[FileRecord], dict[RemoteSeries, TransferError]]:
        """Try each series once; return the files of the complete ones, and why others failed."""
        jobs = [self._series_pool.submit(self._complete_series, series) for series in wanted]
        interval_s = _PROGRESS_ON_TERMINAL_S if sys.stderr.isatty() else _PROGRESS_IN_LOG_S
        while wait(jobs, timeout=interval_s).not_done:
            LOG.info("%s", describe_progress())
        records = []
        failures = {}
        for series, job in zip(wanted, jobs, strict=True):
            try:
                records += job.result()
                self._num_successes += 1
            except TransferError as error:
                failures[series] = error
        return records, failures

    def _complete_series(self, series: RemoteSeries) -> list[FileRecord]:
        """Download what a series lacks, and return its files' records."""
        folder = self._folder / series.series_uid
        folder.mkdir(exist_ok=True)
        if self._config.source == "tcia":
            # This downloads the files too, so the jobs below only verify them.
            files = nbia.fetch_archive(self._client, self._config.endpoint, series, folder)
        else:
            files = s3.list_files(self._client, self._config.endpoint, series)
        check_listing(files, num_instances=series.num_instances, num_bytes=series.num_bytes)

        jobs = [self._file_pool.submit(self._complete_file, folder, file) for file in files]
        # Wait for all files even if one fails, so that two attempts never overlap.
        wait(jobs)
        records = [job.result() for job in jobs]
        paths = {folder / file.name for file in files}
        # If two files hold the same instance, the next attempt starts from an empty series.
        if duplicate_message := describe_duplicate_instance(records):
            for path in paths:
                path.unlink()
            raise TransferError(duplicate_message)
        for leftover in set(folder.iterdir()) - paths:
            leftover.unlink()
        return records

    def _complete_file(self, folder: Path, file: StoredFile) -> FileRecord:
        """Return a file's record; download it if it is missing or damaged."""
        path = folder / file.name
        if path.is_file():
            try:
                return _inspect_or_remove(path, file)
            except TransferError:
                # A file from an archive can only come again with the whole archive.
                if not file.url:
                    raise
        self._client.fetch(file.url, path, limit=file.num_bytes)
        record = _inspect_or_remove(path, file)
        self._num_successes += 1
        return record

    def _pause_or_give_up(
        self, failures: dict[RemoteSeries, TransferError], num_futile_attempts: int
    ) -> None:
        """Wait before the next attempt, longer each time; after too many, raise an InputError."""
        series, error = next(iter(failures.items()))
        if num_futile_attempts >= self._config.attempts:
            raise InputError(
                f"the download failed: {len(failures)} series are incomplete after "
                f"{num_futile_attempts} attempts without progress, such as {series.series_uid} "
                f"({error})",
                f"{series.num_instances} files with {series.num_bytes} bytes from "
                f"{self._config.endpoint or series.url}",
                "check your internet connection, and the server's URL if you have set "
                "source.endpoint; then run the same command again, which keeps the files that are "
                "complete",
            ) from error
        problem = (
            f"the download of {len(failures)} series is incomplete, such as {series.series_uid} "
            f"({error})"
        )
        self._client.pause(f"{self._folder.name}: {problem}", num_futile_attempts)


def _inspect_or_remove(path: Path, file: StoredFile) -> FileRecord:
    """Return a downloaded file's record. A damaged one is deleted, and raises a TransferError."""
    try:
        return inspect_file(path, file, series_uid=path.parent.name)
    except TransferError:
        path.unlink()
        raise
