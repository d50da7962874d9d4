"""Write a shard: the arrays sample by sample, the small columns at the end."""

import hashlib
import io
import json

import h5py
import numpy as np

from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, flip_array, tight_box
from quorum.samples.sample import BOXES, DATA_KINDS, FIELDS, GRID, TEXT, Sample, common_kind
from quorum.samples.shards import MAX_READERS, SCHEMA, SCHEMA_VERSION

ATTRIBUTES = ("spacing_mm", "made_by")
# ASSUME: samples of up to 64^3 voxels, such as nodules' cubes, are read whole and stay in one
# chunk. Crops are read from larger ones: chunks of 24^3 voxels made that 20 times as fast, a little
# more than 16^3 or 32^3 (tests/bench/bench_shards.py).
WHOLE_VOX, CHUNK_VOX = 1 << 18, 24**3


class ShardFile(io.FileIO):
    """The file that HDF5 writes through; it keeps the first error, for example of a full disk.

    HDF5 itself would continue for a long time, then crash the process.
    """

    error = None

    def write(self, content) -> int:
        """Write the content, or keep the error."""
        content = memoryview(content).cast("B")
        done = len(content) if self.error else 0
        try:
            while done < len(content):
                done += super().write(content[done:])
        except OSError as error:
            self.error = error
        return len(content)

    def truncate(self, size=None) -> int:
        """Change the file's length, or keep the error."""
        try:
            return super().truncate(size)
        except OSError as error:
            self.error = self.error or error
            return size or 0

    def check(self):
        """Raise the first error, if there was one."""
        if self.error:
            raise self.error


class ShardWriter:
    """Writes the samples of a shard, one after the other; use it as a context manager.

    Samples can have any size. They are written to disk at once, so memory use does not grow. `path`
    is a temporary name; `quorum.core.files.write_whole` renames it when everything is written.

    `attributes` has at least ATTRIBUTES; `made_by` is a dict and stored as JSON. With `shape_vox`,
    all samples get this size: smaller ones are centred in it. Samples carry the data set's own
    `fields` in `labels`; one named like a common field replaces it.
    """

    def __init__(self, path, attributes: dict, fields=()):
        if not set(ATTRIBUTES) <= set(attributes):
            raise ValueError(f"attributes {sorted(attributes)} lack some of {ATTRIBUTES}")
        self.shape_vox = tuple(map(int, attributes.get("shape_vox", ()))) or None
        self.spacing_mm = tuple(float(step) for step in attributes["spacing_mm"])
        self.fields = {field.name: field for field in (*FIELDS, *fields)}
        self.labels = set(self.fields) - {field.name for field in FIELDS}
        self.columns = {name: [] for name, field in self.fields.items() if not field.is_array}
        self.path, self.content = path, ShardFile(path, "w+")
        self.file = h5py.File(self.content, "w", libver=("earliest", "v110"))
        self.file.attrs.update(schema=SCHEMA, schema_version=SCHEMA_VERSION, axis_order=GRID)
        for name, value in attributes.items():
            is_json = name == "made_by"
            self.file.attrs[name] = json.dumps(value, sort_keys=True) if is_json else value

    def add(self, sample: Sample):
        """Append one sample, with axes towards +z, +y, +x."""
        if set(sample.labels) != self.labels:
            wrong = sorted(set(sample.labels) ^ self.labels)
            raise wrong_sample(sample, f"missing or unknown labels {wrong}", self.labels)
        most = self.shape_vox or np.shape(sample.image)[1:]
        if np.ndim(sample.image) != 4 or np.any(np.greater(sample.shape_vox, most)):
            raise wrong_sample(sample, f"an image of {np.shape(sample.image)}", most)
        if sample.data_kind not in DATA_KINDS:
            raise wrong_sample(sample, f"the data_kind {sample.data_kind!r}", DATA_KINDS)
        if not 0 <= sample.num_readers <= MAX_READERS:
            raise wrong_sample(sample, f"{sample.num_readers} readers", f"0 to {MAX_READERS}")
        geometry = sample.geometry or Geometry.regular(sample.shape_vox, (1, 1, 1))
        if not np.allclose(geometry.spacing_mm, self.spacing_mm, rtol=1e-3):
            raise wrong_sample(sample, f"voxels of {geometry.spacing_mm} mm", self.spacing_mm)
        values = self.values_of(sample, geometry)
        for name, field in self.fields.items():
            if field.is_array:
                self.append(sample, field, values[name])
            else:
                self.columns[name].append(values[name])
        self.content.check()

    def values_of(self, sample: Sample, geometry: Geometry) -> dict:
        """Return a sample's value for every field of the shard, by name."""
        own, flips = sample.shape_vox, geometry.canonical_flips()
        coverage = np.ones(own, np.uint8) if sample.coverage is None else sample.coverage
        readers = np.zeros((1, *own), np.uint8) if sample.readers is None else sample.readers
        values = {**sample.labels, "image": sample.image, "readers": readers}
        values["coverage"] = np.asarray(coverage, np.uint8)
        size_vox = self.shape_vox or own
        before = np.subtract(size_vox, own) // 2
        for name, field in self.fields.items():
            if field.is_array:
                array = np.asarray(values[name])
                if array.shape[-3:] != own:
                    raise wrong_sample(sample, f"{name} of {array.shape}", own)
                mode = "edge" if name == "image" else "constant"
                values[name] = in_middle(flip_array(array, flips), size_vox, mode)
            elif field.shape == BOXES:
                values[name] = flip_boxes(values[name], flips, own) + np.tile(before, 2)
        geometry = geometry.flipped(flips)
        return {
            **values,
            "size_vox": size_vox,
            "coverage_box": covered_box(values["coverage"]),
            "sha256": digest_of(values[name] for name, one in self.fields.items() if one.is_array),
            "origin_lps_mm": geometry.index_to_lps(-before),
            "direction": np.ravel(geometry.direction),
            "num_readers": sample.num_readers,
            "reader_bits": sample.reader_bits,
            "sample_id": sample.sample_id,
            "patient_id": sample.patient_id,
            "data_kind": sample.data_kind,
        }

    def append(self, sample: Sample, field, array):
        """Append a sample's array to its dataset, which the first creates and larger ones widen."""
        if field.name not in self.file:
            self.make_arrays(field, array.shape, field.dtype or array.dtype)
        dataset, own = self.file[field.name], array.shape[-3:]
        count, *lead = dataset.shape[:-3]
        if array.shape[:-3] != tuple(lead) or not np.can_cast(array.dtype, dataset.dtype):
            found = f"{field.name} of {array.shape}, {array.dtype}"
            raise wrong_sample(sample, found, f"{tuple(lead)} of any size, {dataset.dtype}")
        dataset.resize((count + 1, *lead, *np.maximum(dataset.shape[-3:], own)))
        dataset[count, ..., *map(slice, own)] = array

    def make_arrays(self, field, shape, dtype):
        """Create an empty dataset for arrays of any size, in chunks that suit the first one."""
        *lead, z, y, x = shape
        dataset = self.file.create_dataset(
            field.name,
            shape=(0, *shape),
            maxshape=(None, *lead, None, None, None),
            chunks=(1, *lead, *chunk_of((z, y, x))),
            dtype=dtype,
            compression="gzip",
            compression_opts=4,
            shuffle=True,
        )
        dataset.attrs.update(unit=field.unit, meaning=field.meaning)

    def finish(self):
        """Write the small columns, and create arrays that are still missing."""
        self.file.attrs["data_kind"] = common_kind(self.columns["data_kind"], [self.path])
        shape_vox = self.shape_vox or np.max([(1, 1, 1), *self.columns["size_vox"]], axis=0)
        self.file.attrs["shape_vox"] = shape_vox
        for field in self.fields.values():
            if not field.is_array:
                values = stacked(self.columns[field.name], field)
                dataset = self.file.create_dataset(field.name, data=values)
                dataset.attrs.update(unit=field.unit, meaning=field.meaning)
            elif field.name not in self.file:
                lead = [1] * (len(field.shape.split()) - len(shape_vox))
                self.make_arrays(field, (*lead, *shape_vox), field.dtype or "int16")

    def __enter__(self):
        """Return the writer."""
        return self

    def __exit__(self, kind, *_):
        """Write the small columns, unless an error occurred, and close the file."""
        with self.content, self.file:
            if kind is None:
                self.finish()
        if kind is None:
            self.content.check()


