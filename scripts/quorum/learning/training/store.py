"""Samples for training: all in memory on the device, or read from the shards batch by batch.

In memory, a nodule's cube takes 4 bytes per voxel (image int16, label map and coverage uint8):
1.0 MB for (40, 80, 80), 0.9 GB for all 897 nodules. Training samples that differ in size are
padded to one size if they then fit into a GPU, and otherwise stay in the host's memory. Of larger
sets, only the crops of each batch are read, by worker processes that open the shards themselves.
"""

import functools
import hashlib
import math
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, TypeAlias

import numpy as np
import torch
from torch import Tensor

from quorum.agreement.consensus import MAJORITY
from quorum.agreement.voting import majority_of_bits
from quorum.config.types import Consensus
from quorum.core.arrays import Array
from quorum.core.errors import InputError
from quorum.data.samples.shards import CONSENSUS_VALUES, SampleSet
from quorum.learning.training import memory
from quorum.learning.training.copies import copies_asynchronously, to_device
from quorum.learning.training.processes import explaining_lost_processes
from quorum.learning.training.workers import map_in_workers

Device: TypeAlias = torch.device | str

DEFAULT_ARRAYS = ("image", "label_map", "coverage")
COMMON_COLUMNS = (
    "label_table",
    "num_readers",
    "reader_bits",
    "drawn_by",
    "is_sparse",
    "coverage_box",
    "size_vox",
    "sha256",
    "position",
    "clinical",
)
"""What every batch needs. Not all samples have `drawn_by`, `position` and `clinical`."""

_CONSENSUS_TABLE = "consensus_table:"

BYTES_PER_VOX = 7
"""What a voxel of a CT needs with all its masks, including those computed from them."""

# Smaller sets are read faster than worker processes start.
_MIN_SAMPLES_FOR_WORKERS = 64
# Samples up to this size, such as digits, come in many thousands, and are read all at once.
_SMALL_SAMPLE_VOX = 64 * 64
# ASSUME: samples may use half of the available memory; the rest is for the network.
_MEMORY_SHARE = 0.5


def consensus_column(rule: Consensus) -> str:
    """Return the name of a column that is read on request: `SampleSet.stored_table`.

    If any consensus has a label map of its own, the store then also has `CONSENSUS_VALUES`.
    """
    return f"{_CONSENSUS_TABLE}{rule}"


class LabelCrops(NamedTuple):
    """A batch of label maps; see `quorum.images.label_map.LabelMap`."""

    values: Tensor
    """Each voxel's row of the table: (batch, z, y, x)."""
    table: Tensor
    """Bit k is set if reader k + 1 drew it: (batch, value, structure), on the CPU."""

    @staticmethod
    def of(masks: Mapping[str, Tensor]) -> LabelCrops:
        """Return the label maps among the `masks` of some crops."""
        return LabelCrops(masks["label_map"], masks["label_table"])

    @staticmethod
    def of_consensus(masks: Mapping[str, Tensor], tables: Tensor) -> LabelCrops:
        """Return the consensus of some crops, given their `Store.consensus_tables`."""
        return LabelCrops(masks.get(CONSENSUS_VALUES, masks["label_map"]), tables)

    @property
    def readers(self) -> Tensor:
        """The masks as one array (batch, structure, z, y, x). That suits few structures."""
        return self.look_up(self.table)

    def look_up(self, per_value: Tensor) -> Tensor:
        """Return for each voxel what belongs to its value.

        Args:
            per_value: Anything that was computed from the table: (batch, value, ...).

        Returns:
            (batch, ..., z, y, x), on the device of `values`.
        """
        batch, num_values, *channel_shape = per_value.shape
        by_channel = to_device(per_value, self.values.device).reshape(batch, num_values, -1).mT
        shape = (batch, by_channel.shape[1], self.values.shape[1:].numel())
        voxels = by_channel.new_empty(shape)
        # Sample by sample, because indices take 8 bytes.
        for row, values in enumerate(self.values):
            index = values.reshape(1, -1).long().expand(shape[1:])
            voxels[row] = by_channel[row].gather(1, index)
        return voxels.view(batch, *channel_shape, *self.values.shape[1:])


