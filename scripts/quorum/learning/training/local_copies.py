"""One copy of the shards on a node's local disk, for all processes on that node."""

import atexit
import contextlib
import copy
import fcntl
import os
import shutil
import sys
from pathlib import Path

from quorum.core.files import sha256_text
from quorum.core.logs import LOG
from quorum.data.samples.shards import SampleSet

# Other jobs on a node also use its disk: require 10 % more space than the shards need.
_DISK_MARGIN = 1.1


def copy_to_local_disk(samples: SampleSet) -> SampleSet:
    """Return the samples with their shards copied to the node's local disk, if it has the space.

    Clusters set $TMPDIR to that disk. /tmp doesn't count: it is the default on every machine, and
    often in memory. The first process makes the copies, and the last one to end deletes them.
    """
    if sys.platform == "darwin":
        # macOS always sets $TMPDIR, to the disk that has the shards.
        return samples
    local_disk = Path(os.environ.get("TMPDIR", "/tmp"))
    if not local_disk.is_dir() or local_disk.resolve() == Path("/tmp").resolve():
        return samples

    shards = [Path(path).resolve() for path in samples.paths]
    versions = [(str(path), path.stat().st_size, path.stat().st_mtime_ns) for path in shards]
    folder = local_disk / f"quorum_shards_{sha256_text(str([os.getuid(), *versions]))[:16]}"
    copies = [folder / f"{number:02d}_{path.name}" for number, path in enumerate(shards)]
    descriptor = None
    try:
        descriptor = _join(folder)
        _copy_missing(dict(zip(shards, copies, strict=True)), folder)
    except OSError as error:
        LOG.info("shards not copied: %s", error)
        if descriptor is not None:
            _leave(folder, descriptor)
        return samples
    atexit.register(_leave, folder, descriptor)

    samples.close()
    local_samples = copy.copy(samples)
    local_samples.paths = list(map(str, copies))
    return local_samples


def _join(folder: Path) -> int:
    """Create a folder if need be, and return a descriptor whose lock prevents its deletion."""
    while True:
        folder.mkdir(mode=0o700, exist_ok=True)
        # The last user may delete the folder at any moment before it is locked.
        with contextlib.suppress(FileNotFoundError):
            descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            if os.fstat(descriptor).st_uid != os.getuid():
                os.close(descriptor)
                raise PermissionError(f"{folder} belongs to another user")
            fcntl.flock(descriptor, fcntl.LOCK_SH)
            if os.fstat(descriptor).st_nlink:
                return descriptor
            os.close(descriptor)


def _leave(folder: Path, descriptor: int) -> None:
    """Give up the lock of `_join`, and delete the folder if nobody else has one."""
    fcntl.flock(descriptor, fcntl.LOCK_UN)
    with contextlib.suppress(OSError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if os.fstat(descriptor).st_nlink:
            shutil.rmtree(folder)
    os.close(descriptor)


def _copy_missing(copies: dict[Path, Path], folder: Path) -> None:
    """Copy each shard to its place in a folder, unless another process has; one does at a time."""
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        missing = [shard for shard, target in copies.items() if not target.exists()]
        size_mb = sum(shard.stat().st_size for shard in missing) / 1e6
        free_mb = shutil.disk_usage(folder).free / 1e6
        if size_mb * _DISK_MARGIN > free_mb:
            raise OSError(
                f"they take {size_mb:.1f} MB, and {free_mb:.1f} MB are free in {folder.parent}"
            )
        for shard in missing:
            shutil.copyfile(shard, folder / "partial").replace(copies[shard])
    LOG.info("%d shards, %.1f MB, copied to %s", len(missing), size_mb, folder)
