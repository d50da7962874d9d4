"""The files of build_consensus: one for each shard, with a group for each sample.

A cube's group has arrays (z, y, x). A whole image's has tables (value, structure) for the shard's
label map, since it may have a hundred structures. A sample with fewer than two readers has none.
"""

import hashlib
import io
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Literal, NamedTuple, TypeAlias

import h5py
import numpy as np

from quorum.agreement.consensus import TIE_RULE
from quorum.agreement.staple import PADDING_VOX
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file
from quorum.core.hdf5 import checked_dataset, checked_member, open_hdf5
from quorum.core.provenance import current_provenance

if TYPE_CHECKING:
    from quorum.data.samples.shards import SampleSet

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
    """One sample's results for each row of its label map's table. All are (value, structure)."""

    majority: BoolArray
    staple: FloatArray
    consensus: BoolArray


def write_consensus_file(
    path: Path, shard: "SampleSet", by_index: Mapping[int, SampleConsensus], rule: Consensus
) -> None:
    """Write the consensus of a shard's samples atomically, with the running step's provenance."""
    # The file is small. It is made in memory, because HDF5 may crash on a full disk.
    content = io.BytesIO()
    with h5py.File(content, "w", libver=("earliest", "v110")) as file:
        file.attrs.update(
            schema=SCHEMA,
            schema_version=SCHEMA_VERSION,
            consensus=str(rule),
            shard_sha256=_digest_shard(shard.columns),
            made_by=json.dumps(current_provenance(), sort_keys=True),
        )
        for index, tables in by_index.items():
            group = file.create_group(shard.sample_id[index])
            for name, values in _stored_values(shard, index, tables).items():
                # A table is too small to compress. A cube is read whole, so it is one chunk.
                storage = {} if shard.is_whole else {"compression": "gzip", "chunks": values.shape}
                dataset = group.create_dataset(name, data=values.astype(_DTYPES[name]), **storage)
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

    def read_table(self, name: StoredName, shard: int, samples: "SampleSet", index: int) -> Array:
        """Return what a sample's group holds, for each row of its `label_table`, in that shape.

        Raises:
            InputError: If the group is missing or doesn't fit the sample.
        """
        path = self._paths[shard]
        errors = (OSError, KeyError, ValueError)
        expected = "a complete file of build_consensus"
        with _open_file(path) as file, reading(path, expected, "remove it and run again", errors):
            group = checked_member(file, samples.sample_id[index], h5py.Group)
            stored = np.asarray(checked_dataset(group, name), _DTYPES[name])
            table = np.zeros(samples.columns["label_table"].shape[1:], stored.dtype)
            if samples.is_whole:
                # Another shard may have longer tables.
                table[: len(stored)] = stored
                return table
            values = samples.array("label_map", index)
            table[values, 0] = stored
            if not np.array_equal(table[values, 0], stored):
                raise ValueError(f"{group.name}/{name} differs between voxels with the same votes")
            return table


def _stored_values(shard: "SampleSet", index: int, tables: SampleConsensus) -> dict[str, Array]:
    """Return a whole image's tables as they are, and a cube's as arrays (z, y, x)."""
    if shard.is_whole:
        return tables._asdict()
    values = shard.array("label_map", index)
    return {name: table[values, 0] for name, table in tables._asdict().items()}


def _digest_shard(columns: Mapping[str, Array]) -> str:
    """Return a SHA-256 of the samples' arrays, and of who labelled them."""
    drawn_by = columns.get("drawn_by", columns["reader_bits"])
    return hashlib.sha256(columns["sha256"].tobytes() + drawn_by.tobytes()).hexdigest()


def _open_file(path: str | Path) -> h5py.File:
    return open_hdf5(path, SCHEMA, SCHEMA_VERSION, made_by="build_consensus")