class Store(ABC):
    """Some samples of a study, as tensors.

    Attributes:
        sample_id: The name of each sample.
        arrays: Tensors (n, .., z, y, x) by name, as stored in the shards; all on one device.
        columns: Tensors (n, ..) of numbers by name; always on the CPU.
        shape_vox: No whole sample is larger, along z, y or x. Each one's size is in `size_vox`.
    """

    sample_id: list[str]
    arrays: dict[str, Tensor]
    columns: dict[str, Tensor]
    shape_vox: tuple[int, ...]

    def __len__(self) -> int:
        return len(self.sample_id)

    @property
    def drawn_by(self) -> Tensor:
        """The bits of the readers who labelled each structure of each sample: (n, structure)."""
        return self.columns.get("drawn_by", self.columns["reader_bits"][:, None])

    @property
    def readers(self) -> Tensor:
        """The whole samples' masks as one array (n, structure, z, y, x). That suits nodules."""
        return LabelCrops(self.arrays["label_map"], self.columns["label_table"]).readers

    def consensus_tables(self, rule: Consensus, rows: Tensor | slice = slice(None)) -> Tensor:
        """Return the tables for `LabelCrops.of_consensus` of some rows: bool (n, value, structure).

        Raises:
            KeyError: If the store lacks the rule's `consensus_column`. The majority of a store that
                was made without it is counted, as for one structure.
        """
        name = consensus_column(rule)
        if rule == MAJORITY and name not in self.columns:
            columns = self.columns
            return majority_tables(columns["label_table"][rows], columns["reader_bits"][rows])
        return self.columns[name][rows] > 0

    @abstractmethod
    def to(self, device: Device) -> Store:
        """Return the store with its arrays on another device."""

    @abstractmethod
    def part(self, first: int, stop: int) -> Store:
        """Return the samples from `first` to before `stop`."""


class Stores(NamedTuple):
    """The samples that a run trains on, and those that it is validated on."""

    train: Store
    validation: Store


@dataclass
class MemoryStore(Store):
    """Samples in memory, or only crops of them, which then begin at the column `corner`.

    By default, the arrays are whole samples of one size, and every reader labelled each of them.
    They have one structure, and the values of their label maps are the readers' bits.
    """

    sample_id: list[str]
    arrays: dict[str, Tensor]
    columns: dict[str, Tensor]
    shape_vox: tuple[int, ...] = ()

    def __post_init__(self) -> None:
        """Fill in `shape_vox` and the columns that have a default, where not given."""
        if not self.shape_vox:
            any_array = next(iter(self.arrays.values()))
            self.shape_vox = tuple(any_array.shape[-3:])
        defaults = {"size_vox": torch.tensor(self.shape_vox).expand(len(self), 3)}
        if "label_map" in self.arrays:
            all_bits = torch.arange(256, dtype=torch.uint8)
            defaults["label_table"] = all_bits[:, None].expand(len(self), -1, 1)
        if "num_readers" in self.columns:
            # The lowest `num_readers` bits are set.
            defaults["reader_bits"] = (1 << self.columns["num_readers"].int()) - 1
        self.columns = defaults | self.columns

    def to(self, device: Device) -> MemoryStore:
        """Return the store with its arrays on another device."""
        # A batch has been pinned as it was read, and all samples would be too many to pin.
        is_async = copies_asynchronously(device)
        arrays = {
            name: array.to(device, non_blocking=is_async) for name, array in self.arrays.items()
        }
        return replace(self, arrays=arrays)

    def pin_memory(self) -> MemoryStore:
        """Return the store in page-locked memory, so that copies to a GPU run asynchronously."""
        arrays = {name: array.pin_memory() for name, array in self.arrays.items()}
        return replace(self, arrays=arrays)

    def part(self, first: int, stop: int) -> MemoryStore:
        """Return the samples from `first` to before `stop`."""
        arrays = {name: array[first:stop] for name, array in self.arrays.items()}
        columns = {name: column[first:stop] for name, column in self.columns.items()}
        return MemoryStore(self.sample_id[first:stop], arrays, columns, self.shape_vox)


