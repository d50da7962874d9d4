"""The files of build_consensus: one for each shard, with a group for each sample.

A cube's group has arrays (z, y, x). A whole image's has tables (value, structure) for the shard's
label map, since it may have a hundred structures. A sample with fewer than two readers has none.
"""

import hashlib
import io
import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import h5py
import numpy as np

from quorum.agreement.consensus import TIE_RULE
from quorum.agreement.staple import PADDING_VOX
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file
from quorum.core.hdf5 import checked_dataset, checked_member, open_hdf5
from quorum.core.provenance import current_provenance

SCHEMA = "quorum-consensus"
SCHEMA_VERSION = 1

StoredName: TypeAlias = Literal["majority", "staple", "consensus"]

_DTYPES = {"majority": np.uint8, "staple": np.float32, "consensus": np.uint8}
_MEANINGS = {
    "majority": TIE_RULE,
    "staple": f"STAPLE's probability, from the masks with a padding of {PADDING_VOX} voxels",
    "consensus": "1 inside the reference, by the rule in the file's attribute consensus",
}


class SampleConsensus(NamedTuple):
    """A sample's group: arrays (z, y, x) for a cube, tables (value, structure) for an image."""

    sample_id: str
    majority: BoolArray
    staple: FloatArray
    consensus: BoolArray


def write_consensus_file(
    path: Path,
    samples: Iterable[SampleConsensus],
    rule: Consensus,
    shard_columns: Mapping[str, Array],
) -> None:
    """Write a shard's consensus atomically, with the running step's provenance.

    Args:
        path: The file.
        samples: Those with several readers. They are compressed one at a time.
        rule: The setting `consensus`.
        shard_columns: Those of the shard. Their digest ties the file to it.
    """
    # The file is small. It is made in memory, because HDF5 may crash on a full disk.
    content = io.BytesIO()
    with h5py.File(content, "w", libver=("earliest", "v110")) as file:
        file.attrs.update(
            schema=SCHEMA,
            schema_version=SCHEMA_VERSION,
            consensus=str(rule),
            shard_sha256=_digest_shard(shard_columns),
            made_by=json.dumps(current_provenance(), sort_keys=True),
        )
        for sample in samples:
            group = file.create_group(sample.sample_id)
            for name, dtype in _DTYPES.items():
                values = getattr(sample, name).astype(dtype)
                # A cube is read whole, so it is one chunk. A table is too small to compress.
                is_cube = values.ndim == 3
                storage = {"compression": "gzip", "chunks": values.shape} if is_cube else {}
                dataset = group.create_dataset(name, data=values, **storage)
                dataset.attrs.update(unit="", meaning=_MEANINGS[name])
    with atomic_file(path) as temporary:
        temporary.write_bytes(content.getbuffer())


class ConsensusFiles:
    """The consensus files of some shards. They are only open while they are read.

    Args:
        paths: A file for each shard, in the shards' order.
        shard_columns: Each shard's columns.

    Attributes:
        rule: The setting `consensus` that they were made with.

    Raises:
        InputError: If a file is damaged or of another shard, or if they differ in their rule.
    """

    def __init__(
        self, paths: Sequence[str | Path], shard_columns: Sequence[Mapping[str, Array]]
    ) -> None:
        self._paths = list(paths)
        rules = set()
        digests = []
        for path in paths:
            with _open_file(path) as file:
                rules.add(str(file.attrs.get("consensus")))
                digests.append(str(file.attrs.get("shard_sha256")))
        if len(rules) > 1 or digests != list(map(_digest_shard, shard_columns)):
            raise InputError(
                f"{', '.join(map(str, paths))} don't belong to these shards, or to one consensus",
                "a file of build_consensus for each shard, in the same order",
                "correct the files, or run build_consensus again",
            )
        self.rule = rules.pop()

    def read_table(
        self,
        name: StoredName,
        shard: int,
        sample_id: str,
        shape: tuple[int, ...],
        cube_values: IntArray | None,
    ) -> Array:
        """Return what a sample's group holds for each row of its `label_table`.

        Args:
            name: The dataset.
            shard: The number of the sample's shard.
            sample_id: The sample.
            shape: That of its `label_table`, (value, structure).
            cube_values: A cube's `label_map`, (z, y, x); None for a whole image.

        Raises:
            InputError: If the group is missing or doesn't fit the sample.
        """
        path = self._paths[shard]
        errors = (OSError, KeyError, ValueError)
        expected = "a complete file of build_consensus"
        with _open_file(path) as file, reading(path, expected, "remove it and run again", errors):
            group = checked_member(file, sample_id, h5py.Group)
            stored = np.asarray(checked_dataset(group, name), _DTYPES[name])
            table = np.zeros(shape, stored.dtype)
            if cube_values is None:
                # Another shard may have longer tables.
                table[: len(stored)] = stored
                return table
            table[cube_values, 0] = stored
            if not np.array_equal(table[cube_values, 0], stored):
                raise ValueError(f"{group.name}/{name} differs between voxels with the same votes")
            return table


def _digest_shard(columns: Mapping[str, Array]) -> str:
    """Return a SHA-256 of the samples' arrays, and of who labelled them."""
    drawn_by = columns.get("drawn_by", columns["reader_bits"])
    return hashlib.sha256(columns["sha256"].tobytes() + drawn_by.tobytes()).hexdigest()


def _open_file(path: str | Path) -> h5py.File:
    return open_hdf5(path, SCHEMA, SCHEMA_VERSION, made_by="build_consensus")
