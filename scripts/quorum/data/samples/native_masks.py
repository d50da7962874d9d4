"""A whole image's masks on the grid of their files, where models are scored, as in nnU-Net.

A shard keeps them in the group `native_masks/<row>` if resampling has changed the sample's voxels,
or if readers marked objects.
"""

import hashlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

import h5py
import numpy as np

from quorum.agreement.consensus import consensus_method
from quorum.agreement.consensus.readings import ImageReadings
from quorum.agreement.voting import reader_indices
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray, ReaderBits
from quorum.core.hdf5 import checked_dataset, checked_member
from quorum.data.samples.consensus_maps import single_reader_table, to_consensus_map
from quorum.data.samples.sample import Sample
from quorum.images.geometry import Geometry, GridAxis
from quorum.images.instances import Instance
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.images.mask import pack_masks, unpack_masks
from quorum.migrations.shards import may_lack_native_masks

NATIVE_MASKS = "native_masks"
"""The name of the group, in shards of whole images."""

_OBJECTS = "objects"
_AXES = ("z_mm", "y_mm", "x_mm")


@dataclass(frozen=True, eq=False)
class NativeImageMasks:
    """Every reader's masks of an image, with the axes of its sample, but not resampled."""

    masks: LabelMap
    coverage: BoolArray
    """The voxels (z, y, x) that have data, and aren't ignored."""
    geometry: Geometry
    drawn_by: ReaderBits
    """Which readers labelled each structure: (structure,)."""
    legend: Legend
    instances: dict[int, list[Instance]] = field(default_factory=dict)
    """If the legend has an `object_kind`: the objects of each reader, counted from 0."""
    own_consensus: Callable[[Consensus], LabelMap] | None = None
    """If these are the sample's own masks: its `SampleSet.consensus_map`, given the rule."""

    def consensus_map(self, rule: Consensus) -> LabelMap:
        """Return the reference masks by the setting `consensus`, as those of one reader."""
        if self.own_consensus:
            return self.own_consensus(rule)
        # build_consensus only knows the sample's grid, so here its method is applied again.
        method = consensus_method(rule)
        if len(reader_indices(np.bitwise_or.reduce(self.drawn_by))) < 2:
            table = single_reader_table(self.masks.table, self.drawn_by, method, self.legend)
            return LabelMap(self.masks.values, table)
        return to_consensus_map(self.readings().consensus(method), self.masks)

    def readings(self) -> ImageReadings:
        """Return the masks as a consensus method needs them."""
        return ImageReadings.of_image(
            self.masks, self.drawn_by, self.geometry, self.legend, self.coverage
        )


def write_native_masks(group: h5py.Group, sample: Sample, structures: Sequence[str]) -> None:
    """Store the masks and the geometry of a sample that hasn't been resampled in an empty group."""
    assert sample.masks is not None
    geometry = sample.grid
    group.attrs.update(spacing_mm=geometry.spacing_mm, origin_lps_mm=geometry.origin_lps_mm)
    for name, axis in zip(_AXES, geometry.axes, strict=True):
        group[name] = axis.centers_mm
    group["label_table"] = sample.masks.table
    _write_volume(group, "label_map", sample.masks.values)

    coverage = np.ones(sample.shape_vox, bool) if sample.coverage is None else sample.coverage > 0
    if sample.ignored is not None:
        coverage &= ~sample.ignored
    if not coverage.all():
        _write_volume(group, "coverage", coverage.view(np.uint8))
    for reader, instances in sample.instances.items():
        boxes, voxels = pack_masks([each.mask for each in instances])
        objects = group.create_group(f"{_OBJECTS}/{reader}")
        numbers = [structures.index(each.structure) for each in instances]
        objects["structure"] = np.array(numbers, np.int32)
        objects["box"] = boxes
        objects.create_dataset("voxels", data=voxels, compression="gzip")