class StreamedStore(Store):
    """Samples whose arrays stay in the shards until they are needed.

    `read_boxes` reads only crops. `arrays` reads the whole samples, and keeps them; for that, they
    must have one size.
    """

    def __init__(
        self,
        samples: SampleSet,
        indices: Sequence[int],
        *,
        arrays: Sequence[str] = DEFAULT_ARRAYS,
        columns: Sequence[str] = (),
        device: Device = "cpu",
    ) -> None:
        self.samples = samples
        self.indices = list(indices)
        self.device = device
        self.sample_id = _sample_ids(samples, self.indices)
        self.columns = _read_columns(samples, self.indices, columns)
        self.shape_vox = tuple(samples.shape_vox)
        self._array_names = _with_consensus(samples, arrays, columns)
        self._column_names = columns

    @functools.cached_property
    def arrays(self) -> dict[str, Tensor]:  # type: ignore[override]
        """The whole samples' arrays, on the device."""
        store = load_store(self.samples, self.indices, arrays=self._array_names, device=self.device)
        return store.arrays

    @property
    def is_in_memory(self) -> bool:
        """Whether the samples keep these arrays in memory, so that no file is read."""
        return self.samples.is_in_memory(self._array_names, self.indices)

    def keep_in_memory(self, workers: int = 0) -> None:
        """Read the whole samples into the host's memory now, with so many processes."""
        read = functools.partial(_read_arrays, self.samples, self._array_names)
        num_workers = workers if len(self) >= _MIN_SAMPLES_FOR_WORKERS else 0
        with explaining_lost_processes():
            all_arrays = map_in_workers(read, self.indices, num_workers)
            for index, arrays in zip(self.indices, all_arrays, strict=True):
                for name, array in arrays.items():
                    # A copy, because each tensor in shared memory keeps a file open.
                    self.samples.keep_in_memory(name, index, array.numpy().copy())

    def padded(self, device: Device) -> MemoryStore:
        """Return the whole samples on a device, each in the first corner of the largest size."""
        largest_vox = self.columns["size_vox"].amax(0).tolist()
        arrays: dict[str, Tensor] = {}
        for row, index in enumerate(self.indices):
            for name, array in _read_arrays(self.samples, self._array_names, index).items():
                if row == 0:
                    shape = (len(self), *array.shape[:-3], *largest_vox)
                    arrays[name] = torch.zeros(shape, dtype=array.dtype, device=device)
                depth, height, width = array.shape[-3:]
                arrays[name][row, ..., :depth, :height, :width].copy_(array)
        return MemoryStore(self.sample_id, arrays, self.columns, self.shape_vox)

    def to(self, device: Device) -> StreamedStore:
        """Return a store that loads its samples to another device."""
        return self._streamed(self.indices, device)

    def part(self, first: int, stop: int) -> Store:
        """Return the samples from `first` to before `stop`."""
        if "arrays" in vars(self):
            # The cached property `arrays` has been read, and a task may have changed its tensors.
            loaded = MemoryStore(self.sample_id, self.arrays, self.columns, self.shape_vox)
            return loaded.part(first, stop)
        return self._streamed(self.indices[first:stop], self.device)

    def read_boxes(self, rows: Tensor, boxes: Tensor, visible_boxes: Tensor) -> MemoryStore:
        """Return a store of one box out of each of some samples.

        Args:
            rows: The samples, int64 (n,).
            boxes: Each box's first voxel (z, y, x), and the one past its last: int64 (n, 2, 3).
            visible_boxes: In the same form; beyond these, the image repeats its edge.
        """
        indices = [self.indices[row] for row in rows.tolist()]
        arrays = {}
        for name in self._array_names:
            crops = []
            for index, (lower, upper), visible in zip(
                indices, boxes.numpy(), visible_boxes.numpy(), strict=True
            ):
                within = visible if name == "image" else None
                crops.append(self.samples.crop(name, index, lower, upper, within))
            arrays[name] = torch.from_numpy(np.stack(crops)).to(self.device)

        columns = {name: column[rows] for name, column in self.columns.items()}
        columns["corner"] = boxes[:, 0]
        sample_ids = [self.sample_id[row] for row in rows.tolist()]
        return MemoryStore(sample_ids, arrays, columns, self.shape_vox)

    def _streamed(self, indices: Sequence[int], device: Device) -> StreamedStore:
        return StreamedStore(
            self.samples,
            indices,
            arrays=self._array_names,
            columns=self._column_names,
            device=device,
        )