def wrong_sample(sample: Sample, found: str, expected) -> InputError:
    """Return the error for a sample that doesn't fit its shard."""
    return InputError(
        f"the sample {sample.sample_id} has {found}", f"{expected}", "correct its data set's file"
    )


def flip_boxes(boxes, flips, shape_vox) -> np.ndarray:
    """Return boxes (n, 6) in an array that was flipped along some axes."""
    low, high = np.reshape(boxes, (-1, 2, 3)).swapaxes(0, 1)
    turned = np.subtract(shape_vox, high), np.subtract(shape_vox, low)
    return np.hstack([np.where(flips, turned[0], low), np.where(flips, turned[1], high)])


def covered_box(coverage) -> np.ndarray:
    """Return z0 y0 x0 z1 y1 x1, half-open, of the covered region: int16 (6,); zeros if none."""
    box = tight_box(coverage, margin=0) if coverage.any() else [slice(0, 0)] * 3
    return np.array([side.start for side in box] + [side.stop for side in box], np.int16)


def digest_of(arrays) -> np.ndarray:
    """Return the SHA-256 of arrays' values: uint8 (32,)."""
    total = hashlib.sha256()
    for array in arrays:
        total.update(np.ascontiguousarray(array))
    return np.frombuffer(total.digest(), np.uint8)


def chunk_of(shape_vox) -> tuple:
    """Return the size of the chunks that suit samples like this one, (z, y, x)."""
    if np.prod(shape_vox) <= WHOLE_VOX:
        return tuple(shape_vox)
    chunk, left = [1, 1, 1], CHUNK_VOX
    # From the shortest side on, so that thin volumes get wider chunks.
    for num_sides, axis in zip((3, 2, 1), np.argsort(shape_vox), strict=True):
        chunk[axis] = min(int(shape_vox[axis]), round(left ** (1 / num_sides)))
        left /= chunk[axis]
    return tuple(chunk)


def in_middle(array, shape_vox, mode: str) -> np.ndarray:
    """Return an array (.., z, y, x) at the centre of a larger grid."""
    if array.shape[-3:] == tuple(shape_vox):
        return array
    spare = np.subtract(shape_vox, array.shape[-3:])
    widths = zip(spare // 2, spare - spare // 2, strict=True)
    return np.pad(array, [(0, 0)] * (array.ndim - 3) + list(widths), mode=mode)


def stacked(values: list, field) -> np.ndarray:
    """Return a column's values as one array, padded with nan if lengths differ (boxes)."""
    if field.dtype == TEXT:
        return np.array([str(value) for value in values], h5py.string_dtype("utf-8"))
    if None in field.shape:
        longest = max(map(len, values), default=0)
        rows = np.full((len(values), longest, *field.shape[1:]), np.nan)
        for row, value in zip(rows, values, strict=True):
            row[: len(value)] = value
        return rows
    return np.array(values, field.dtype).reshape(len(values), *field.shape)
