"""Read shards, the HDF5 files of samples, as one sequence.

    samples = open_shards(["results/make_samples/shard00.h5", ...])
    samples.sample_id[0], samples.image(0), samples.readers(0), samples.columns["diameter_mm"][0]

docs/explanations/shards.md lists every dataset, and shows how to read it with plain h5py.
"""

import functools
import math
import os
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, TypeAlias

import h5py
import numpy as np
from numpy.typing import ArrayLike, NDArray
from pydantic import TypeAdapter

from quorum.agreement.consensus import StapleTable, drawn_consensus, staple_table
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, ReaderBits
from quorum.core.errors import InputError, reading
from quorum.core.files import is_file_name
from quorum.core.hdf5 import open_hdf5
from quorum.core.pseudonyms import key_id
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend
from quorum.samples.fields import COMMON_FIELDS
from quorum.samples.sample import common_kind

if TYPE_CHECKING:
    import pandas as pd

SCHEMA = "quorum-shard"
SCHEMA_VERSION = 4

NODULE = "nodule"
"""The structure of samples that are cut out around a place."""

LengthUnit: TypeAlias = Literal["mm", "pixel"]
MM: LengthUnit = "mm"
PIXEL: LengthUnit = "pixel"
"""The unit of length in photographs, which have no physical size."""

# A dataset with one array per sample has at least the axes (sample, z, y, x).
_MIN_ARRAY_AXES = 4
# Exports name their files after these columns.
_ID_COLUMNS = ("sample_id", "patient_id")
# Shards are untrusted. This limits one sample's array, and a whole column.
_MAX_BYTES = 4 << 30

_Datasets: TypeAlias = dict[str, h5py.Dataset]


def open_shards(paths: str | Path | Iterable[str | Path]) -> "SampleSet":
    """Return the samples of one or several shards, in the order of the paths.

    Raises:
        InputError: If a shard is damaged, if the shards differ in spacing or fields, or if they
            mix simulated and real images.
    """
    return SampleSet([paths] if isinstance(paths, str | Path) else paths)