def load_store(
    samples: SampleSet,
    indices: Sequence[int],
    *,
    arrays: Sequence[str] = DEFAULT_ARRAYS,
    columns: Sequence[str] = (),
    device: Device = "cpu",
    workers: int = 0,
) -> MemoryStore:
    """Read some samples of one size into memory.

    Args:
        samples: The shards.
        indices: Which of their samples to read.
        arrays: The arrays to read.
        columns: The numeric columns to read besides `COMMON_COLUMNS`.
        device: Where the arrays go.
        workers: Number of processes that read. None are started for few samples, nor for tiny
            ones, which are read all at once.

    Raises:
        InputError: If the samples lack one of the columns, or differ in size.
    """
    indices = list(indices)
    if not have_one_size(samples, indices):
        raise InputError(
            "the preprocessed images (samples) differ in size, but this task stacks them all "
            "into one array",
            "images of one size",
            "set make_samples.shape_vox in your config file to give them one size (z, y, x)",
        )
    arrays = _with_consensus(samples, arrays, columns)
    is_many = len(indices) >= _MIN_SAMPLES_FOR_WORKERS
    if is_many and math.prod(samples.shape_vox) <= _SMALL_SAMPLE_VOX:
        tensors = {
            name: torch.from_numpy(samples.all_arrays(name, indices)).to(device) for name in arrays
        }
    else:
        tensors = _read_one_by_one(samples, indices, arrays, device, workers if is_many else 0)
    sample_ids = _sample_ids(samples, indices)
    return MemoryStore(sample_ids, tensors, _read_columns(samples, indices, columns))


def have_one_size(samples: SampleSet, indices: Sequence[int]) -> bool:
    """Return whether some samples have the same size, so that `load_store` can stack them."""
    return len(np.unique(samples.size_vox[list(indices)], axis=0)) <= 1


def majority_tables(tables: Tensor, drawn_by: Tensor) -> Tensor:
    """Return which rows of label tables (n, value, ..) the majority of the readers (n,) drew."""
    pairs = zip(tables.numpy(), drawn_by.tolist(), strict=True)
    rows = [majority_of_bits(table, bits.bit_count()) for table, bits in pairs]
    return torch.from_numpy(np.stack(rows))


def store_digest(*stores: Store) -> str:
    """Return a SHA-256 of the samples' ids and columns; the column `sha256` covers their arrays."""
    digest = hashlib.sha256()
    for store in stores:
        digest.update(" ".join(store.sample_id).encode())
        for name, column in sorted(store.columns.items()):
            digest.update(name.encode())
            digest.update(column.numpy().tobytes())
    return digest.hexdigest()


