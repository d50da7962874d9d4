"""Write a shard: the arrays sample by sample, and the small columns at the end."""

import hashlib
import io
import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Self

import h5py
import numpy as np
from numpy.typing import ArrayLike, DTypeLike, NDArray

from quorum.core.arrays import Array, BoolArray, reader_dtype
from quorum.core.data_kinds import DATA_KINDS
from quorum.core.errors import InputError
from quorum.core.formats import SHARD_FORMAT
from quorum.core.provenance import current_provenance
from quorum.data.samples.fields import COMMON_FIELDS, GRID, TEXT, SampleField, structure_fields
from quorum.data.samples.native_masks import NATIVE_MASKS, write_native_masks
from quorum.data.samples.sample import MAX_READERS, Sample, common_kind
from quorum.data.samples.shard_files import IS_COLUMN, MIN_ARRAY_AXES, TEXT_BARS, padding_value
from quorum.data.samples.shards import LengthUnit
from quorum.images.geometry import tight_box
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

# ASSUME: samples of up to 64^3 voxels, such as nodules' cubes, are read whole, as one chunk.
MAX_SINGLE_CHUNK_VOX = 64**3
# Crops are read from larger samples. Chunks of 24^3 voxels made that 20 times as fast, a little
# faster than 16^3 or 32^3 (tests/bench/bench_shards.py).
_CHUNK_VOX = 24**3
_GZIP_LEVEL = 4


