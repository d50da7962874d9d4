"""Samples for training: all in memory on the device, or read from shards batch by batch.

In memory, a nodule's cube takes 4 bytes per voxel (image int16, readers and coverage uint8; two
more with STAPLE): 1.0 MB for (40, 80, 80), 0.9 GB for all 897 nodules. Of larger sets, only the
crops of each batch are read, by worker processes that open the shards themselves.
"""

import atexit
import copy
import functools
import hashlib
import math
import os
import shutil
import signal
import sys
import tempfile
import traceback
from dataclasses import dataclass, replace
from multiprocessing.reduction import ForkingPickler
from pathlib import Path

import numpy as np
import torch
from torch.multiprocessing.reductions import reduce_tensor

from quorum.core.command import LOG
from quorum.core.errors import InputError
from quorum.training import processes
from quorum.training.processes import lost_processes_told

ARRAYS = ("image", "readers", "coverage")
# Needed by every draw and crop; position, clinical data and patient only if they were added.
COMMON = (
    "num_readers", "reader_bits", "coverage_box", "size_vox", "sha256", "position", "clinical",
    "patient",
)  # fmt: skip
# Socket paths have at most 103 bytes (macOS; Linux: 107), minus what multiprocessing appends.
MAX_SOCKET_FOLDER_BYTES = 103 - len("/pymp-12345678/listener-12345678")
# Smaller sets are read faster than worker processes start.
MIN_SAMPLES_FOR_WORKERS = 64
SMALL_VOX = 64 * 64  # such as digits: there can be many thousands
# ASSUME: samples may use half of the available memory; the rest is for the network.
MEMORY_SHARE = 0.5
# What a voxel of a CT needs with all its masks, including those computed from them.
BYTES_PER_VOX = 7
# Other jobs on a node also use its disk: require 10 % more space than the shards need.
ROOM = 1.1


@dataclass
class Store:
    """Samples in memory, or only crops of them."""

    sample_id: list
    arrays: dict  # name to a tensor (n, .., z, y, x), as stored in the shards; all on one device
    columns: dict  # name to a tensor (n, ..) of numbers; always in the CPU's memory
    shape_vox: tuple = ()  # of whole samples, (z, y, x); crops begin at the column `corner`

    def __post_init__(self):
        """By default, the arrays are whole samples of the same size."""
        self.shape_vox = self.shape_vox or tuple(next(iter(self.arrays.values())).shape[-3:])
        own = {"size_vox": torch.tensor(self.shape_vox).expand(len(self), 3)}
        if "num_readers" in self.columns:
            own["reader_bits"] = (1 << self.columns["num_readers"].int()) - 1
        self.columns = {**own, **self.columns}

    def __len__(self):
        """Return the number of samples."""
        return len(self.sample_id)

    def to(self, device):
        """Return the store on another device."""
        moved = {name: one.to(device, non_blocking=True) for name, one in self.arrays.items()}
        return replace(self, arrays=moved)

    def pin_memory(self):
        """Return the store in page-locked memory, so that copies to a GPU run asynchronously."""
        return replace(self, arrays={name: one.pin_memory() for name, one in self.arrays.items()})

    def part(self, first: int, last: int):
        """Return the samples from `first` to before `last`."""
        arrays = {name: one[first:last] for name, one in self.arrays.items()}
        columns = {name: one[first:last] for name, one in self.columns.items()}
        return Store(self.sample_id[first:last], arrays, columns, self.shape_vox)