def fits_memory(
    num_voxels: int,
    *,
    device: str,
    memory_mb: int | None = None,
    num_processes: int = 1,
    bytes_per_vox: float = BYTES_PER_VOX,
    step_mb: float = 0,
) -> bool:
    """Return whether samples fit into both the host's memory and that of the device.

    Args:
        num_voxels: Those of all samples to load.
        device: Type of the device that they are moved to.
        memory_mb: The job's limit on the host's memory, if it has one. What its processes already
            hold counts against it.
        num_processes: The job's processes on this host; each loads all samples.
        bytes_per_vox: Size of a voxel in all arrays together.
        step_mb: What a training step needs of the device's memory.
    """
    # The device is asked first: that starts CUDA, which takes some of the host's memory.
    device_mb = memory.device_memory(device).free_mb - step_mb
    host_mb = memory.device_memory("cpu").free_mb
    if memory_mb:
        host_mb = min(host_mb, memory_mb - num_processes * memory.used_mb())
    available_mb = min(host_mb / num_processes, device_mb)
    needed_mb = num_voxels * bytes_per_vox / memory.MEGABYTE
    return needed_mb <= _MEMORY_SHARE * available_mb


def _with_consensus(
    samples: SampleSet, arrays: Sequence[str], columns: Sequence[str]
) -> Sequence[str]:
    """Return the arrays, with the one that a `consensus_column` among the columns refers to."""
    has_table = any(name.startswith(_CONSENSUS_TABLE) for name in columns)
    if has_table and samples.has_own_consensus_maps and CONSENSUS_VALUES not in arrays:
        return (*arrays, CONSENSUS_VALUES)
    return arrays


def _sample_ids(samples: SampleSet, indices: list[int]) -> list[str]:
    return [str(samples.sample_id[index]) for index in indices]


def _read_one_by_one(
    samples: SampleSet, indices: list[int], names: Sequence[str], device: Device, num_workers: int
) -> dict[str, Tensor]:
    """Return the named arrays of some samples, each stacked to (sample, .., z, y, x)."""
    stacked: dict[str, Tensor] = {}
    read = functools.partial(_read_arrays, samples, names)
    with explaining_lost_processes():
        for row, arrays in enumerate(map_in_workers(read, indices, num_workers)):
            for name, array in arrays.items():
                if row == 0:
                    shape = (len(indices), *array.shape)
                    stacked[name] = torch.empty(shape, dtype=array.dtype, device=device)
                stacked[name][row].copy_(array)
    return stacked


def _read_arrays(samples: SampleSet, names: Sequence[str], index: int) -> dict[str, Tensor]:
    return {name: torch.from_numpy(samples.array(name, index)) for name in names}


def _read_columns(
    samples: SampleSet, indices: list[int], names: Sequence[str]
) -> dict[str, Tensor]:
    """Return the named columns and the common ones, each (sample, ..), for some samples."""
    common = [name for name in COMMON_COLUMNS if name in samples.columns]
    columns = {}
    for name in [*common, *names]:
        if name in samples.columns:
            columns[name] = samples.columns[name][indices]
        elif name.startswith(_CONSENSUS_TABLE):
            columns |= _read_consensus_columns(samples, indices, name)
        else:
            raise InputError(
                f"the samples have no {name}, which this experiment needs for training",
                f"a data set that provides {name} for each image",
                "remove this experiment from `experiments` in your config file, or use a data "
                "set that has it",
            )
    return {name: torch.from_numpy(column) for name, column in columns.items()}


def _read_consensus_columns(samples: SampleSet, indices: list[int], name: str) -> dict[str, Array]:
    """Return a `consensus_column` and, for `store_digest`, the digests of any own label maps."""
    stored = [samples.stored_table(index, name.removeprefix(_CONSENSUS_TABLE)) for index in indices]
    _, num_values, num_structures = samples.columns["label_table"].shape
    num_values = max([num_values, *(len(each.table) for each in stored)])
    tables = np.zeros((len(stored), num_values, num_structures), np.uint8)
    digests = np.zeros((len(stored), hashlib.sha256().digest_size), np.uint8)
    for row, (table, own_digest) in enumerate(stored):
        tables[row, : len(table)] = table
        digests[row, : len(own_digest)] = list(own_digest)
    if not samples.has_own_consensus_maps:
        return {name: tables}
    return {name: tables, "consensus_sha256": digests}
