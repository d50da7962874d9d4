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
from quorum.core.http import HttpClient, TemporaryError, TransferError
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
        # The files downloaded and the series completed. One that comes again is no progress.
        self._successes: set[Path | str] = set()
        self._missing: list[RemoteSeries] = []
        self._records: list[FileRecord] = []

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
        self._missing = list(wanted)
        retrying = self._client.retrying(self._config.attempts, f"the download {self._folder.name}")
        try:
            while self._missing:
                retrying(self._attempt, describe_progress)
        except TemporaryError as error:
            raise self._final_error(error) from error
        finally:
            self._file_pool.shutdown(cancel_futures=True)
            self._series_pool.shutdown(cancel_futures=True)
        return sorted(self._records, key=lambda record: (record.series_uid, record.name))

    def _attempt(self, describe_progress: Callable[[], str]) -> None:
        """Try each missing series once; raise a `TemporaryError` if that brought no progress."""
        successes_before = len(self._successes)
        jobs = [self._series_pool.submit(self._complete_series, each) for each in self._missing]
        interval_s = _PROGRESS_ON_TERMINAL_S if sys.stderr.isatty() else _PROGRESS_IN_LOG_S
        while wait(jobs, timeout=interval_s).not_done:
            LOG.info("%s", describe_progress())
        failures = {}
        for series, job in zip(self._missing, jobs, strict=True):
            try:
                self._records += job.result()
                self._successes.add(series.series_uid)
            except TransferError as error:
                failures[series] = error
        self._missing = list(failures)
        if len(self._successes) == successes_before:
            first = self._missing[0]
            raise TemporaryError(
                f"{len(failures)} series are incomplete, such as {first.series_uid}: "
                f"{failures[first]}"
            )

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
        self._successes.add(path)
        return record

    def _final_error(self, error: TemporaryError) -> InputError:
        series = self._missing[0]
        return InputError(
            f"the download failed after {self._config.attempts} attempts without progress: {error}",
            f"{series.num_instances} files with {series.num_bytes} bytes from "
            f"{self._config.endpoint or series.url}",
            "check your internet connection, and the server's URL if you have set source.endpoint; "
            "then run the same command again, which keeps the files that are complete",
        )


def _inspect_or_remove(path: Path, file: StoredFile) -> FileRecord:
    """Return a downloaded file's record. A damaged one is deleted, and raises a TransferError."""
    try:
        return inspect_file(path, file, series_uid=path.parent.name)
    except TransferError:
        path.unlink()
        raise
