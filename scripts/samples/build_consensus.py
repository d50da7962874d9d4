r"""Combine the readers' masks of one shard: their majority, STAPLE, and the study's consensus.

Example:
    python scripts/samples/build_consensus.py \
        --shard results/make_samples/shard00.h5 \
        --consensus staple \
        --out-consensus out/consensus.h5
"""

from contextlib import closing
from pathlib import Path

import numpy as np

from quorum.agreement.consensus import (
    STAPLE_THRESHOLD,
    consensus_table,
    count_readers,
    lesion_staple_table,
    min_votes,
    staple_table,
)
from quorum.config.types import Consensus
from quorum.core.command_line import run_step
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.data.samples.consensus_files import SampleConsensus, write_consensus_file
from quorum.data.samples.shards import SampleSet, open_shards


@step
def build_consensus(*, shard: Path, out_consensus: Path, consensus: Consensus) -> None:
    """Combine the readers' masks of one shard: their majority, STAPLE, and the study's consensus.

    No image is read. A sample with a single reader is skipped: that reader's mask is the consensus.

    Source: STAPLE is from Warfield, Zou and Wells 2004, doi 10.1109/TMI.2004.828354.

    Args:
        shard: HDF5 file of make_samples.
        out_consensus: HDF5 file to write; see docs/explanations/shards.md.
        consensus: The study's reference: `majority`, `staple`, a share of the readers such as 0.75,
            or one reader such as `reader1`.

    Raises:
        InputError: If the consensus names a reader whom a sample lacks.
    """
    with closing(open_shards(shard)) as samples:
        indices = np.flatnonzero(samples.num_readers > 1).tolist()
        combined = (
            _combine_readers(samples, index, consensus) for index in progress(indices, "samples")
        )
        write_consensus_file(out_consensus, combined, consensus, samples.columns)

    skipped = {"fewer than two readers": len(samples) - len(indices)}
    log_counts("samples", came_in=len(samples), dropped=skipped, went_out=len(indices))


def _combine_readers(samples: SampleSet, index: int, rule: Consensus) -> SampleConsensus:
    """Return the consensus of one sample.

    Voxels that the same readers drew get the same result. So all is computed on `masks.table`,
    which has a row for each such pattern of votes, and a column for each structure.
    """
    masks = samples.label_map(index)
    votes = masks.table  # bit k is set if reader k + 1 drew these voxels
    readers = samples.drawn_by[index]  # bit k is set if reader k + 1 labelled the structure

    # The majority: the voxels that at least half of the readers drew, such as 2 of 4.
    needed = [min_votes(num_readers, "majority") for num_readers in count_readers(readers).tolist()]
    majority = count_readers(votes) >= needed

    # STAPLE: each voxel's probability of being inside, if every reader's vote is weighted by an
    # estimate of that reader's sensitivity and specificity. It sees the masks with a fixed padding.
    if samples.is_whole:
        staple = staple_table(masks, readers, samples.coverage(index))
    else:
        staple = lesion_staple_table(masks)

    # The study's consensus, which models are validated and scored against.
    if rule == "majority":
        consensus = majority
    elif rule == "staple":
        consensus = staple >= STAPLE_THRESHOLD
    else:
        # The voxels of another share of the readers, or those of a single reader.
        consensus = consensus_table(votes, readers, staple, rule)

    # A whole image may have a hundred structures, so it keeps these small tables.
    tables = (majority, staple, consensus)
    if samples.is_whole:
        return SampleConsensus(samples.sample_id[index], *tables)
    # A cube has one, and gets plain arrays (z, y, x): each voxel looks up its row.
    arrays = (table[masks.values, 0] for table in tables)
    return SampleConsensus(samples.sample_id[index], *arrays)


if __name__ == "__main__":
    run_step(build_consensus)
