"""Download a shard's series to verified folders, resuming after a killed job.

Verified files are never downloaded again. Missing or wrong ones are, with growing pauses, until
several attempts in a row brought no new file.
"""

import random
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.sources.manifest import FileRecord, check_listing, doubled_instance, inspect_or_remove
from quorum.sources.nbia import fetch_archive
from quorum.sources.s3 import list_files
from quorum.sources.transfers import HttpClient, StoredFile, TransferError

# Pauses before another attempt, doubled each time, plus up to as much again at random [s].
FIRST_PAUSE_S = 0.5
LONGEST_PAUSE_S = 60.0
SERIES_AT_ONCE = 4  # so that files arrive while the next series is listed; TCIA allows no more


class Download:
    """Downloads series to `<partial>/<shard>/<series_uid>/`, with download_images' flags."""

    def __init__(self, args):
        self.args, self.shard = args, args.partial / args.out_folder.name
        self.client = HttpClient(args.stall_s, args.workers + SERIES_AT_ONCE)
        self.series = ThreadPoolExecutor(SERIES_AT_ONCE)
        self.files = ThreadPoolExecutor(args.workers)
        self.num_fetched = 0

    def complete_all(self, rows: list, progress) -> dict:
        """Return the FileRecords of every series by its UID, once all are complete."""
        records, futile = {}, 0
        try:
            while pending := [row for row in rows if row.series_uid not in records]:
                before, reasons = self.num_fetched, []
                jobs = [self.series.submit(self.complete_series, row) for row in pending]
                while wait(jobs, timeout=progress.every_s).not_done:
                    LOG.info("%s", progress.line())
                for row, job in zip(pending, jobs, strict=True):
                    try:
                        records[row.series_uid] = job.result()
                    except TransferError as error:
                        reasons.append((row, str(error)))
                has_come = self.num_fetched > before or len(reasons) < len(pending)
                futile = 1 if has_come else futile + 1
                if reasons:
                    self.pause_or_raise(reasons, futile)
        finally:
            for pool in (self.files, self.series):
                pool.shutdown(cancel_futures=True)
        return records

    def complete_series(self, row) -> list[FileRecord]:
        """Download what a series lacks, and return its files' records; raise TransferError."""
        folder = self.shard / row.series_uid
        folder.mkdir(exist_ok=True)
        if self.args.source == "tcia":
            stored = fetch_archive(self.client, self.args.endpoint, row, folder)
        else:
            stored = list_files(self.client, self.args.endpoint, row)
        check_listing(stored, num_instances=row.num_instances, num_bytes=row.num_bytes)
        jobs = [self.files.submit(self.complete_file, folder, item) for item in stored]
        wait(jobs)  # also if one fails, so that the next attempt doesn't overlap with this one
        records = [job.result() for job in jobs]
        if doubled := doubled_instance(records):
            for item in stored:
                (folder / item.name).unlink()
            raise TransferError(doubled)
        for path in set(folder.iterdir()) - {folder / item.name for item in stored}:
            path.unlink()
        return records

    def complete_file(self, folder: Path, item: StoredFile) -> FileRecord:
        """Return a file's record; download it if it is missing or damaged."""
        path = folder / item.name
        if path.is_file():
            try:
                return inspect_or_remove(path, item, folder.name)
            except TransferError:
                if not item.url:  # just unpacked from an archive
                    raise
        self.client.fetch(item.url, path, limit=item.num_bytes)
        record = inspect_or_remove(path, item, folder.name)
        self.num_fetched += 1
        return record

    def pause_or_raise(self, reasons: list, futile: int):
        """Pause before the next attempt, or raise after too many futile ones."""
        row, reason = reasons[0]
        if futile >= self.args.attempts:
            raise InputError(
                f"{len(reasons)} series are incomplete after {futile} attempts without progress, "
                f"the first {row.series_uid} ({reason})",
                f"{row.num_instances} files with {row.num_bytes} bytes from "
                f"{self.args.endpoint or row.url}",
                "check the network and source.endpoint, and run again: complete files are kept",
            )
        pause_s = min(LONGEST_PAUSE_S, FIRST_PAUSE_S * 2 ** (futile - 1)) * (1 + random.random())
        LOG.info("%s: %d series incomplete, the first %s (%s); trying again in %.1f s",
                 self.shard.name, len(reasons), row.series_uid, reason, pause_s)  # fmt: skip
        time.sleep(pause_s)
