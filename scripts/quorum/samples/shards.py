"""Read shards, HDF5 files of samples, as one sequence; files are opened on first use.

    samples = open_shards(["results/make_samples/shard00.h5", ...])
    samples.sample_id[0], samples.image(0), samples.readers(0), samples.coverage(0)

Every dataset with unit and meaning, and how to read it with plain h5py: workflow/schemas/shard.md.
"""

import math
import os
from pathlib import Path

import h5py
import numpy as np

from quorum.core.errors import InputError, reading
from quorum.core.files import is_file_name
from quorum.core.hdf5 import open_hdf5
from quorum.samples.consensus import consensus_mask
from quorum.samples.sample import FIELDS, common_kind

SCHEMA, SCHEMA_VERSION = "quorum-shard", 4
ARRAY_NDIM = 4  # of datasets with one array per sample: (sample, .., z, y, x)
NAMES = ("sample_id", "patient_id")  # exports name their files after them
MAX_READERS = 8  # one bit each in a uint8
NODULE = "nodule"  # the structure of samples that are cut out around a place
MM, PIXEL = "mm", "pixel"  # units of length; photographs have no physical size
# Size limit for reading untrusted shards: one sample's array, or a whole column.
MAX_BYTES = 4 << 30


class SampleSet:
    """The samples of several shards as one sequence; arrays are read one sample at a time.

    All have the size of the largest sample, `shape_vox` (z, y, x). Smaller ones are in its middle:
    around them, the image repeats their edge, and everything else is 0. Boxes and origins are
    converted accordingly.

    Small columns are loaded at once (`columns`) and are attributes: `samples.sample_id`,
    `samples.num_readers`, and any others in the shards. `arrays` has the shape of each dataset with
    one array per sample. `attributes` are those of the first shard, and image_unit (HU for CT).
    `index_of` finds a sample by its name.

    Each process opens the files itself on first use, so a set can be pickled, forked, and passed to
    workers.
    """

    def __init__(self, paths):
        self.paths = [str(path) for path in paths]
        if not self.paths:
            raise InputError("no shard was given", "at least one .h5 file", "pass the shards")
        self._files, self._pid = {}, None
        parts = [self._read_columns(path) for path in self.paths]
        self.attributes = parts[0][0]
        counts = [len(columns["sample_id"]) for *_, columns in parts]
        # An empty shard has neither the length of boxes etc. nor a kind of data.
        filled = [part for part, count in zip(parts, counts, strict=True) if count] or parts[:1]
        kinds = np.concatenate([columns["data_kind"] for *_, columns in filled])
        self.data_kind = common_kind(kinds, self.paths)
        self._check_alike("spacing_mm", [part[0]["spacing_mm"].tolist() for part in parts])
        self._check_alike("arrays", [arrays for _, arrays, _ in filled])
        self._check_alike("columns", [sorted(columns) for *_, columns in filled])
        self.spacing_zyx_mm = tuple(float(step) for step in self.attributes["spacing_mm"])
        self.length_unit = filled[0][0].get("length_unit", MM)
        shapes_vox = [attributes["shape_vox"] for attributes, *_ in filled]
        self.shape_vox = tuple(np.max(shapes_vox, axis=0).tolist())
        self.arrays = {name: (*lead, *self.shape_vox) for name, lead in filled[0][1].items()}
        self.columns = {n: joined([part[-1][n] for part in filled]) for n in filled[0][-1]}
        self.shard_of = np.repeat(np.arange(len(parts)), counts)
        self.row_of = np.concatenate([np.arange(count) for count in counts])
        self.index_of = {str(name): index for index, name in enumerate(self.sample_id)}
        self._centre()
        self.close()

    def __getattr__(self, name):
        """Return a column of this name."""
        try:
            return self.__dict__["columns"][name]
        except KeyError:
            raise AttributeError(f"the shards have no column {name!r}") from None

    @property
    def is_whole(self) -> bool:
        """Whether they are whole images, not cut out around a place such as a nodule."""
        return "structures" in self.attributes

    @property
    def structures(self) -> list:
        """The names of what readers outlined, in the order of the masks."""
        return [str(name) for name in self.attributes.get("structures", [NODULE])]

    @property
    def spacing_mm(self) -> float:
        """The edge length of a voxel; an InputError if voxels are not cubic."""
        if len(set(self.spacing_zyx_mm)) > 1:
            raise InputError(
                f"the shards have voxels of {self.spacing_zyx_mm} mm", "cubic voxels",
                "recreate them with one spacing",
            )  # fmt: skip
        return self.spacing_zyx_mm[0]

    def _check_alike(self, name, values):
        """Refuse to combine shards with different grids or datasets."""
        other = next((value for value in values if value != values[0]), None)
        if other is not None:
            raise InputError(
                f"the shards {', '.join(self.paths)} differ in {name}: {values[0]} and {other}",
                "shards of one data set, spacing and shape",
                "recreate all of them with the same configuration",
            )

    def _read_columns(self, path):
        """Return one shard's attributes, its arrays' axes before z, y, x, and its small columns."""
        shard = self._shard(path)
        with readable(path):
            arrays = {n: shard[n].shape[1:-3] for n in shard if shard[n].ndim >= ARRAY_NDIM}
            columns = {}
            for name in (name for name in shard if name not in arrays):
                is_text = h5py.check_string_dtype(shard[name].dtype)
                columns[name] = (shard[name].asstr() if is_text else shard[name])[()]
            unit = shard["image"].attrs.get("unit", "")
            return {**shard["image"].file.attrs, "image_unit": unit}, arrays, columns

    def _centre(self):
        """Convert positions in the samples' own arrays to those in the common size."""
        self._before = (np.array(self.shape_vox) - self.columns["size_vox"]) // 2
        if not self._before.any():
            return
        shard = self._shard(self.paths[0])
        for name, column in self.columns.items():
            if column.shape[1:][-1:] == (6,) and shard[name].attrs["unit"] == "voxel":
                corners = np.tile(self._before, 2).reshape(len(self), *[1] * (column.ndim - 2), 6)
                self.columns[name] = column + corners.astype(column.dtype)
        shift_mm = self._before[:, ::-1] * self.spacing_zyx_mm[::-1]
        moved = np.einsum("nij,nj->ni", self.direction.reshape(-1, 3, 3), shift_mm)
        self.columns["origin_lps_mm"] = self.origin_lps_mm - moved

    def _shard(self, path) -> dict:
        """Return this process's datasets by name; open files save as much time as a crop takes."""
        if self._pid != os.getpid():
            self._files, self._pid = {}, os.getpid()
        if path not in self._files:
            self._files[path] = open_shard(path)
        return self._files[path]

    def array(self, name: str, index: int) -> np.ndarray:
        """Return a sample's array from any dataset in `arrays`; KeyError for others."""
        return self.crop(name, index, (0, 0, 0), self.shape_vox)

    def crop(self, name: str, index: int, start, stop, within=None) -> np.ndarray:
        """Return a box of a sample's array, from `start` to before `stop` (z, y, x).

        It can reach beyond the sample: an image then repeats the edge of the box `within`, its
        first corner and the one past its last, by default the sample's own. Only the needed chunks
        are read.
        """
        if name not in self.arrays:
            raise KeyError(f"the shards have no array {name!r}")
        before, edges = self._before[index], ((0, 0, 0), self.size_vox[index])
        ends = np.stack([start, stop]) - before
        if within is not None:
            edges = np.reshape(within, (2, 3)) - before
        places = [np.arange(*pair) for pair in ends.T]
        # Voxels beyond an edge are nearest to the one on it.
        known = [np.clip(one, a, b - 1) for one, a, b in zip(places, *edges, strict=True)]
        path = self.paths[self.shard_of[index]]
        with readable(path):
            window = (slice(one[0], one[-1] + 1) for one in known)
            found = self._shard(path)[name][int(self.row_of[index]), ..., *window]
        if (ends[0] >= edges[0]).all() and (ends[1] <= edges[1]).all():
            return found
        found = found[..., *np.ix_(*(one - one[0] for one in known))]
        if name != "image":
            z, y, x = np.meshgrid(*map(np.equal, places, known), indexing="ij", sparse=True)
            found *= z & y & x
        return found

    def all_arrays(self, name: str, indices) -> np.ndarray:
        """Return an array of many small samples; whole shards are read, which takes less time."""
        if (self.size_vox != self.shape_vox).any():
            return np.stack([self.array(name, index) for index in indices])
        numbers, rows, whole = self.shard_of[indices], self.row_of[indices], {}
        for number in np.unique(numbers):
            with readable(self.paths[number]):
                whole[number] = self._shard(self.paths[number])[name][()]
        return np.stack([whole[number][row] for number, row in zip(numbers, rows, strict=True)])

    def image(self, index: int) -> np.ndarray:
        """Return a sample's image: (channel, z, y, x); for CT int16 [HU]."""
        return self.array("image", index)

    def readers(self, index: int) -> np.ndarray:
        """Return the readers' masks: uint8 (structure, z, y, x), bit k is reader k + 1."""
        return self.array("readers", index)

    def coverage(self, index: int) -> np.ndarray:
        """Return where the image has data: uint8 (z, y, x), 0 or 1."""
        return self.array("coverage", index)

    def consensus(self, index: int, rule) -> np.ndarray:
        """Return the mask by the configuration's `consensus`: bool (structure, z, y, x)."""
        staple = self.array("staple", index) if str(rule) == "staple" else None
        count = max(int(self.num_readers[index]), 1)
        return np.stack([consensus_mask(one, count, staple, rule) for one in self.readers(index)])

    def table(self):
        """Return the scalar columns as a DataFrame, one row per sample, and its shard's path."""
        import pandas as pd

        frame = pd.DataFrame({n: v for n, v in self.columns.items() if np.ndim(v) == 1})
        return frame.assign(shard=[self.paths[k] for k in self.shard_of])

    def close(self):
        """Close this process's files; they reopen on next use."""
        if self._pid == os.getpid():
            for datasets in self._files.values():
                datasets["image"].file.close()
        self._files, self._pid = {}, None

    def __len__(self):
        """Return the number of samples."""
        return len(self.row_of)

    def __getstate__(self):
        """Return the state without open files."""
        return {**self.__dict__, "_files": {}, "_pid": None}


