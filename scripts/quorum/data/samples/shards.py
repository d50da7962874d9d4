"""Read shards, the HDF5 files of samples, as one sequence.

    samples = open_shards(["make_samples/shard00.h5", ...], ["build_consensus/shard00.h5", ...])
    samples.sample_id[0], samples.image(0), samples.label_map(0), samples.columns["diameter_mm"][0]

docs/explanations/stored-formats.md explains the format, and how to read it with plain h5py.
"""

import functools
import hashlib
import itertools
import json
import os
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Literal, TypeAlias

import h5py
import numpy as np
from numpy.typing import ArrayLike, NDArray
from pydantic import TypeAdapter

from quorum.agreement.consensus import MAJORITY, consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, ReaderBits, paste
from quorum.core.errors import InputError, reading
from quorum.core.formats import VERSION_KEY
from quorum.core.pseudonyms import key_id
from quorum.data.samples.consensus_files import ConsensusFiles, StoredTable
from quorum.data.samples.consensus_maps import single_reader_table, to_consensus_map
from quorum.data.samples.native_masks import (
    NativeImageMasks,
    digest_native_masks,
    find_native_group,
    read_native_geometry,
    read_native_masks,
)
from quorum.data.samples.sample import POSITIVE_CLASSES, common_kind
from quorum.data.samples.shard_files import (
    ID_COLUMNS,
    Datasets,
    find_text_bars,
    open_datasets,
    padding_value,
    read_header,
    reading_shard,
)
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap, are_exclusive, label_dtype
from quorum.images.legend import Channel, Legend
from quorum.images.sample_grid import as_stored, nominal_geometry
from quorum.migrations.shards import attributes_in_3_1
from quorum.names.classes import guess_positive_class

if TYPE_CHECKING:
    import pandas as pd


NODULE = "nodule"
"""The structure of cubes whose legend names none."""

LengthUnit: TypeAlias = Literal["mm", "pixel"]
MM: LengthUnit = "mm"
PIXEL: LengthUnit = "pixel"
"""The unit of length in photographs, which have no physical size."""

WHOLE_BOX = (slice(None),) * 3
"""All voxels along z, y and x."""

CONSENSUS_VALUES = "consensus_values"
"""An array that can be read like the shards' own: each voxel's row of its `stored_table`."""


def open_shards(
    paths: str | Path | Iterable[str | Path], consensus_files: Sequence[str | Path] = ()
) -> SampleSet:
    """Return the samples of one or several shards, in the order of the paths.

    Args:
        paths: The files of make_samples.
        consensus_files: Those of build_consensus, in the same order. Without them, a sample's
            consensus is computed whenever it is needed.

    Raises:
        InputError: If a file is damaged, if the shards differ in spacing or fields, if they mix
            simulated and real images, or if the consensus files are those of other shards.
    """
    return SampleSet([paths] if isinstance(paths, str | Path) else paths, consensus_files)


def digest_study(samples: SampleSet, splits: Path, *, as_in_3_1: bool = False) -> str:
    """Return a SHA-256 of a study's samples, their labels and the table `splits`.

    With `as_in_3_1`, it is what that release recorded, even if the shards have been made again.
    """
    digest = hashlib.sha256(splits.read_bytes())
    attributes = attributes_in_3_1(samples.attributes) if as_in_3_1 else samples.attributes
    contents = {**attributes, **samples.columns}
    del contents["made_by"]
    # Version 8 only added the bars over text, which no training sees.
    contents[VERSION_KEY] = min(contents[VERSION_KEY], 7)
    # It follows from the columns, and the shards of earlier releases lack it.
    contents.pop(POSITIVE_CLASSES, None)
    for name in sorted(contents):
        values = np.asarray(contents[name])
        digest.update(f"{name} {values.shape}".encode())
        is_text = values.dtype.hasobject
        digest.update(repr(values.tolist()).encode() if is_text else values.tobytes())
    return digest.hexdigest()


