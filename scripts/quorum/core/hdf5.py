"""Open the HDF5 files that Quorum writes."""

import math
from pathlib import Path

import h5py

from quorum.core.errors import InputError, reading
from quorum.core.formats import VERSION_KEY, StoredFormat

# HDF5 caches 8 MB of each dataset by default, which is too much for hundreds of open shards.
_CHUNK_CACHE_BYTES = 1 << 20
# Files are untrusted. This limits one array.
_MAX_BYTES = 4 << 30


def open_hdf5(path: str | Path, stored_format: StoredFormat, *, made_by: str) -> h5py.File:
    """Open one of our files for reading. It may be of any version that a release wrote.

    Args:
        path: The file.
        stored_format: The format that it must have.
        made_by: The rule that writes it, for the error message.

    Raises:
        InputError: If it is damaged, of another format, or from a later release.
    """
    expected = (
        f"a complete HDF5 file in the format {stored_format.name}, as Quorum's step {made_by} "
        "writes it"
    )
    with reading(
        path,
        expected,
        "if it can't be locked, set the environment variable HDF5_USE_FILE_LOCKING=FALSE. "
        "Otherwise, delete it, and run the same command again, so that Quorum writes it anew",
        OSError,
    ):
        # With another `locking`, a user's `h5py.File` couldn't open the file meanwhile.
        file = h5py.File(path, "r", rdcc_nbytes=_CHUNK_CACHE_BYTES)
    try:
        if (schema := file.attrs.get("schema")) != stored_format.name:
            raise InputError(
                f"{path} is another kind of file: it has the schema {schema!r}",
                expected,
                "check the path",
            )
        stored_format.checked_version(file.attrs.get(VERSION_KEY), path)
    except InputError:
        file.close()
        raise
    return file


def checked_dataset(group: h5py.Group, name: str) -> h5py.Dataset:
    """Return a dataset of an untrusted file, without reading it.

    Raises:
        ValueError: If it is missing, lies outside the file, or is too large to read.
    """
    dataset = checked_member(group, name, h5py.Dataset)
    if dataset.is_virtual or dataset.external:
        raise ValueError(f"the data of its array {dataset.name} lies outside the file")
    if math.prod(dataset.shape) * dataset.dtype.itemsize > _MAX_BYTES:
        raise ValueError(f"its array {dataset.name} is too large to load")
    return dataset


def checked_member(group: h5py.Group, name: str, kind: type[h5py.HLObject]) -> h5py.HLObject:
    """Return a group or a dataset of an untrusted file.

    Raises:
        ValueError: If it is missing, of another kind, or lies outside the file.
    """
    # HDF5 would follow other links to any file.
    is_in_file = isinstance(group.get(name, getlink=True), h5py.HardLink)
    if not (is_in_file and isinstance(group[name], kind)):
        raise ValueError(f"{name} is missing from {group.name}, or lies outside the file")
    return group[name]