class ShardWriter:
    """Writes the samples of a shard, one after the other. Use it as a context manager.

    Each sample goes to the disk at once, so memory doesn't grow. The shard records the provenance
    of the running step.

    Args:
        path: The file. Make it a temporary one with `quorum.core.files.atomic_file`.
        spacing_mm: The spacing that all samples have, along z, y, x.
        shape_vox: The size that all samples have, as cubes do; None for samples of any size.
        structures: The names of what readers segmented. Only shards of whole images have them.
        legend: What the values of the images and masks stand for.
        fields: The fields of the samples' `labels`. One named like a common field replaces it.
        attributes: Further HDF5 attributes.
    """

    def __init__(
        self,
        path: str | Path,
        *,
        spacing_mm: Iterable[float],
        shape_vox: Iterable[int] | None = None,
        structures: Sequence[str] = (),
        legend: Legend | None = None,
        fields: Iterable[SampleField] = (),
        attributes: Mapping[str, object] | None = None,
    ) -> None:
        self._path = path
        self._spacing_mm = tuple(float(step) for step in spacing_mm)
        self._shape_vox = None if shape_vox is None else tuple(int(side) for side in shape_vox)
        legend = legend or Legend()
        self._max_readers = max(len(legend.readers), MAX_READERS)
        self._structures = tuple(structures)
        self._fields = {field.name: field for field in (*COMMON_FIELDS, *fields)}
        self._label_names = set(self._fields) - {field.name for field in COMMON_FIELDS}
        bits_dtype = reader_dtype(len(legend.readers)).name
        self._num_structures = max(len(structures), 1)
        self._fields["reader_bits"] = self._fields["reader_bits"]._replace(dtype=bits_dtype)
        self._fields["label_table"] = self._fields["label_table"]._replace(
            dtype=bits_dtype, shape=(None, self._num_structures)
        )
        if structures:
            self._fields |= {field.name: field for field in structure_fields(len(structures))}
        if len(structures) > 1:
            self._fields["drawn_by"] = self._fields["reader_bits"]._replace(
                name="drawn_by", shape=(len(structures),), meaning="reader_bits of each structure"
            )
        self._columns: dict[str, list[ArrayLike]] = {
            field.name: [] for field in self._fields.values() if not field.is_array
        }
        # Opening a dataset takes longer than writing a small image.
        self._datasets: dict[str, h5py.Dataset] = {}
        self.length_unit: LengthUnit | None = None  # set it if lengths aren't in mm

        self._stream = _ErrorKeepingFile(path, "w+")
        self._file = h5py.File(self._stream, "w", libver=("earliest", "v110"))
        self._file.attrs.update(
            SHARD_FORMAT.header,
            axis_order=GRID,
            spacing_mm=self._spacing_mm,
            made_by=json.dumps(current_provenance(), sort_keys=True),
        )
        if structures:
            self._file.attrs["structures"] = list(structures)
            self._file.create_group(NATIVE_MASKS)
        if legend != Legend():
            self._file.attrs["legend"] = json.dumps(asdict(legend))
        self._file.attrs.update(attributes or {})

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        with self._stream, self._file:
            if error_type is None:
                self._finish()
        if error_type is None:
            self._stream.raise_kept_error()

    def add(
        self, sample: Sample, native: Sample | None = None, text_bars: BoolArray | None = None
    ) -> None:
        """Append a sample as it is.

        Args:
            sample: On the shard's grid.
            native: A whole image before it was resampled, if its masks are needed for scoring.
            text_bars: Where it has burned-in text, (z, y, x), if that was searched for.

        Raises:
            InputError: If its labels, size, spacing or number of readers don't fit the shard.
            OSError: If the disk is full.
        """
        self._require_fit(sample)
        masks = sample.masks or LabelMap.empty(sample.shape_vox, self._num_structures)
        arrays = self._stored_arrays(sample, masks)
        # The box holds ignored voxels too, since networks only see the image within it.
        coverage_box = covered_box(arrays["coverage"])
        if sample.ignored is not None:
            arrays["coverage"] = arrays["coverage"] * ~sample.ignored
        for name, array in arrays.items():
            self._append_array(sample, self._fields[name], array)
        row = str(len(self._columns["sample_id"]))
        if native:
            write_native_masks(self._file[NATIVE_MASKS].create_group(row), native, self._structures)
        if text_bars is not None:
            stored_bars = self._file.require_group(TEXT_BARS).create_dataset(
                row, text_bars.shape, np.uint8, compression="gzip"
            )
            # Unwritten chunks take no space, and read as 0.
            if text_bars.any():
                stored_bars[()] = text_bars
        values = {
            **self._column_values(sample),
            **self._mask_values(masks, native),
            "coverage_box": coverage_box,
            "sha256": _sha256([*arrays.values(), masks.table]),
        }
        for name, column in self._columns.items():
            column.append(values[name])
        self._stream.raise_kept_error()

    def _require_fit(self, sample: Sample) -> None:
        """Refuse a sample whose labels, grid, kind or number of readers this shard can't hold."""
        if wrong_labels := sorted(set(sample.labels) ^ self._label_names):
            raise _mismatch_error(
                sample, f"missing or unknown labels {wrong_labels}", self._label_names
            )
        size_vox = self._shape_vox or sample.shape_vox
        if sample.image.ndim != 4 or sample.shape_vox != size_vox:
            raise _mismatch_error(sample, f"an image of the shape {sample.image.shape}", size_vox)
        if not np.allclose(sample.spacing_mm, self._spacing_mm, rtol=1e-3):
            raise _mismatch_error(sample, f"voxels of {sample.spacing_mm} mm", self._spacing_mm)
        if sample.masks and sample.masks.num_structures != self._num_structures:
            raise _mismatch_error(
                sample, f"{sample.masks.num_structures} structures", self._num_structures
            )
        if sample.data_kind not in DATA_KINDS:
            raise _mismatch_error(sample, f"the data_kind {sample.data_kind!r}", DATA_KINDS)
        if not 0 <= sample.num_readers <= self._max_readers:
            raise _mismatch_error(
                sample, f"{sample.num_readers} readers", f"0 to {self._max_readers}"
            )

    def _stored_arrays(self, sample: Sample, masks: LabelMap) -> dict[str, Array]:
        """Return a sample's arrays by name."""
        coverage = sample.coverage
        if coverage is None:
            coverage = np.ones(sample.shape_vox, np.uint8)
        values = {
            **sample.labels,
            "image": sample.image,
            "label_map": masks.values,
            "coverage": np.asarray(coverage, np.uint8),
        }

        arrays = {}
        for name, field in self._fields.items():
            if not field.is_array:
                continue
            array = np.asarray(values[name])
            if array.shape[-3:] != sample.shape_vox:
                raise _mismatch_error(
                    sample, f"an array {name} of the shape {array.shape}", sample.shape_vox
                )
            arrays[name] = array
        return arrays

    def _mask_values(self, masks: LabelMap, native: Sample | None) -> dict[str, ArrayLike]:
        """Return the columns that describe a sample's stored masks."""
        if not self._structures:
            return {"label_table": masks.table}
        sizes_vox = masks.counts @ (masks.table > 0)
        boxes = np.array([_corners(masks.box(number)) for number in range(masks.num_structures)])
        boxes[sizes_vox == 0] = 0
        drawn = native.masks if native and native.masks else masks
        return {
            "label_table": masks.table,
            "structure_vox": sizes_vox,
            "structure_box": boxes,
            "is_lost": (sizes_vox == 0) & (drawn.counts @ (drawn.table > 0) > 0),
        }

    def _column_values(self, sample: Sample) -> dict[str, ArrayLike]:
        labels = dict(sample.labels)
        for name, field in self._fields.items():
            if field.is_boxes:
                labels[name] = np.reshape(labels[name], (-1, 6))
        return {
            **labels,
            "size_vox": sample.shape_vox,
            "origin_lps_mm": sample.grid.index_to_lps((0, 0, 0)),
            "direction": np.ravel(sample.grid.direction),
            "num_readers": sample.num_readers,
            "is_sparse": sample.is_sparse,
            "reader_bits": sample.reader_bits,
            "drawn_by": [sample.readers_of(k) for k in range(len(self._structures))],
            "sample_id": sample.sample_id,
            "patient_id": sample.patient_id,
            "data_kind": sample.data_kind,
        }

    def _append_array(self, sample: Sample, field: SampleField, array: Array) -> None:
        """Append an array (..., z, y, x) to its dataset, which is created or widened as needed.

        The dataset is as large as its largest array. A smaller one starts at its first voxel.
        """
        if field.name not in self._datasets:
            self._create_array_dataset(field, array.shape, field.dtype or array.dtype)
        dataset = self._datasets[field.name]
        if field.name == "label_map" and not np.can_cast(array.dtype, dataset.dtype):
            dataset = self._widen(field, array.dtype)
        shape = dataset.shape
        num_samples = shape[0]
        leading_axes = shape[1:-3]
        if array.shape[:-3] != leading_axes or not np.can_cast(array.dtype, dataset.dtype):
            actual = f"an array {field.name} of the shape {array.shape} and the type {array.dtype}"
            raise _mismatch_error(
                sample,
                actual,
                f"the leading axes {leading_axes} before z, y and x, and the type {dataset.dtype}",
            )
        size_vox = array.shape[-3:]
        largest_vox = np.maximum(shape[-3:], size_vox)
        dataset.resize((num_samples + 1, *leading_axes, *largest_vox))
        dataset[num_samples, ..., *map(slice, size_vox)] = array

    def _widen(self, field: SampleField, dtype: DTypeLike) -> h5py.Dataset:
        """Replace a field's dataset by a copy with a wider type, and return that."""
        narrow = self._datasets[field.name]
        # An open dataset stays readable without its name.
        del self._file[field.name]
        self._create_array_dataset(field, narrow.shape[1:], dtype)
        wide = self._datasets[field.name]
        wide.resize(narrow.shape)
        for row, size_vox in enumerate(self._columns["size_vox"]):
            box = (row, *map(slice, np.asarray(size_vox)))
            wide[box] = narrow[box]
        return wide

    def _create_array_dataset(
        self, field: SampleField, shape: tuple[int, ...], dtype: DTypeLike
    ) -> None:
        """Create an empty dataset for arrays of any size, in chunks that suit those of `shape`."""
        leading_axes = shape[:-3]
        dataset = self._file.create_dataset(
            field.name,
            shape=(0, *shape),
            maxshape=(None, *leading_axes, None, None, None),
            chunks=(1, *leading_axes, *_chunk_shape(shape[-3:])),
            dtype=dtype,
            compression="gzip",
            compression_opts=_GZIP_LEVEL,
            shuffle=True,
        )
        dataset.attrs.update(unit=field.unit, meaning=field.meaning)
        self._datasets[field.name] = dataset

    def _finish(self) -> None:
        """Write the small columns and, in an empty shard, the arrays' datasets."""
        if self.length_unit:
            self._file.attrs["length_unit"] = self.length_unit
        kinds = map(str, self._columns["data_kind"])
        self._file.attrs["data_kind"] = common_kind(kinds, [self._path])
        # (1, 1, 1) is the size of an empty shard.
        sizes_vox = np.array([(1, 1, 1), *self._columns["size_vox"]])
        shape_vox = self._shape_vox or tuple(sizes_vox.max(axis=0))
        self._file.attrs["shape_vox"] = shape_vox

        for field in self._fields.values():
            # Only an array has a text as its shape: the names of its axes.
            if not isinstance(field.shape, str):
                column = _stack_column(self._columns[field.name], field.dtype, field.shape)
                dataset = self._file.create_dataset(field.name, data=column)
                dataset.attrs.update(unit=field.unit, meaning=field.meaning)
                if column.ndim >= MIN_ARRAY_AXES:
                    dataset.attrs[IS_COLUMN] = True
            elif field.name not in self._datasets:
                # No sample gave a length to the axes before z, y, x, so each gets 1.
                leading_axes = [1 for _ in field.shape.removesuffix(GRID).split()]
                shape = (*leading_axes, *shape_vox)
                self._create_array_dataset(field, shape, field.dtype or "int16")