def find_native_group(shard: h5py.File, row: int) -> h5py.Group | None:
    """Return the group of a shard's sample, if it has one.

    Raises:
        ValueError: If it lies outside the file, or the shard lacks all such groups.
    """
    needs_groups = "structures" in shard.attrs and not may_lack_native_masks(shard)
    if needs_groups and NATIVE_MASKS not in shard:
        raise ValueError(
            "it lacks the original masks, which are stored there at their resolution before "
            "resampling"
        )
    group = shard
    for name in (NATIVE_MASKS, str(row)):
        if group.get(name, getlink=True) is None:
            return None
        group = checked_member(group, name, h5py.Group)
    return group


def read_native_geometry(group: h5py.Group, direction: FloatArray) -> Geometry:
    """Return the grid of a group's masks, given the direction (3, 3) of its sample.

    Raises:
        KeyError, ValueError: If the group is damaged.
    """
    spacings_mm = np.reshape(group.attrs["spacing_mm"], 3)
    z, y, x = (
        GridAxis.uneven(_read(group, name).ravel(), float(spacing_mm))
        for name, spacing_mm in zip(_AXES, spacings_mm, strict=True)
    )
    if checked_dataset(group, "label_map").shape != (len(z), len(y), len(x)):
        raise ValueError(
            f"the stored masks of {group.name} have another size than their grid of voxels"
        )
    return Geometry((z, y, x), np.reshape(group.attrs["origin_lps_mm"], 3), direction)


def read_native_masks(
    group: h5py.Group,
    geometry: Geometry,
    drawn_by: ReaderBits,
    legend: Legend,
    structures: Sequence[str],
) -> NativeImageMasks:
    """Return a group's masks, given its `read_native_geometry` and its sample's `drawn_by`.

    Raises:
        KeyError, ValueError: If the group is damaged.
    """
    values = _read(group, "label_map")
    table = _read(group, "label_table")
    are_integers = values.dtype.kind in "iu" and table.dtype.kind in "iu"
    has_all_structures = table.shape[1:] == drawn_by.shape
    if not (are_integers and has_all_structures and 0 <= values.min() <= values.max() < len(table)):
        raise ValueError(f"the stored masks of {group.name} don't fit their table of label values")
    coverage: BoolArray = np.ones(geometry.shape, bool)
    if "coverage" in group:
        coverage = _read(group, "coverage").reshape(geometry.shape) > 0
    instances = {}
    if _OBJECTS in group:
        by_reader = checked_member(group, _OBJECTS, h5py.Group)
        for reader in reader_indices(drawn_by[0]):
            objects = checked_member(by_reader, str(reader), h5py.Group)
            instances[reader] = _read_instances(objects, geometry.shape, structures)
    return NativeImageMasks(
        LabelMap(values, table), coverage, geometry, drawn_by, legend, instances
    )


def digest_native_masks(group: h5py.Group) -> str:
    """Return the SHA-256 of a group's arrays. For speed, they aren't decompressed.

    Raises:
        KeyError, ValueError: If the group is damaged.
    """
    digest = hashlib.sha256()

    def add(name: str, member: h5py.HLObject) -> None:
        if not isinstance(member, h5py.Dataset):
            return
        if checked_dataset(group, name).chunks and member.size:
            for chunk in member.iter_chunks():
                _, content = member.id.read_direct_chunk([side.start for side in chunk])
                digest.update(content)
        else:
            digest.update(_read(group, name).tobytes())

    group.visititems(add)
    return digest.hexdigest()


def _read_instances(
    group: h5py.Group, shape: tuple[int, ...], structures: Sequence[str]
) -> list[Instance]:
    boxes = _read(group, "box").astype(int).reshape(-1, 3, 2)
    masks = unpack_masks(shape, boxes, _read(group, "voxels").astype(bool).ravel())
    # Unlike a list, this has no negative indices, and raises a KeyError.
    names = dict(enumerate(structures))
    numbers = _read(group, "structure").ravel().tolist()
    return [Instance(mask, names[number]) for mask, number in zip(masks, numbers, strict=True)]


def _write_volume(group: h5py.Group, name: str, values: Array) -> None:
    one_slice = (1, *values.shape[1:])
    group.create_dataset(
        name, data=values, chunks=one_slice, compression="gzip", compression_opts=1
    )


def _read(group: h5py.Group, name: str) -> Array:
    return np.asarray(checked_dataset(group, name))