class SampleSet:
    """The samples of several shards as one sequence. Arrays are read one sample at a time.

    All samples have the size of the largest, `shape_vox`. A smaller one is in the middle: around
    it, the image repeats its edge, and all other arrays are 0. Boxes and origins are converted to
    match.

    Each process opens the files on first use, so a set can be pickled, forked and sent to workers.

    Attributes:
        paths: The shards.
        columns: Each small field by name, with one row per sample. Those that all shards have are
            also properties, such as `sample_id`.
        arrays: The shape of one sample's array, by the name of its field.
        attributes: The HDF5 attributes of the first shard.
        index_of: Each sample's index, by its `sample_id`.
        shape_vox: The samples' common size along z, y, x.
        spacing_zyx_mm: The voxels' spacing.
        length_unit: What lengths "in mm" are really in.
        image_unit: "HU" for CT, otherwise empty.
        data_kind: See `quorum.samples.sample.common_kind`.
        cache_bytes: Memory that each process may still fill with decompressed arrays, to crop them
            faster. It is 0 unless a task sets it.
    """

    def __init__(self, paths: Iterable[str | Path]) -> None:
        self.paths = [str(path) for path in paths]
        if not self.paths:
            raise InputError("no shard was given", "at least one .h5 file", "pass the shards")
        self._open_shards: dict[str, _Datasets] = {}
        self._opened_by_pid: int | None = None
        self._staple_tables: dict[int, list[StapleTable]] = {}
        self.cache_bytes = 0
        self._cache: dict[tuple[str, int], Array] = {}

        headers = [_read_header(self._datasets(path), path) for path in self.paths]
        # An empty shard knows neither the lengths of boxes nor the kind of data.
        filled = [header for header in headers if header.num_samples] or headers[:1]
        kinds = np.concatenate([header.columns["data_kind"] for header in filled])
        self.data_kind = common_kind(kinds, self.paths)
        self._require_same("spacing_mm", [header.spacing_mm for header in headers])
        self._require_same("arrays", [header.leading_axes for header in filled])
        self._require_same("columns", [sorted(header.columns) for header in filled])

        self.attributes = headers[0].attributes
        self.image_unit = headers[0].image_unit
        self.length_unit: LengthUnit = filled[0].attributes.get("length_unit", MM)
        spacing_z, spacing_y, spacing_x = headers[0].spacing_mm
        self.spacing_zyx_mm = (spacing_z, spacing_y, spacing_x)
        shapes_vox = [header.attributes["shape_vox"] for header in filled]
        depth, height, width = (int(side) for side in np.max(shapes_vox, axis=0))
        self.shape_vox = (depth, height, width)

        self.arrays: dict[str, tuple[int, ...]] = {
            name: (*axes, *self.shape_vox) for name, axes in filled[0].leading_axes.items()
        }
        self.columns: dict[str, Array] = {
            name: _join_column([header.columns[name] for header in filled])
            for name in filled[0].columns
        }
        self.index_of = {str(name): index for index, name in enumerate(self.sample_id)}

        # Each sample's shard, its row in that, and where its own array is in the common size.
        counts = [header.num_samples for header in headers]
        self._shard_numbers = np.repeat(np.arange(len(headers)), counts)
        self._rows = np.concatenate([np.arange(count) for count in counts])
        self._offsets_vox = (np.array(self.shape_vox) - self.size_vox) // 2
        if self._offsets_vox.any():
            self._move_boxes_by_offsets()
            self._move_origins_by_offsets()
        self.close()

    def __len__(self) -> int:
        return len(self._rows)

    def __getstate__(self) -> dict[str, object]:
        """Return what is pickled: everything but the open files, which can't be."""
        return {**self.__dict__, "_open_shards": {}, "_opened_by_pid": None}

    @property
    def sample_id(self) -> Array:
        """Each sample's name: str (n,)."""
        return self.columns["sample_id"]

    @property
    def patient_id(self) -> Array:
        """Each sample's patient: str (n,)."""
        return self.columns["patient_id"]

    @property
    def num_readers(self) -> NDArray[np.uint8]:
        """How many readers segmented each sample: (n,)."""
        return self.columns["num_readers"]

    @property
    def reader_bits(self) -> ReaderBits:
        """Which readers segmented each sample: (n,), bit k for reader k + 1."""
        return self.columns["reader_bits"]

    @property
    def drawn_by(self) -> ReaderBits:
        """Which readers drew each structure of each sample: (n, structure); 0 for none."""
        return self.columns.get("drawn_by", self.reader_bits[:, None])

    @property
    def size_vox(self) -> IntArray:
        """Each sample's own size along z, y, x: (n, 3)."""
        return self.columns["size_vox"]

    @property
    def coverage_box(self) -> IntArray:
        """The box in which each image has data: (n, 6), z0 y0 x0 z1 y1 x1, half-open."""
        return self.columns["coverage_box"]

    @property
    def origin_lps_mm(self) -> FloatArray:
        """The centre of each sample's first voxel: (n, 3), x y z in LPS."""
        return self.columns["origin_lps_mm"]

    @property
    def direction(self) -> FloatArray:
        """Each sample's direction matrix as in ITK, row by row: (n, 9)."""
        return self.columns["direction"]

    @property
    def is_whole(self) -> bool:
        """Whether they are whole images, not cut out around a place such as a nodule."""
        return "structures" in self.attributes

    @property
    def is_hu(self) -> bool:
        """Whether the images are CT, in Hounsfield units."""
        return self.image_unit == "HU"

    @property
    def structures(self) -> list[str]:
        """The names of what readers segmented, in the order of the masks."""
        return [str(name) for name in self.attributes.get("structures", [NODULE])]

    @functools.cached_property
    def legend(self) -> Legend:
        """The channels' units, the structures' labels and the readers' names, as far as known."""
        with reading(f"the legend of {self.paths[0]}", "JSON", "remove the shard and run again"):
            return TypeAdapter(Legend).validate_json(self.attributes.get("legend", "{}"))

    @property
    def spacing_mm(self) -> float:
        """The edge length of a voxel.

        Raises:
            InputError: If the voxels aren't cubes.
        """
        if len(set(self.spacing_zyx_mm)) > 1:
            raise InputError(
                f"the shards have voxels of {self.spacing_zyx_mm} mm",
                "cubic voxels",
                "recreate them with one spacing",
            )
        return self.spacing_zyx_mm[0]

    def stable_id(self, index: int) -> str:
        """Return what to order or seed a sample by: its ID or, under a pseudonym, its digest.

        Pseudonyms follow a random key, and results must not.
        """
        if key_id(str(self.patient_id[index])):
            return bytes(self.columns["sha256"][index]).hex()
        return str(self.sample_id[index])

    def image(self, index: int) -> Array:
        """Return a sample's image: (channel, z, y, x); for CT, int16 [HU]."""
        return self.array("image", index)

    def readers(self, index: int) -> ReaderBits:
        """Return the readers' masks of a sample: (structure, z, y, x)."""
        return self.array("readers", index)

    def coverage(self, index: int) -> NDArray[np.uint8]:
        """Return where a sample's image has data: (z, y, x), 0 or 1."""
        return self.array("coverage", index)

    def consensus(self, index: int, rule: Consensus | str) -> BoolArray:
        """Return a sample's reference mask by a rule of `consensus_mask`: (structure, z, y, x)."""
        masks = []
        for number, readers in enumerate(self.readers(index)):
            staple = self.staple(index, number, readers) if rule == "staple" else None
            masks.append(drawn_consensus(readers, int(self.drawn_by[index, number]), staple, rule))
        return np.stack(masks)

    def staple(self, index: int, structure: int, readers: ReaderBits) -> FloatArray:
        """Return STAPLE's probability (z, y, x) of a sample's structure, given its `readers`."""
        # A nodule's is stored, because it may extend beyond its cube.
        if "staple" in self.arrays:
            return self.array("staple", index)
        return self.staple_tables(index)[structure].look_up(readers)

    def staple_tables(self, index: int) -> list[StapleTable]:
        """Return the `staple_table` of each structure of a whole image."""
        if index not in self._staple_tables:
            coverage = self.coverage(index)
            structures = zip(self.readers(index), self.drawn_by[index].tolist(), strict=True)
            tables = [staple_table(readers, bits, coverage) for readers, bits in structures]
            self._staple_tables[index] = tables
        return self._staple_tables[index]

    def geometry(self, index: int) -> Geometry:
        """Return where a sample's arrays are in the patient."""
        direction = self.direction[index].reshape(3, 3)
        origin_lps_mm = self.origin_lps_mm[index]
        return Geometry.regular(self.shape_vox, self.spacing_zyx_mm, origin_lps_mm, direction)

    def array(self, name: str, index: int) -> Array:
        """Return one of a sample's `arrays`, whole.

        Raises:
            KeyError: If the shards have no array of this name.
        """
        return self.crop(name, index, (0, 0, 0), self.shape_vox)

    def unpadded(self, name: str, index: int) -> Array:
        """Return one of a sample's `arrays` in the sample's own size, `size_vox`."""
        return self._read(name, index, map(slice, self.size_vox[index]))

    def crop(
        self,
        name: str,
        index: int,
        start: ArrayLike,
        stop: ArrayLike,
        within: ArrayLike | None = None,
    ) -> Array:
        """Return a box of one of a sample's `arrays`. Only the chunks that it touches are read.

        Args:
            name: The array.
            index: The sample.
            start: The box's first voxel, (z, y, x). It may lie outside the sample.
            stop: The voxel after its last.
            within: The part of the sample to use, z0 y0 x0 z1 y1 x1; by default all of it. Beyond
                it, the image repeats its edge, and other arrays are 0.

        Raises:
            KeyError: If the shards have no array of this name.
        """
        if name not in self.arrays:
            raise KeyError(f"the shards have no array {name!r}")
        # From here on, indices are those of the stored array.
        offset = self._offsets_vox[index]
        box_start = np.asarray(start) - offset
        box_stop = np.asarray(stop) - offset
        if within is None:
            valid_start = np.zeros(3, int)
            valid_stop = self.size_vox[index]
        else:
            valid_start, valid_stop = np.reshape(within, (2, 3)) - offset

        if (box_start >= valid_start).all() and (box_stop <= valid_stop).all():
            return self._read(name, index, map(slice, box_start, box_stop))

        # For each axis: the box's indices, and the nearest valid index to each of them.
        wanted = [np.arange(box_start[axis], box_stop[axis]) for axis in range(3)]
        nearest = [
            np.clip(wanted[axis], valid_start[axis], valid_stop[axis] - 1) for axis in range(3)
        ]
        values = self._read_at(name, index, nearest)
        if name != "image":
            is_valid = map(np.equal, wanted, nearest)
            valid_z, valid_y, valid_x = np.meshgrid(*is_valid, indexing="ij", sparse=True)
            values *= valid_z & valid_y & valid_x
        return values

    def all_arrays(self, name: str, indices: Sequence[int] | IntArray) -> Array:
        """Return one of the `arrays` of many small samples: (samples, ..., z, y, x).

        If all samples have one size, whole shards are read at once, which takes less time.
        """
        if (self.size_vox != self.shape_vox).any():
            return np.stack([self.array(name, int(index)) for index in indices])
        shard_numbers = self._shard_numbers[indices]
        whole_datasets = {}
        for number in np.unique(shard_numbers):
            path = self.paths[number]
            with _reading_shard(path):
                whole_datasets[number] = self._datasets(path)[name][()]
        shards_and_rows = zip(shard_numbers, self._rows[indices], strict=True)
        return np.stack([whole_datasets[number][row] for number, row in shards_and_rows])

    def table(self) -> "pd.DataFrame":
        """Return one row per sample: the columns that hold one value each, and its `shard`."""
        import pandas as pd

        scalars = {name: column for name, column in self.columns.items() if column.ndim == 1}
        shard_paths = [self.paths[number] for number in self._shard_numbers]
        return pd.DataFrame(scalars).assign(shard=shard_paths)

    def close(self) -> None:
        """Close this process's files. They are opened again when needed."""
        if self._opened_by_pid == os.getpid():
            for datasets in self._open_shards.values():
                datasets["image"].file.close()
        self._open_shards = {}
        self._opened_by_pid = None

    def _read_at(self, name: str, index: int, indices_zyx: Sequence[IntArray]) -> Array:
        """Return a stored array (..., z, y, x) at ascending indices per axis, which may repeat."""
        # Read the box from the first to the last index, then pick the indices from it in memory.
        window = [slice(indices[0], indices[-1] + 1) for indices in indices_zyx]
        in_window = np.ix_(*(indices - indices[0] for indices in indices_zyx))
        values: Array = self._read(name, index, window)[..., *in_window]
        return values

    def _read(self, name: str, index: int, window: Iterable[slice]) -> Array:
        """Read a box of a sample's stored array (..., z, y, x); `window` has a `slice` per axis."""
        key = (name, index)
        if key not in self._cache and self.cache_bytes > 0:
            self._cache[key] = self._read_file(name, index, map(slice, self.size_vox[index]))
            self.cache_bytes -= self._cache[key].nbytes
        if key in self._cache:
            z, y, x = window
            return self._cache[key][..., z, y, x].copy()
        return self._read_file(name, index, window)

    def _read_file(self, name: str, index: int, window: Iterable[slice]) -> Array:
        path = self.paths[self._shard_numbers[index]]
        with _reading_shard(path):
            values: Array = self._datasets(path)[name][int(self._rows[index]), ..., *window]
        return values

    def _datasets(self, path: str) -> _Datasets:
        """Return a shard's HDF5 datasets by name. Each process opens the file once."""
        # Opening a file takes as long as reading a crop, so files stay open.
        if self._opened_by_pid != os.getpid():
            self._open_shards = {}
            self._opened_by_pid = os.getpid()
        if path not in self._open_shards:
            self._open_shards[path] = _open_shard(path)
        return self._open_shards[path]

    def _require_same(self, what: str, values: Sequence[object]) -> None:
        """Refuse shards that differ in something, given its name and each shard's value."""
        for value in values:
            if value != values[0]:
                raise InputError(
                    f"the shards {', '.join(self.paths)} differ in {what}: {values[0]} and {value}",
                    "shards of one data set, spacing and shape",
                    "recreate all of them with the same configuration",
                )

    def _move_boxes_by_offsets(self) -> None:
        """Shift all boxes by the offset at which their sample is centred in the common size.

        A column holds boxes if its last axis has six values and its unit is "voxel".
        """
        datasets = self._datasets(self.paths[0])
        # A box is z0 y0 x0 z1 y1 x1, and both corners move alike: (samples, 6).
        box_offsets = np.tile(self._offsets_vox, 2)
        for name, column in self.columns.items():
            has_six_values = column.ndim > 1 and column.shape[-1] == 6
            if has_six_values and datasets[name].attrs["unit"] == "voxel":
                has_several_boxes = column.ndim == 3
                offsets = box_offsets[:, None] if has_several_boxes else box_offsets
                self.columns[name] = column + offsets.astype(column.dtype)

    def _move_origins_by_offsets(self) -> None:
        """Move each origin from its sample's first voxel to that of the padded array.

        A smaller sample is read centred in `shape_vox`, after `_offsets_vox` voxels of padding.
        """
        offsets_xyz_mm = self._offsets_vox[:, ::-1] * self.spacing_zyx_mm[::-1]
        offsets_lps_mm = np.einsum("nij,nj->ni", self.direction.reshape(-1, 3, 3), offsets_xyz_mm)
        self.columns["origin_lps_mm"] = self.origin_lps_mm - offsets_lps_mm


