r"""Combine the readers' masks of one shard into the study's consensus.

Example:
    python scripts/samples/build_consensus.py \
        --shard results/make_samples/shard00.h5 \
        --consensus staple \
        --out-consensus out/consensus.h5
"""

from contextlib import closing
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np

from quorum.agreement.consensus import ConsensusMethod, consensus_method
from quorum.config.types import Consensus
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.data.samples.consensus_files import SampleConsensus, write_consensus_file
from quorum.data.samples.consensus_maps import to_consensus_map
from quorum.data.samples.shards import SampleSet, open_shards


@step
def build_consensus(*, shard: Path, out_consensus: Path, consensus: Consensus) -> None:
    """Combine the readers' masks of one shard into the study's consensus.

    No image is read. A sample with a single reader is skipped: that reader's mask is the consensus.

    Args:
        shard: HDF5 file of make_samples.
        out_consensus: HDF5 file to write; see docs/explanations/stored-formats.md.
        consensus: The method: `majority`, `staple`, `shape`, a share of the readers such as 0.75,
            one reader such as `reader1`, or your own.

    Raises:
        InputError: If the method is unknown, or names a reader whom a sample lacks.
    """
    # Each method is one file in scripts/quorum/agreement/consensus/methods:
    #   majority.py   the voxels that at least half of the readers drew, such as 2 of 4; two readers
    #                 are averaged as in shape.py, unless that breaks the structure
    #   staple.py     votes weighted by an estimate of each reader's sensitivity and specificity
    #   shape.py      the border midway between the readers' borders
    method = consensus_method(consensus)

    with closing(open_shards(shard)) as samples:
        indices = np.flatnonzero(samples.num_readers > 1).tolist()
        combined = (
            _combine_readers(samples, index, method) for index in progress(indices, "samples")
        )
        write_consensus_file(
            out_consensus, combined, method, samples.columns, are_cubes=not samples.is_whole
        )

    skipped = {"fewer than two readers": len(samples) - len(indices)}
    log_counts("samples", came_in=len(samples), dropped=skipped, went_out=len(indices))


def _combine_readers(samples: SampleSet, index: int, method: ConsensusMethod) -> SampleConsensus:
    """Return the consensus of one sample."""
    # Every reader's mask of every structure, with their geometry.
    readers = samples.label_map(index)
    readings = samples.readings(index, readers)

    # The method combines each structure's masks. Then, in a label map, each voxel that the readers
    # gave different labels gets one of them.
    masks = readings.consensus(method)

    return SampleConsensus(samples.sample_id[index], to_consensus_map(masks, readers), readers)


if __name__ == "__main__":
    run_step(build_consensus)
