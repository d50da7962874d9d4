"""One shard's file: its layout, and the checks that it must pass, since it is untrusted."""

import math
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any, TypeAlias

import h5py
import numpy as np
from numpy.typing import DTypeLike

from quorum.core.arrays import Array
from quorum.core.errors import InputError, reading
from quorum.core.files import is_file_name
from quorum.core.formats import SHARD_FORMAT
from quorum.core.hdf5 import checked_dataset, checked_member, open_hdf5
from quorum.data.samples.fields import COMMON_FIELDS
from quorum.data.samples.native_masks import NATIVE_MASKS
from quorum.migrations.shards import migrate_columns

MIN_ARRAY_AXES = 4
"""A dataset with one array per sample has at least the axes (sample, z, y, x)."""
IS_COLUMN = "is_column"
"""The attribute of a dataset that has as many axes, but isn't on the samples' grid."""
TEXT_BARS = "text_bars"
"""The group of the samples that were searched for burned-in text before they were resampled."""

ID_COLUMNS = ("sample_id", "patient_id")
"""Exports name their files after these columns."""
# Shards are untrusted. This limits one sample's array, and a whole column.
_MAX_BYTES = 4 << 30

Datasets: TypeAlias = dict[str, h5py.Dataset]


@dataclass(frozen=True)
class ShardHeader:
    """All of a shard except its arrays."""

    attributes: dict[str, Any]
    image_unit: str
    leading_axes: dict[str, tuple[int, ...]]
    """The lengths of each array's axes before z, y, x."""
    columns: dict[str, Array]

    @property
    def num_samples(self) -> int:
        """The number of its rows."""
        return len(self.columns["sample_id"])

    @property
    def spacing_mm(self) -> list[float]:
        """The voxels' spacing along z, y and x."""
        return [float(step) for step in self.attributes["spacing_mm"]]


def read_header(path: str) -> ShardHeader:
    """Check all of an untrusted shard, and read its attributes, columns and the arrays' shapes."""
    leading_axes = {}
    columns = {}
    with _open_file(path) as file, reading_shard(path, ValueError):
        names = [name for name in file if name not in (NATIVE_MASKS, TEXT_BARS)]
        names += [field.name for field in COMMON_FIELDS]
        datasets = _checked_datasets(file, path, names)
        for name, dataset in datasets.items():
            if _is_array(dataset):
                # The axes between the sample and z, y, x, such as channels or structures.
                leading_axes[name] = dataset.shape[1:-3]
            elif h5py.check_string_dtype(dataset.dtype):
                columns[name] = dataset.asstr()[()]
            else:
                columns[name] = dataset[()]
        columns = migrate_columns(file, columns)
        image_unit = str(datasets["image"].attrs.get("unit", ""))
        header = ShardHeader(dict(file.attrs), image_unit, leading_axes, columns)
        if faults := _content_faults(header):
            raise _invalid_shard(path, faults)
    return header


def open_datasets(path: str, names: Iterable[str]) -> Datasets:
    """Open a shard, and return some of its datasets, with `sample_id`.

    Raises:
        InputError: If they are damaged.
    """
    return _checked_datasets(_open_file(path), path, names)


def find_text_bars(shard: h5py.File, row: int, size_vox: Sequence[int]) -> h5py.Dataset | None:
    """Return the unread bars (z, y, x) of a sample of some size; None if it has no such record.

    Raises:
        ValueError: If they are damaged.
    """
    if shard.get(TEXT_BARS, getlink=True) is None:
        return None
    group = checked_member(shard, TEXT_BARS, h5py.Group)
    if group.get(str(row), getlink=True) is None:
        return None
    bars = checked_dataset(group, str(row))
    if bars.shape != tuple(size_vox) or bars.dtype != np.uint8:
        raise ValueError(f"{bars.name} doesn't fit its sample")
    return bars


def padding_value(dtype: DTypeLike | None) -> float:
    """Return what fills the shorter rows of a column: nan, or 0 if it holds integers."""
    return 0 if np.issubdtype(np.dtype(dtype), np.integer) else np.nan


def reading_shard(path: str, *other_errors: type[Exception]) -> AbstractContextManager[None]:
    """Turn HDF5's errors in a block into an `InputError` that names the shard."""
    expected = (
        "a complete HDF5 file of preprocessed images, as Quorum's step make_samples writes it"
    )
    errors: tuple[type[Exception], ...] = (OSError, KeyError, *other_errors)
    return reading(
        f"the shard {path}",
        expected,
        "delete that file, and run your training command again, which writes it anew",
        errors,
    )


def _is_array(dataset: h5py.Dataset) -> bool:
    return dataset.ndim >= MIN_ARRAY_AXES and IS_COLUMN not in dataset.attrs


def _open_file(path: str) -> h5py.File:
    return open_hdf5(path, SHARD_FORMAT, made_by="make_samples")


def _checked_datasets(file: h5py.File, path: str, names: Iterable[str]) -> Datasets:
    """Return some datasets of an untrusted shard, and `sample_id`, whose length they must have.

    None of them is read. If their layout is wrong, the file is closed.
    """
    distinct_names = dict.fromkeys([*names, "sample_id"])
    faults = {}
    with reading_shard(path):
        links = {name: file.get(name, getlink=True) for name in distinct_names}
        # HDF5 would follow other links to any file.
        datasets = {
            name: file[name] for name, link in links.items() if isinstance(link, h5py.HardLink)
        }
        ids_shape = getattr(datasets["sample_id"], "shape", None)
        shape_vox = tuple(file.attrs["shape_vox"])
        for name, link in links.items():
            if link is None:
                faults[name] = "missing"
            elif fault := _dataset_fault(datasets.get(name), ids_shape, shape_vox):
                faults[name] = fault
    if faults:
        file.close()
        raise _invalid_shard(path, faults)
    return datasets


def _dataset_fault(
    dataset: h5py.Dataset | None, ids_shape: tuple[int, ...] | None, shape_vox: tuple[int, ...]
) -> str | None:
    """Return what is wrong with a dataset, or None.

    Args:
        dataset: None if its name is only a link.
        ids_shape: The shape of the dataset `sample_id`, (samples,).
        shape_vox: The size (z, y, x) that the shard states for its arrays.
    """
    if not isinstance(dataset, h5py.Dataset) or dataset.is_virtual or dataset.external:
        return "lies outside the file"
    if not dataset.shape or dataset.shape[:1] != ids_shape:
        return "has another length"
    is_array = _is_array(dataset)
    if is_array and dataset.shape[-3:] != shape_vox:
        return "has another size"
    shape_read_at_once = dataset.shape[1:] if is_array else dataset.shape
    if math.prod(shape_read_at_once) * dataset.dtype.itemsize > _MAX_BYTES:
        return "is too large"
    return None


def _content_faults(header: ShardHeader) -> dict[str, str]:
    """Return what is wrong with a shard's values, by the name of the dataset."""
    if (header.columns["size_vox"] > header.attributes["shape_vox"]).any():
        return {"size_vox": "is larger than the stored arrays"}
    return {
        name: "has IDs that aren't valid as file names"
        for name in ID_COLUMNS
        if not all(map(is_file_name, header.columns[name]))
    }


def _invalid_shard(path: str, faults: dict[str, str]) -> InputError:
    return InputError(
        f"{path} is not a valid shard (a file of preprocessed images): {faults}",
        "an undamaged HDF5 file, as Quorum's step make_samples writes it",
        "copy the file again if it is a copy; otherwise delete it, and run your training command "
        "again, which writes it anew",
    )
