r"""Hash the samples and their split, so that training is only repeated if they change.

Example:
    python scripts/samples/digest_samples.py \
        --shards results/make_samples/*.h5 \
        --splits results/split_patients/splits.csv \
        --out-digest out/samples.sha256
"""

import contextlib
from pathlib import Path

from quorum.core.command_line import run_step
from quorum.core.files import write_text
from quorum.core.provenance import step
from quorum.data.samples.shards import digest_study, open_shards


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
    with contextlib.closing(open_shards(shards)) as samples:
        write_text(out_digest, f"{digest_study(samples, splits)}\n")


if __name__ == "__main__":
    run_step(digest_samples)
