"""The files of build_consensus: one for each shard, with a group for each sample.

A cube's group has its consensus as an array (z, y, x). A whole image's has a table (value,
structure), since it may have a hundred structures. That table is for the shard's label map, or for
the group's own; see `consensus_maps`. A sample with fewer than two readers has no group.
"""

import hashlib
import io
import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import h5py
import numpy as np
from numpy.typing import NDArray

from quorum.agreement.consensus import ConsensusMethod
from quorum.core.arrays import Array, IntArray
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file
from quorum.core.formats import CONSENSUS_FORMAT
from quorum.core.hdf5 import checked_dataset, checked_member, open_hdf5
from quorum.core.provenance import current_provenance
from quorum.images.label_map import LabelMap

# A training reads crops of a label map, and so only some of its chunks.
_MAX_CHUNK_VOX = (32, 128, 128)

_CONSENSUS = "consensus"
_OWN_MAP = "label_map"
# A group has this attribute if its consensus isn't a table for the shard's label map.
_OWN_DIGEST = "sha256"
_DIGEST_DIGITS = 64
_MAX_OWN_VALUES = "max_own_values"


class SampleConsensus(NamedTuple):
    """A sample's consensus, from `to_consensus_map`, beside its readers' masks."""

    sample_id: str
    consensus: LabelMap
    readers: LabelMap


class StoredTable(NamedTuple):
    """What a file holds of a sample, apart from its voxels."""

    table: NDArray[np.uint8]
    """(value, structure): 1 if the voxels with this value are inside."""
    own_digest: bytes
    """A SHA-256 of the consensus' own label map; empty if the table is for the readers' one."""


def write_consensus_file(
    path: Path,
    samples: Iterable[SampleConsensus],
    method: ConsensusMethod,
    shard_columns: Mapping[str, Array],
    *,
    are_cubes: bool,
) -> None:
    """Write a shard's consensus atomically, with the running step's provenance.

    Args:
        path: The file.
        samples: Those with several readers. They are compressed one at a time.
        method: What made their consensus.
        shard_columns: Those of the shard. Their digest ties the file to it.
        are_cubes: Whether the samples aren't whole images.
    """
    # The file is small. It is made in memory, because HDF5 may crash on a full disk.
    content = io.BytesIO()
    with h5py.File(content, "w", libver=("earliest", "v110")) as file:
        file.attrs.update(
            CONSENSUS_FORMAT.header,
            consensus=str(method.setting),
            shard_sha256=_digest_shard(shard_columns),
            made_by=json.dumps(current_provenance(), sort_keys=True),
        )
        for sample in samples:
            group = file.create_group(sample.sample_id)
            values, table = sample.consensus.values, sample.consensus.table
            has_own_map = values is not sample.readers.values
            if has_own_map:
                file.attrs[_MAX_OWN_VALUES] = max(len(table), file.attrs.get(_MAX_OWN_VALUES, 0))
                group.attrs[_OWN_DIGEST] = hashlib.sha256(values.tobytes()).hexdigest()
            if are_cubes:
                _write_voxels(group, _CONSENSUS, table[values, 0])
            else:
                group[_CONSENSUS] = table
                if has_own_map:
                    _write_voxels(group, _OWN_MAP, values)
                    meaning = "each voxel's row of the table `consensus`"
                    group[_OWN_MAP].attrs.update(unit="", meaning=meaning)
            meaning = f"1 inside the reference, by {method.title}. {method.definition}"
            group[_CONSENSUS].attrs.update(unit="", meaning=meaning)
    with atomic_file(path) as temporary:
        temporary.write_bytes(content.getbuffer())