class StreamedStore:
    """The same as Store, but arrays are read from the shards when they are needed, and kept."""

    def __init__(self, samples, indices, *, arrays=ARRAYS, columns=(), device="cpu"):
        self.samples, self.indices, self.device = samples, list(indices), device
        self.names = {"arrays": arrays, "columns": columns}
        self.sample_id = [str(samples.sample_id[k]) for k in self.indices]
        self.columns = read_columns(samples, self.indices, columns)
        self.shape_vox = tuple(samples.shape_vox)

    def __len__(self):
        """Return the number of samples."""
        return len(self.indices)

    @functools.cached_property
    def arrays(self) -> dict:
        """The whole samples' arrays, on the device."""
        return load_store(self.samples, self.indices, device=self.device, **self.names).arrays

    def to(self, device):
        """Return a store that loads its samples to another device."""
        return StreamedStore(self.samples, self.indices, device=device, **self.names)

    def part(self, first: int, last: int):
        """Return the samples from `first` to before `last`."""
        if "arrays" in vars(self):
            # They are loaded, and may have been changed since: a scan can be restored, for example.
            loaded = Store(self.sample_id, self.arrays, self.columns, self.shape_vox)
            return loaded.part(first, last)
        some = self.indices[first:last]
        return StreamedStore(self.samples, some, device=self.device, **self.names)

    def crops(self, rows, boxes, within) -> Store:
        """Return boxes (n, 2, 3) of the samples `rows`; images repeat the edges of `within`."""
        arrays = {}
        for name in self.names["arrays"]:
            parts = [
                self.samples.crop(name, self.indices[row], *box, edge if name == "image" else None)
                for row, box, edge in zip(rows.tolist(), boxes.numpy(), within.numpy(), strict=True)
            ]
            arrays[name] = torch.from_numpy(np.stack(parts)).to(self.device)
        columns = {name: one[rows] for name, one in self.columns.items()} | {"corner": boxes[:, 0]}
        return Store([self.sample_id[row] for row in rows], arrays, columns, self.shape_vox)


def read_each(read, items, num_workers: int, **options):
    """Yield what `read` returns for each item; worker processes read ahead, if there are any."""
    # Without worker processes, the timeout must be 0.
    wait_s = processes.SAMPLES_S if num_workers else 0.0
    options |= {"num_workers": num_workers, "timeout": wait_s, "worker_init_fn": start_worker}
    options["collate_fn"] = functools.partial(read_or_error, read)
    if num_workers:
        options["multiprocessing_context"] = processes.START_METHOD
    for found in torch.utils.data.DataLoader(items, batch_size=None, **options):
        if isinstance(found, Exception):
            raise found
        yield found


def read_or_error(read, item):
    """Return what is read, or a worker's error: DataLoader would change its type and message."""
    try:
        return read(item)
    except Exception as error:
        if torch.utils.data.get_worker_info() is None:
            raise
        return _sendable(error)


def _sendable(error: Exception) -> Exception:
    """Return an error with its traceback as a note, in a form that reaches the main process."""
    frames = "".join(traceback.format_exception(error))
    try:
        ForkingPickler.loads(ForkingPickler.dumps(error))
    except Exception:  # whatever its class raises; the queue would drop it, and the run would wait
        error = RuntimeError(f"{type(error).__name__}: {error}")
    error.add_note(f"In a data loading process:\n{frames}")
    return error


def start_worker(_):
    """Set up a worker process that reads samples: ignore SIGTERM, and use a short socket path.

    SIGTERM is sent to a job's whole process group, but workers are needed until the checkpoint is
    written; they always end with the main process. Tensors are passed through a socket in the
    temporary folder. If its path is too long, as a cluster's $TMPDIR can be, they would be lost
    without an error, and the run would hang. Small tensors are copied, which is quicker.
    """
    ForkingPickler.register(torch.Tensor, lambda one: (
        (torch.from_numpy, (one.numpy(),)) if one.nbytes < 1 << 20 else reduce_tensor(one)
    ))  # fmt: skip
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    if len(os.fsencode(tempfile.gettempdir())) > MAX_SOCKET_FOLDER_BYTES:
        tempfile.tempdir = "/tmp"