def covered_box(coverage: Array) -> NDArray[np.int16]:
    """Return the box z0 y0 x0 z1 y1 x1 around the covered voxels (z, y, x); zeros for none."""
    if not coverage.any():
        return np.zeros(6, np.int16)
    return np.array(_corners(tight_box(coverage, margin=0)), np.int16)


class _ErrorKeepingFile(io.FileIO):
    """A file that keeps its first error, such as that of a full disk, instead of raising it.

    If HDF5 saw the error, it would go on for a long time, and then crash the process.
    """

    _error: OSError | None = None

    def write(self, content: ReadableBuffer, /) -> int:
        """Write all bytes unless an error has occurred, and always claim to have written them."""
        content_bytes = memoryview(content).cast("B")
        num_written = 0
        try:
            while self._error is None and num_written < len(content_bytes):
                num_written += super().write(content_bytes[num_written:])
        except OSError as error:
            self._error = error
        return len(content_bytes)

    def truncate(self, size: int | None = None, /) -> int:
        """Resize the file; an error is kept for `raise_kept_error` instead of being raised."""
        try:
            return super().truncate(size)
        except OSError as error:
            self._error = self._error or error
            return size or 0

    def raise_kept_error(self) -> None:
        if self._error:
            raise self._error


def _mismatch_error(sample: Sample, actual: str, expected: object) -> InputError:
    """Return the error for a sample that has `actual` where the shard needs `expected`."""
    what = (
        "the data set's Python code returned an image that can't be stored with the others: the "
        f"sample {sample.sample_id} has {actual}"
    )
    return InputError(
        what,
        str(expected),
        "correct the Sample that the method read_sample returns, in the plugin (the Python file) "
        "that defines this data set",
    )