class ConsensusFiles:
    """The consensus files of some shards. They are only open while they are read.

    Args:
        paths: A file for each shard, in the shards' order.
        shard_columns: Each shard's columns.

    Attributes:
        rule: The setting `consensus` that they were made with.
        max_own_values: The longest table of a consensus with a label map of its own; else 0.

    Raises:
        InputError: If a file is damaged or of another shard, or if they differ in their rule.
    """

    def __init__(
        self, paths: Sequence[str | Path], shard_columns: Sequence[Mapping[str, Array]]
    ) -> None:
        self._paths = list(paths)
        rules = set()
        digests = []
        self.max_own_values = 0
        for path in paths:
            with _open_file(path) as file:
                rules.add(str(file.attrs.get("consensus")))
                digests.append(str(file.attrs.get("shard_sha256")))
                num_values = int(file.attrs.get(_MAX_OWN_VALUES, 0))
                self.max_own_values = max(self.max_own_values, num_values)
        if len(rules) > 1 or digests != list(map(_digest_shard, shard_columns)):
            raise InputError(
                f"the consensus files {', '.join(map(str, paths))}, which hold the readers' "
                "combined masks, don't belong to these shards (the .h5 files of preprocessed "
                "images), or were made with different consensus methods",
                "one consensus file for each shard, in the same order",
                "pass the matching files from the results folder build_consensus, or write them "
                "again by adding --forcerun build_consensus to your training command",
            )
        self.rule = rules.pop()

    def read_table(
        self,
        shard: int,
        sample_id: str,
        shape: tuple[int, ...],
        read_cube: Callable[[], IntArray] | None,
    ) -> StoredTable:
        """Return the table of a sample's consensus.

        Args:
            shard: The number of the sample's shard.
            sample_id: The sample.
            shape: That of its `label_table`, (value, structure).
            read_cube: Returns a cube's `label_map`, (z, y, x); None for a whole image.

        Raises:
            InputError: If the group is missing or doesn't fit the sample.
        """
        with self._group(shard, sample_id) as group:
            own_digest = bytes.fromhex(group.attrs.get(_OWN_DIGEST, "")[:_DIGEST_DIGITS])
            if read_cube and own_digest:
                return StoredTable(np.array([[0], [1]], np.uint8), own_digest)
            stored = np.asarray(checked_dataset(group, _CONSENSUS), np.uint8)
            table = np.zeros((len(stored) if own_digest else shape[0], shape[1]), np.uint8)
            if read_cube is None:
                # Another shard may have longer tables.
                table[: len(stored)] = stored
                return StoredTable(table, own_digest)
            values = read_cube()
            table[values, 0] = stored
            if not np.array_equal(table[values, 0], stored):
                raise ValueError(
                    f"the consensus mask of {group.name} is damaged: it differs between voxels "
                    "with the same votes of the readers"
                )
            return StoredTable(table, own_digest)

    def read_own_map(
        self, shard: int, sample_id: str, box: Sequence[slice], num_values: int
    ) -> IntArray:
        """Return a box (z, y, x) of a consensus' own label map, whose table has `num_values` rows.

        Raises:
            InputError: If the group is missing or doesn't fit the sample.
        """
        with self._group(shard, sample_id) as group:
            name = _OWN_MAP if _OWN_MAP in group else _CONSENSUS
            values: IntArray = checked_dataset(group, name)[tuple(box)]
            has_shape = values.shape == tuple(side.stop - (side.start or 0) for side in box)
            if not (has_shape and 0 <= values.min(initial=0) <= values.max(initial=0) < num_values):
                raise ValueError(
                    f"the consensus mask {group.name}/{name} doesn't fit its image: it has the "
                    "wrong size or invalid values"
                )
            return values

    @contextmanager
    def _group(self, shard: int, sample_id: str) -> Iterator[h5py.Group]:
        """Yield a sample's group. Errors in it become InputErrors."""
        path = self._paths[shard]
        errors = (OSError, KeyError, IndexError, TypeError, ValueError)
        expected = (
            "a complete HDF5 file with the readers' combined (consensus) masks, as Quorum's step "
            "build_consensus writes it"
        )
        with (
            _open_file(path) as file,
            reading(
                path,
                expected,
                "delete that file, and run your training command again, which writes it anew",
                errors,
            ),
        ):
            yield checked_member(file, sample_id, h5py.Group)


def _write_voxels(group: h5py.Group, name: str, values: Array) -> None:
    chunks = tuple(map(min, values.shape, _MAX_CHUNK_VOX))
    group.create_dataset(name, data=values, compression="gzip", chunks=chunks)


def _digest_shard(columns: Mapping[str, Array]) -> str:
    """Return a SHA-256 of the samples' arrays, and of who labelled them."""
    drawn_by = columns.get("drawn_by", columns["reader_bits"])
    return hashlib.sha256(columns["sha256"].tobytes() + drawn_by.tobytes()).hexdigest()


def _open_file(path: str | Path) -> h5py.File:
    return open_hdf5(path, CONSENSUS_FORMAT, made_by="build_consensus")
