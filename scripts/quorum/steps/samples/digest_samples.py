"""The step of the rule digest_samples."""

import contextlib
import hashlib
from pathlib import Path

import numpy as np

from quorum.core.files import write_text
from quorum.core.provenance import step
from quorum.data.samples.shards import open_shards


@step
def digest_samples(*, shards: list[Path], splits: Path, out_digest: Path) -> None:
    """Write a digest of all that a training learns from: the samples, their labels and the split.

    It ignores when, where and by which code the shards were made. No image is read, because a
    shard holds the SHA-256 of each sample's arrays.

    Args:
        shards: The samples, from make_samples.
        splits: Table `splits`.
        out_digest: Text file to write, with one SHA-256.

    Raises:
        InputError: If a shard can't be read.
    """
    digest = hashlib.sha256(splits.read_bytes())
    with contextlib.closing(open_shards(shards)) as samples:
        contents = {**samples.attributes, **samples.columns}
    del contents["made_by"]
    for name in sorted(contents):
        values = np.asarray(contents[name])
        digest.update(f"{name} {values.shape}".encode())
        is_text = values.dtype.hasobject
        digest.update(repr(values.tolist()).encode() if is_text else values.tobytes())
    write_text(out_digest, f"{digest.hexdigest()}\n")