class SampleSet:
    """The samples of several shards as one sequence. Arrays are read one sample at a time.

    Each sample has its own size, `size_vox`, and its boxes count from its own first voxel.

    Each process opens the files on first use, so a set can be pickled, forked and sent to workers.

    Attributes:
        paths: The shards.
        columns: Each small field by name, with one row per sample. Those that all shards have are
            also properties, such as `sample_id`.
        arrays: The shape of each array at the size `shape_vox`, by the name of its field.
        attributes: The HDF5 attributes of the first shard.
        index_of: Each sample's index, by its `sample_id`.
        shape_vox: The largest size of any sample along z, y and x.
        spacing_zyx_mm: The voxels' spacing.
        length_unit: What lengths "in mm" are really in.
        image_unit: "HU" for CT, otherwise empty.
        data_kind: See `quorum.data.samples.sample.common_kind`.
        cache_bytes: Memory that each process may still fill with decompressed arrays, to crop them
            faster. It is 0 unless a task sets it.
    """

    def __init__(
        self, paths: Iterable[str | Path], consensus_files: Sequence[str | Path] = ()
    ) -> None:
        self.paths = [str(path) for path in paths]
        if not self.paths:
            raise InputError(
                "no shard (a .h5 file of preprocessed images) was given to read the images from",
                "at least one such file",
                "pass the .h5 files from the folder make_samples in your results, as in --shards "
                "results/make_samples/*.h5",
            )
        self._open_shards: dict[str, Datasets] = {}
        self._opened_by_pid: int | None = None
        self._stored_tables: dict[int, StoredTable] = {}
        self.cache_bytes = 0
        self._cache: dict[tuple[str, int], Array] = {}

        headers = [read_header(path) for path in self.paths]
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
        self._ids_in_files = self.sample_id

        # Each sample's shard, and its row in that.
        counts = [header.num_samples for header in headers]
        self._shard_numbers = np.repeat(np.arange(len(headers)), counts)
        self._rows = np.concatenate([np.arange(count) for count in counts])

        self._consensus_files = None
        if consensus_files:
            shard_columns = [header.columns for header in headers]
            self._consensus_files = ConsensusFiles(consensus_files, shard_columns)

    def __len__(self) -> int:
        return len(self._rows)

    def __getstate__(self) -> dict[str, object]:
        """Return what is pickled: neither the open files, nor the arrays in memory."""
        return {**self.__dict__, "_open_shards": {}, "_opened_by_pid": None, "_cache": {}}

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
        """Which readers labelled each structure of each sample: (n, structure); 0 for none."""
        return self.columns.get("drawn_by", self.reader_bits[:, None])

    @property
    def is_sparse(self) -> BoolArray:
        """Whether each sample's masks are scribbles, or on every few slices: (n,)."""
        return self.columns.get("is_sparse", np.zeros(len(self), bool))

    @property
    def is_present(self) -> BoolArray:
        """Whether any reader drew a structure in full, not just sparsely: (n, structure)."""
        is_present: BoolArray = (self.columns["structure_vox"] > 0) & ~self.is_sparse[:, None]
        return is_present

    @property
    def is_absent(self) -> BoolArray:
        """Whether readers looked for a structure in a whole image and found none: (n, structure).

        One that is unlabelled or was lost in resampling isn't absent. Sparse masks may miss one.
        """
        is_fully_labelled = (self.drawn_by != 0) & ~self.is_sparse[:, None]
        is_drawn = (self.columns["structure_vox"] > 0) | self.columns["is_lost"]
        is_absent: BoolArray = is_fully_labelled & ~is_drawn
        return is_absent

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
        """Whether they are whole images, not cut out around a lesion such as a nodule."""
        return "structures" in self.attributes

    @property
    def has_own_lesions(self) -> bool:
        """Whether the samples are cubes from a user's folder, which needn't show lung nodules."""
        return not self.is_whole and bool(self.legend.structures)

    @property
    def channels(self) -> tuple[Channel, ...]:
        """The images' channels, which are numbered if the legend doesn't name them."""
        return self.legend.channels_or_numbered(self.arrays["image"][0], self.image_unit)

    @property
    def is_hu(self) -> bool:
        """Whether the images are CT, in Hounsfield units."""
        return self.image_unit == "HU"

    @property
    def structures(self) -> list[str]:
        """The names of what readers segmented, in the order of the masks."""
        if self.is_whole:
            return [str(name) for name in self.attributes["structures"]]
        return [structure.name for structure in self.legend.structures] or [NODULE]

    @property
    def has_exclusive_labels(self) -> bool:
        """Whether no reader put any voxel into two structures. With one structure, it is true."""
        return are_exclusive(self.columns["label_table"])

    @functools.cached_property
    def legend(self) -> Legend:
        """The channels' units, the structures' labels and the readers' names, as far as known."""
        with reading(
            f"the legend (the names of channels, structures and readers) in {self.paths[0]}",
            "valid JSON in this file of preprocessed images",
            "delete that file, and run your training command again, which writes it anew",
        ):
            return TypeAdapter(Legend).validate_json(self.attributes.get("legend", "{}"))

    @property
    def spacing_mm(self) -> float:
        """The edge length of a voxel.

        Raises:
            InputError: If the voxels aren't cubes.
        """
        if len(set(self.spacing_zyx_mm)) > 1:
            raise InputError(
                f"the preprocessed images have voxels of {self.spacing_zyx_mm} mm (z, y, x), which "
                "this task can't use",
                "cubic voxels, with the same size along all three axes",
                "set one voxel size for all axes, for example with --config "
                "'make_samples={spacing_mm: [1, 1, 1]}'",
            )
        return self.spacing_zyx_mm[0]

    def positive_class(self, column: str, classes: Collection[str]) -> str | None:
        """Return which of a column's classes is the disease, as the data set states it; or None."""
        if column == "class" and self.legend.positive_class:
            return self.legend.positive_class
        stated: dict[str, str | None] = json.loads(self.attributes.get(POSITIVE_CLASSES, "{}"))
        if column in stated and len(classes) == 2:
            return stated[column]
        # Only a folder states it, since 3.4, and only for the columns that had two classes there.
        return guess_positive_class(classes)

    def rename(self, new_name: Callable[[str], str]) -> None:
        """Call the samples and patients by other names. The files don't change."""
        for column in ID_COLUMNS:
            self.columns[column] = np.array(list(map(new_name, self.columns[column])), object)
        self.index_of = {name: index for index, name in enumerate(self.sample_id)}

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

    def label_map(self, index: int) -> LabelMap:
        """Return every reader's mask of every structure of a sample."""
        return LabelMap(self.array("label_map", index), self.columns["label_table"][index])

    def readers(self, index: int) -> ReaderBits:
        """Return a sample's masks as one array (structure, z, y, x). That suits few structures."""
        return self.label_map(index).to_readers()

    def coverage(self, index: int) -> NDArray[np.uint8]:
        """Return where a sample's image has data: (z, y, x), 0 or 1."""
        return self.array("coverage", index)

    def text_bars(self, index: int, box: Sequence[slice] = WHOLE_BOX) -> BoolArray | None:
        """Return where a box (z, y, x) of a sample had burned-in text before it was resampled.

        It is None if the sample wasn't searched then.
        """
        path = self.paths[self._shard_numbers[index]]
        with reading_shard(path, ValueError):
            shard = self._datasets(path)["sample_id"].file
            bars = find_text_bars(shard, int(self._rows[index]), self.size_vox[index].tolist())
            return None if bars is None else bars[*box] > 0

    @property
    def stored_rule(self) -> Consensus:
        """The setting `consensus` of the consensus files; without any, the default."""
        return self._consensus_files.rule if self._consensus_files else MAJORITY

    @property
    def has_own_consensus_maps(self) -> bool:
        """Whether the array `CONSENSUS_VALUES` differs from `label_map` in any sample."""
        return self._max_own_values > 0

    def readings(self, index: int, masks: LabelMap) -> ImageReadings:
        """Return a sample's `label_map` as a consensus method needs it. No image is read."""
        drawn_by = self.drawn_by[index]
        geometry = self.geometry(index)
        if not self.is_whole:
            return ImageReadings.of_cube(masks, drawn_by, geometry)
        coverage = self.coverage(index) > 0
        return ImageReadings.of_image(masks, drawn_by, geometry, self.legend, coverage)

    def consensus(self, index: int, rule: Consensus) -> BoolArray:
        """Return a sample's `consensus_map` as one array (structure, z, y, x)."""
        return self.consensus_map(index, rule).to_readers() > 0

    def consensus_map(self, index: int, rule: Consensus) -> LabelMap:
        """Return a sample's reference masks by the setting `consensus`, as those of one reader.

        The study's consensus is read from the files of build_consensus, and any other is computed.
        Values other than 0 may belong to no structure.
        """
        if self.num_readers[index] < 2:
            return LabelMap(self.array("label_map", index), self.stored_table(index, rule).table)
        if self._is_stored(rule):
            table = self.stored_table(index, rule).table
            return LabelMap(self.array(CONSENSUS_VALUES, index), table)
        return self._compute_consensus(index, rule, self.label_map(index))

    def stored_table(self, index: int, rule: Consensus) -> StoredTable:
        """Return which values of the array `CONSENSUS_VALUES` are inside a sample's consensus.

        Raises:
            InputError: If that takes the rule's files of build_consensus, and they weren't opened.
        """
        votes = self.columns["label_table"][index]
        if self.num_readers[index] < 2:
            method = consensus_method(rule)
            table = single_reader_table(votes, self.drawn_by[index], method, self.legend)
            return StoredTable(table, b"")
        if self._consensus_files and self._is_stored(rule):
            if index not in self._stored_tables:
                read_cube = functools.partial(self.array, "label_map", index)
                self._stored_tables[index] = self._consensus_files.read_table(
                    int(self._shard_numbers[index]),
                    self._ids_in_files[index],
                    votes.shape,
                    None if self.is_whole else read_cube,
                )
            return self._stored_tables[index]
        readers = self.label_map(index)
        consensus = self._compute_consensus(index, rule, readers)
        has_own_map = consensus.values is not readers.values
        if rule == MAJORITY and self._averages_on_demand:
            digest = hashlib.sha256(consensus.values.tobytes()).digest() if has_own_map else b""
            return StoredTable(consensus.table.astype(np.uint8), digest)
        if self.has_own_consensus_maps or has_own_map:
            raise InputError(
                f"the readers' masks must be combined by the consensus method {rule}, but the "
                "preprocessed images (shards) were opened without the files that hold these "
                "combined masks",
                "the consensus files from the folder build_consensus in your results",
                "pass those files too: to a script as --consensus-files, or in Python to "
                "open_shards",
            )
        return StoredTable(consensus.table.astype(np.uint8), b"")

    def geometry(self, index: int) -> Geometry:
        """Return where a sample's arrays are in the patient."""
        direction = self.direction[index].reshape(3, 3)
        origin_lps_mm = self.origin_lps_mm[index]
        return Geometry.regular(self.size_vox[index], self.spacing_zyx_mm, origin_lps_mm, direction)

    def native_masks(self, index: int) -> NativeImageMasks:
        """Return the masks that a sample is scored against: for a whole image, those of its files.

        Cubes and sparse plain masks give the sample's own.
        """
        geometry = self.native_geometry(index)
        drawn_by = self.drawn_by[index]
        with self._native_group(index) as group:
            if group is not None:
                return read_native_masks(group, geometry, drawn_by, self.legend, self.structures)
        return NativeImageMasks(
            self.label_map(index),
            self.coverage(index) > 0,
            geometry,
            drawn_by,
            self.legend,
            own_consensus=functools.partial(self.consensus_map, index),
        )

    def native_digest(self, index: int) -> str:
        """Return a digest of a sample's `native_masks`; empty if they are the sample's own."""
        with self._native_group(index) as group:
            return "" if group is None else digest_native_masks(group)

    def native_geometry(self, index: int) -> Geometry:
        """Return the grid of a sample's `native_masks`, without reading them."""
        stored = self.geometry(index)
        with self._native_group(index) as group:
            return stored if group is None else read_native_geometry(group, stored.direction)

    def prediction_grid(self, index: int) -> Geometry:
        """Return `native_geometry` in the unit of `geometry`, to resample between the two."""
        stored = self.geometry(index)
        with self._native_group(index) as group:
            if group is None:
                return stored
        return as_stored(nominal_geometry(self.native_geometry(index), self.legend), stored)

    def array(self, name: str, index: int, box: Sequence[slice] = WHOLE_BOX) -> Array:
        """Return one of a sample's `arrays`: whole, or a box (z, y, x) inside it.

        Raises:
            KeyError: If the shards have no array of this name.
        """
        start, stop, _ = zip(*map(slice.indices, box, self.size_vox[index]), strict=True)
        return self.crop(name, index, start, stop)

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
        if name not in (*self.arrays, CONSENSUS_VALUES):
            raise KeyError(f"the shards have no array {name!r}")
        start, stop = np.asarray(start), np.asarray(stop)
        valid_start, valid_stop = np.zeros(3, int), self.size_vox[index]
        if within is not None:
            valid_start, valid_stop = np.reshape(within, (2, 3))
        if (start >= valid_start).all() and (stop <= valid_stop).all():
            return self._read(name, index, map(slice, start, stop))

        # The valid part of the box or, along an axis on which it has none, the nearest voxel.
        first = np.clip(start, valid_start, valid_stop - 1)
        last = np.clip(stop - 1, valid_start, valid_stop - 1)
        values = self._read(name, index, map(slice, first, last + 1))
        leading_axes = values.shape[:-3]
        if name != "image":
            at = [*(0 for _ in leading_axes), *(first - start)]
            return paste(values, at, [*leading_axes, *(stop - start)])
        num_missing = stop - start - values.shape[-3:]
        before = np.clip(first - start, 0, num_missing)
        return np.pad(values, [(0, 0), *zip(before, num_missing - before, strict=True)], "edge")

    def all_arrays(self, name: str, indices: Sequence[int] | IntArray) -> Array:
        """Return one of the `arrays` of many small samples: (samples, ..., z, y, x).

        These must have one size. If all others have it too, whole shards are read at once.
        """
        if name == CONSENSUS_VALUES or (self.size_vox != self.shape_vox).any():
            return np.stack([self.array(name, int(index)) for index in indices])
        shard_numbers = self._shard_numbers[indices]
        whole_datasets = {}
        for number in np.unique(shard_numbers):
            path = self.paths[number]
            with reading_shard(path):
                whole_datasets[number] = self._datasets(path)[name][()]
        shards_and_rows = zip(shard_numbers, self._rows[indices], strict=True)
        values = np.stack([whole_datasets[number][row] for number, row in shards_and_rows])
        return self._checked(name, values)

    def keep_in_memory(self, name: str, index: int, array: Array) -> None:
        """Keep one of a sample's `arrays` that has been read, so that its crops need no file."""
        self._cache[name, index] = array

    def is_in_memory(self, names: Iterable[str], indices: Iterable[int]) -> bool:
        """Return whether `keep_in_memory` has been given these arrays of these samples."""
        return all(key in self._cache for key in itertools.product(names, indices))

    def table(self) -> pd.DataFrame:
        """Return one row per sample: the columns that hold one value each, and its `shard`."""
        import pandas as pd

        scalars = {name: column for name, column in self.columns.items() if column.ndim == 1}
        shard_paths = [self.paths[number] for number in self._shard_numbers]
        return pd.DataFrame(scalars).assign(shard=shard_paths)

    def close(self) -> None:
        """Close this process's files. They are opened again when needed."""
        if self._opened_by_pid == os.getpid():
            for datasets in self._open_shards.values():
                datasets["sample_id"].file.close()
        self._open_shards = {}
        self._opened_by_pid = None

    @functools.cached_property
    def _averages_on_demand(self) -> bool:
        """Whether two readers' default consensus is needed, and no file has it."""
        return not self._consensus_files and bool((np.bitwise_count(self.drawn_by) == 2).any())

    @property
    def _max_own_values(self) -> int:
        if self._averages_on_demand:
            # At most, each combination of structures has a value.
            return 1 << len(self.structures)
        return self._consensus_files.max_own_values if self._consensus_files else 0

    def _compute_consensus(self, index: int, rule: Consensus, readers: LabelMap) -> LabelMap:
        masks = self.readings(index, readers).consensus(consensus_method(rule))
        return to_consensus_map(masks, readers)

    def _is_stored(self, rule: Consensus) -> bool:
        return self._consensus_files is not None and str(rule) == self._consensus_files.rule

    def _read_consensus_values(self, index: int, window: Sequence[slice]) -> Array:
        if self._averages_on_demand:
            values: Array = self.consensus_map(index, MAJORITY).values[*window]
            return values
        if self._consensus_files and self.num_readers[index] > 1:
            table, own_digest = self.stored_table(index, self.stored_rule)
            if own_digest:
                shard, sample_id = int(self._shard_numbers[index]), self._ids_in_files[index]
                return self._consensus_files.read_own_map(shard, sample_id, window, len(table))
        return self._read_file("label_map", index, window)

    @contextmanager
    def _native_group(self, index: int) -> Iterator[h5py.Group | None]:
        """Yield the group of a sample's native masks, if any. Errors in it become InputErrors."""
        path = self.paths[self._shard_numbers[index]]
        with reading_shard(path, ValueError):
            shard = self._datasets(path)["sample_id"].file
            yield find_native_group(shard, int(self._rows[index]))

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
        if name == CONSENSUS_VALUES:
            # All samples have one type, so that their crops can be stacked.
            num_values = max(self.columns["label_table"].shape[1], self._max_own_values)
            values = self._read_consensus_values(index, list(window))
            return values.astype(label_dtype(num_values), copy=False)
        path = self.paths[self._shard_numbers[index]]
        with reading_shard(path):
            values = self._datasets(path)[name][int(self._rows[index]), ..., *window]
        return self._checked(name, values)

    def _checked(self, name: str, values: Array) -> Array:
        """Return values that were read. Those of label maps get the same type in all shards."""
        if name != "label_map":
            return values
        num_values = self.columns["label_table"].shape[1]
        if not 0 <= values.min(initial=0) <= values.max(initial=0) < num_values:
            raise InputError(
                f"the files of preprocessed images {', '.join(self.paths)} are damaged: a mask in "
                "them has invalid label values",
                f"values from 0 to {num_values - 1}",
                "copy these files again if they are copies; otherwise delete them, and run your "
                "training command again, which writes them anew",
            )
        return values.astype(label_dtype(num_values), copy=False)

    def _datasets(self, path: str) -> Datasets:
        """Return the HDF5 datasets of a shard's `arrays`. Each process opens the file once."""
        # Opening a file takes as long as reading a crop, so files stay open.
        if self._opened_by_pid != os.getpid():
            self._open_shards = {}
            self._opened_by_pid = os.getpid()
        if path not in self._open_shards:
            self._open_shards[path] = open_datasets(path, self.arrays)
        return self._open_shards[path]

    def _require_same(self, what: str, values: Sequence[object]) -> None:
        """Refuse shards that differ in something, given its name and each shard's value."""
        for value in values:
            if value != values[0]:
                raise InputError(
                    f"the files of preprocessed images {', '.join(self.paths)} can't be used "
                    f"together, because they differ in {what}: {values[0]} and {value}",
                    "files that were made from one data set with the same settings",
                    "use only the files of one results folder, or write all of them again by "
                    "adding --forcerun make_samples to your training command",
                )


def _join_column(parts: list[Array]) -> Array:
    """Concatenate a column of several shards. Shorter rows, as of boxes, are padded."""
    longest_row = np.max([part.shape[1:] for part in parts], axis=0).astype(int)
    padded_parts = []
    for part in parts:
        missing = longest_row - part.shape[1:]
        if missing.any():
            # The first axis counts the samples, and stays; every other is padded at its end.
            pad_widths = [(0, 0), *((0, int(count)) for count in missing)]
            padded_parts.append(np.pad(part, pad_widths, constant_values=padding_value(part.dtype)))
        else:
            padded_parts.append(part)
    return np.concatenate(padded_parts)
