"""Download a shard: progress, and publishing its folder and tables once it is finished."""

import contextlib
import fcntl
import os
import shutil
import sys
import time
from pathlib import Path

import pandas as pd
import psutil

from quorum.core.errors import InputError
from quorum.core.files import raise_for_disk_error
from quorum.core.logs import LOG, log_counts
from quorum.images.limits import checked_uid
from quorum.sources.disk_space import check_disk, folder_size
from quorum.sources.download import Download
from quorum.sources.local_files import read_index


def download_shard(wanted: pd.DataFrame, args, script: str):
    """Download series and publish their folder and tables, all or nothing.

    If this fails, files downloaded so far stay in the partial folder.
    """
    run = starting_run()
    for uid in wanted["series_uid"]:
        checked_uid(uid, "list_series/series.csv")
    try:
        with only_job(args.partial / f"{args.out_folder.name}.lock"):
            records = fetch(wanted, args)
            if run is not None and not run.is_running():
                # Snakemake would delete a dead run's outputs, and download them again.
                raise InputError(
                    "the run that started this job has died",
                    "a live run to record the job's outputs",
                    f"run again: all series are kept, verified, in {args.partial}",
                )
            publish(records, args, script)
    except OSError as error:
        raise_for_disk_error(error, args.partial)
        raise
    with contextlib.suppress(OSError):
        args.partial.rmdir()
    log_counts("series", came_in=len(wanted), dropped={}, went_out=len(records))


def starting_run() -> psutil.Process | None:
    """Return the Snakemake process that started this one, or None if started by hand."""
    for process in psutil.Process().parents():
        with contextlib.suppress(psutil.Error):
            if any("snakemake" in os.path.basename(word) for word in process.cmdline()[:3]):
                return process
    return None


@contextlib.contextmanager
def only_job(path: Path):
    """Hold a lock file that the kernel releases when this process dies; wait if another has it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    while True:
        stream = open(path, "a")  # noqa: SIM115 (closed below, whichever way this ends)
        try:
            fcntl.flock(stream, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            LOG.info("waiting for another job on the same series (%s)", path)
            fcntl.flock(stream, fcntl.LOCK_EX)
        # The previous holder may have removed the file meanwhile, leaving the lock on nothing.
        if path.exists() and os.path.samestat(os.fstat(stream.fileno()), path.stat()):
            break
        stream.close()
    try:
        yield
    finally:
        path.unlink(missing_ok=True)
        stream.close()


def fetch(wanted: pd.DataFrame, args) -> dict:
    """Download a shard's series to the partial folder; return their records by UID."""
    shard = args.partial / args.out_folder.name
    shard.mkdir(parents=True, exist_ok=True)
    for left in shard.iterdir():
        if left.name not in set(wanted["series_uid"]):
            shutil.rmtree(left)
    shards = args.read("shards")
    if shards is None:
        row = {"shard": shard.name, "num_series": len(wanted), "num_nodules": 0}
        shards = pd.DataFrame([row | {"num_bytes": wanted["num_bytes"].sum()}])
    check_disk(shards, args)
    if args.source == "tcia":
        LOG.info("TCIA creates one zip per series while sending it: slower than source.kind idc")
    rows = list(wanted.itertuples(index=False))
    return Download(args).complete_all(rows, Progress(wanted, shards, args))


class Progress:
    """Progress, speed and time left of a download, based on the files on the disk."""

    def __init__(self, wanted: pd.DataFrame, shards: pd.DataFrame, args):
        self.wanted, self.shards, self.args = wanted, shards.set_index("shard")["num_bytes"], args
        self.every_s = 5.0 if sys.stderr.isatty() else 60.0
        self.start, self.before = time.monotonic(), self.bytes_there()

    def bytes_there(self) -> tuple[int, int]:
        """Return the bytes downloaded for this shard, and for all shards."""
        partial, tables = self.args.partial, self.args.out_files.parent
        whole = [shard for shard in self.shards.index if (tables / f"{shard}.csv").is_file()]
        own = folder_size(partial / self.args.out_folder.name)
        return own, int(self.shards[whole].sum()) + folder_size(partial)

    def line(self) -> str:
        """Return progress, speed and time left for the shard and in total."""
        passed_s, words = max(time.monotonic() - self.start, 1e-9), []
        totals = (self.wanted["num_bytes"].sum(), self.shards.sum())
        for there, before, total in zip(self.bytes_there(), self.before, totals, strict=True):
            rate = (there - before) / passed_s
            left = (
                f"about {max(total - there, 0) / rate / 60:.0f} min left" if rate > 0 else "waiting"
            )
            words.append(
                f"{there / 1e9:.2f} of {total / 1e9:.2f} GB, {rate / 1e6:.1f} MB/s, {left}"
            )
        return f"{self.args.out_folder.name}: {words[0]}; total {words[1]}"


def publish(records: dict, args, script: str):
    """Write both tables, and publish the shard's folder with one rename."""
    rows = [{"series_uid": uid, **vars(one)} for uid in sorted(records) for one in records[uid]]
    folder = args.partial / args.out_folder.name
    files = read_index(folder)[0].assign(data_kind="scan")
    files["path"] = [str(args.out_folder / path) for path in files["path"]]
    args.write(script, manifest=rows, files=files)
    shutil.rmtree(args.out_folder, ignore_errors=True)
    os.replace(folder, args.out_folder)