@dataclass(frozen=True)
class _ShardHeader:
    """All of a shard except its arrays."""

    attributes: dict[str, Any]
    image_unit: str
    leading_axes: dict[str, tuple[int, ...]]
    """The lengths of each array's axes before z, y, x."""
    columns: dict[str, Array]

    @property
    def num_samples(self) -> int:
        return len(self.columns["sample_id"])

    @property
    def spacing_mm(self) -> list[float]:
        return [float(step) for step in self.attributes["spacing_mm"]]


def _read_header(datasets: _Datasets, path: str) -> _ShardHeader:
    """Read a shard's attributes and small columns, and only the shapes of its arrays."""
    leading_axes = {}
    columns = {}
    with _reading_shard(path):
        for name, dataset in datasets.items():
            if dataset.ndim >= _MIN_ARRAY_AXES:
                # The axes between the sample and z, y, x, such as channels or structures.
                leading_axes[name] = dataset.shape[1:-3]
            elif h5py.check_string_dtype(dataset.dtype):
                columns[name] = dataset.asstr()[()]
            else:
                columns[name] = dataset[()]
        image = datasets["image"]
        image_unit = str(image.attrs.get("unit", ""))
        return _ShardHeader(dict(image.file.attrs), image_unit, leading_axes, columns)


def _join_column(parts: list[Array]) -> Array:
    """Concatenate a column of several shards. Shorter rows, as of boxes, are filled with nan."""
    longest_row = np.max([part.shape[1:] for part in parts], axis=0).astype(int)
    padded_parts = []
    for part in parts:
        missing = longest_row - part.shape[1:]
        if missing.any():
            # The first axis counts the samples, and stays; every other is padded at its end.
            pad_widths = [(0, 0), *((0, int(count)) for count in missing)]
            padded_parts.append(np.pad(part, pad_widths, constant_values=np.nan))
        else:
            padded_parts.append(part)
    return np.concatenate(padded_parts)