def _corners(box: tuple[slice, ...]) -> list[int]:
    return [side.start for side in box] + [side.stop for side in box]


def _sha256(arrays: Iterable[Array]) -> NDArray[np.uint8]:
    """Return the digest of the arrays' bytes, one after the other: (32,)."""
    digest = hashlib.sha256()
    for array in arrays:
        digest.update(np.ascontiguousarray(array).data)
    return np.frombuffer(digest.digest(), np.uint8)


def _chunk_shape(shape_vox: tuple[int, ...]) -> tuple[int, ...]:
    """Return the HDF5 chunk (z, y, x) for arrays of a size: all of it, or about `_CHUNK_VOX`."""
    if np.prod(shape_vox) <= MAX_SINGLE_CHUNK_VOX:
        return shape_vox
    chunk = [1, 1, 1]
    remaining_vox = float(_CHUNK_VOX)
    # The sides still to be chosen share the remaining voxels as a cube would, but none exceeds the
    # array. The shortest comes first, so that thin volumes get wider chunks.
    for num_open_sides, axis in zip((3, 2, 1), np.argsort(shape_vox), strict=True):
        chunk[axis] = min(int(shape_vox[axis]), round(remaining_vox ** (1 / num_open_sides)))
        remaining_vox /= chunk[axis]
    return tuple(chunk)


def _stack_column(
    values: list[ArrayLike], dtype: str | None, shape: tuple[int | None, ...]
) -> Array:
    """Return each sample's value of a field as one array: (samples, *shape).

    `dtype` and `shape` are the field's. Where a length is None, shorter values are padded.
    """
    if dtype == TEXT:
        return np.array([str(value) for value in values], h5py.string_dtype("utf-8"))
    fixed_axes = [length for length in shape if length is not None]
    if None not in shape:
        return np.array(values, dtype).reshape(len(values), *fixed_axes)
    arrays = [np.asarray(value) for value in values]
    longest = max(map(len, arrays), default=0)
    column = np.full((len(arrays), longest, *fixed_axes), padding_value(dtype), dtype)
    for row, array in zip(column, arrays, strict=True):
        row[: len(array)] = array
    return column