def load_store(samples, indices, *, arrays=ARRAYS, columns=(), device="cpu", workers=0):
    """Read the chosen samples of a SampleSet into memory, as a Store; small samples all at once."""
    names = [str(samples.sample_id[k]) for k in indices]
    if len(indices) >= MIN_SAMPLES_FOR_WORKERS and math.prod(samples.shape_vox) <= SMALL_VOX:
        found = {name: torch.from_numpy(samples.all_arrays(name, indices)) for name in arrays}
        return Store(names, found, read_columns(samples, indices, columns)).to(device)
    found = dict.fromkeys(arrays)
    num_workers = workers if len(indices) >= MIN_SAMPLES_FOR_WORKERS else 0
    read = functools.partial(read_arrays, samples, arrays)
    with lost_processes_told():
        for row, one in enumerate(read_each(read, list(indices), num_workers)):
            for name, array in one.items():
                if row == 0:
                    shape = (len(indices), *array.shape)
                    found[name] = torch.empty(shape, dtype=array.dtype, device=device)
                found[name][row].copy_(array)
    return Store(names, found, read_columns(samples, indices, columns))


def read_arrays(samples, names, index: int) -> dict:
    """Return a sample's arrays by name."""
    return {name: torch.from_numpy(samples.array(name, index)) for name in names}


def read_columns(samples, indices, names) -> dict:
    """Return the chosen samples' numeric columns by name, including COMMON."""
    if missing := set(names) - set(samples.columns):
        raise InputError(f"the samples have no {min(missing)}", "a data set that has it",
                         "choose another experiment for this data set")  # fmt: skip
    names = [*(name for name in COMMON if name in samples.columns), *names]
    return {name: torch.from_numpy(samples.columns[name][indices]) for name in names}


def store_digest(*stores) -> str:
    """Return a digest of ids, arrays and columns; the shards know that of each sample's arrays."""
    total = hashlib.sha256()
    for store in stores:
        total.update(" ".join(store.sample_id).encode())
        for name, values in sorted(store.columns.items()):
            total.update(name.encode() + values.numpy().tobytes())
    return total.hexdigest()


def fits_memory(
    num_samples: int,
    shape_vox: tuple[int, ...],
    *,
    device: str,
    memory_mb: int | None = None,
    num_processes: int = 1,
    bytes_per_vox: float = BYTES_PER_VOX,
) -> bool:
    """Return whether samples fit into both the host's memory and that of the device.

    Args:
        num_samples: Number of samples to load.
        shape_vox: Size of a sample, (z, y, x).
        device: Type of the device that they are moved to.
        memory_mb: The job's limit on the host's memory, if it has one.
        num_processes: The job's processes on this host; each loads all samples.
        bytes_per_vox: Size of a voxel in all arrays together.
    """
    host_mb = processes.memory_mb("cpu")[0]
    if memory_mb:
        host_mb = min(host_mb, memory_mb)
    device_mb = processes.memory_mb(device)[0]
    available_mb = min(host_mb / num_processes, device_mb)
    needed_mb = num_samples * math.prod(shape_vox) * bytes_per_vox / processes.MEGABYTE
    return needed_mb <= MEMORY_SHARE * available_mb


def near_samples(samples):
    """Return the samples with their shards copied to the node's local disk, if it has enough space.

    Clusters set $TMPDIR to that disk. /tmp doesn't count: it is the default on every machine, and
    often in memory. Each process has its own copies, which are deleted when it ends.
    """
    if sys.platform == "darwin":  # always sets $TMPDIR, to the disk that has the shards
        return samples
    folder = Path(os.environ.get("TMPDIR", "/tmp"))
    if not folder.is_dir() or folder.resolve() == Path("/tmp").resolve():
        return samples
    size_mb = sum(Path(path).stat().st_size for path in samples.paths) / 1e6
    free_mb = shutil.disk_usage(folder).free / 1e6
    if size_mb * ROOM > free_mb:
        LOG.info("shards of %.1f MB not copied: %.1f MB are free in %s", size_mb, free_mb, folder)
        return samples
    place = Path(tempfile.mkdtemp(prefix="quorum_shards_", dir=folder))
    atexit.register(shutil.rmtree, place, ignore_errors=True)
    samples.close()
    near = copy.copy(samples)
    names = (f"{k:02d}_{Path(path).name}" for k, path in enumerate(samples.paths))
    pairs = zip(samples.paths, names, strict=True)
    near.paths = [shutil.copyfile(path, str(place / name)) for path, name in pairs]
    LOG.info("%d shards, %.1f MB, copied to %s", len(near.paths), size_mb, place)
    return near