def joined(parts: list) -> np.ndarray:
    """Return several shards' values of a column as one; shorter rows (boxes) end in nan."""
    longest = np.max([part.shape[1:] for part in parts], axis=0).astype(int)
    for k, part in enumerate(parts):
        spare = longest - part.shape[1:]
        if spare.any():
            widths = [(0, 0), *((0, int(more)) for more in spare)]
            parts[k] = np.pad(part, widths, constant_values=np.nan)
    return np.concatenate(parts)


def open_shards(paths) -> SampleSet:
    """Return the samples of one or several shards, in the order of the paths.

    Shards that differ in spacing or shape, or mix phantoms with real images, are refused.
    """
    return SampleSet([paths] if isinstance(paths, str | Path) else paths)


def open_shard(path) -> dict:
    """Return a shard's datasets by name, after checking them; HDF5 would follow links anywhere."""
    file = open_hdf5(path, SCHEMA, SCHEMA_VERSION, made_by="make_samples")
    with readable(path):
        own = {n: file[n] for n in file if isinstance(file.get(n, getlink=True), h5py.HardLink)}
        count, shape_vox = getattr(own["sample_id"], "shape", None), tuple(file.attrs["shape_vox"])
        wrong = {field.name: "missing" for field in FIELDS if field.name not in own}
        wrong |= {n: fault for n in file if (fault := fault_of(own.get(n), count, shape_vox))}
        if not wrong and (own["size_vox"][()] > shape_vox).any():
            wrong["size_vox"] = "is more than the arrays have"
        for name in () if wrong else NAMES:
            if not all(map(is_file_name, own[name].asstr()[()])):
                wrong[name] = "has names that no file can have"
    if wrong:
        file.close()
        raise InputError(
            f"{path} is not a valid shard: {wrong}",
            "datasets of equal length, inside the file",
            "copy it from its source again, or recreate it",
        )
    return own


def fault_of(dataset, count: tuple, shape_vox: tuple) -> str | None:
    """Return what is wrong with a dataset; `count` is the shape of the samples' ids."""
    if not isinstance(dataset, h5py.Dataset) or dataset.is_virtual or dataset.external:
        return "lies outside the file"
    if not dataset.shape or dataset.shape[:1] != count:
        return "has another length"
    is_array = dataset.ndim >= ARRAY_NDIM
    if is_array and dataset.shape[-3:] != shape_vox:
        return "has another size"
    num_values = math.prod(dataset.shape[is_array:])
    return "is too large" if num_values * dataset.dtype.itemsize > MAX_BYTES else None


def readable(path):
    """Turn errors while reading a shard into an InputError that names it."""
    expected = "a complete HDF5 file made by make_samples"
    return reading(f"the shard {path}", expected, "remove it and run again", (OSError, KeyError))
