"""Let a training outlast its time limit on SLURM, for as long as it makes progress."""

import contextlib
import os
import threading
from collections.abc import Iterator
from pathlib import Path

from quorum.core.logs import LOG
from quorum.jobs import slurm

# ASSUME: SLURM reacts to a request within two minutes (choice).
_MARGIN_S = 120.0
# Of a very short allocation, the margin takes no more than this share.
_MAX_MARGIN_SHARE = 0.25


@contextlib.contextmanager
def requeueing_at_time_limit(checkpoints: Path | None) -> Iterator[None]:
    """Requeue this job shortly before its time limit, if a block has advanced its checkpoints.

    SLURM then sends SIGTERM as for a preemption, and starts the same job again later. That uses
    none of Snakemake's retries. A job without progress runs into its limit, and so does use one.
    Outside a job that Snakemake has submitted, this does nothing.
    """
    left_s = slurm.time_left_s() if is_first_process() else None
    if checkpoints is None or left_s is None:
        yield
        return
    earlier_steps = _saved_steps(checkpoints)

    def requeue_if_advanced() -> None:
        if _saved_steps(checkpoints) - earlier_steps:
            LOG.info("the time limit is near; the training continues in another allocation")
            slurm.requeue()

    margin_s = min(_MARGIN_S, _MAX_MARGIN_SHARE * left_s)
    timer = threading.Timer(left_s - margin_s, requeue_if_advanced)
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def is_first_process() -> bool:
    """Return whether this is the process of a training that writes its files."""
    return all(os.getenv(rank, "0") == "0" for rank in ("SLURM_PROCID", "LOCAL_RANK"))


def _saved_steps(checkpoints: Path) -> set[str]:
    """Return the checkpoints' paths without their digests, since a step can be saved twice."""
    return {str(path).rpartition("-")[0] for path in checkpoints.rglob("step*.pt")}