def _open_shard(path: str) -> _Datasets:
    """Open an untrusted shard, check its layout and names, and return its datasets by name."""
    file = open_hdf5(path, SCHEMA, SCHEMA_VERSION, made_by="make_samples")
    with _reading_shard(path):
        # HDF5 would follow other links to any file.
        datasets = {
            name: file[name]
            for name in file
            if isinstance(file.get(name, getlink=True), h5py.HardLink)
        }
        faults = _layout_faults(file, datasets) or _content_faults(file, datasets)
    if faults:
        file.close()
        raise InputError(
            f"{path} is not a valid shard: {faults}",
            "datasets of equal length, inside the file",
            "copy it from its source again, or recreate it",
        )
    return datasets


def _layout_faults(file: h5py.File, datasets: _Datasets) -> dict[str, str]:
    """Return what is wrong with each dataset, by name, without reading any of them."""
    ids_shape = getattr(datasets["sample_id"], "shape", None)
    shape_vox = tuple(file.attrs["shape_vox"])
    faults = {field.name: "missing" for field in COMMON_FIELDS if field.name not in datasets}
    for name in file:
        if fault := _dataset_fault(datasets.get(name), ids_shape, shape_vox):
            faults[name] = fault
    return faults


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
    is_array = dataset.ndim >= _MIN_ARRAY_AXES
    if is_array and dataset.shape[-3:] != shape_vox:
        return "has another size"
    shape_read_at_once = dataset.shape[1:] if is_array else dataset.shape
    if math.prod(shape_read_at_once) * dataset.dtype.itemsize > _MAX_BYTES:
        return "is too large"
    return None


def _content_faults(file: h5py.File, datasets: _Datasets) -> dict[str, str]:
    """Return what is wrong with a shard's values, by the name of the dataset."""
    if (datasets["size_vox"][()] > file.attrs["shape_vox"]).any():
        return {"size_vox": "is more than the arrays have"}
    return {
        name: "has names that no file can have"
        for name in _ID_COLUMNS
        if not all(map(is_file_name, datasets[name].asstr()[()]))
    }


def _reading_shard(path: str) -> AbstractContextManager[None]:
    """Turn HDF5's errors in a block into an `InputError` that names the shard."""
    expected = "a complete HDF5 file made by make_samples"
    return reading(f"the shard {path}", expected, "remove it and run again", (OSError, KeyError))
