"""Let a training outlast its time limit on SLURM, for as long as it makes progress."""

import contextlib
import os
import shutil
import threading
from collections.abc import Iterator
from pathlib import Path

from quorum.core.files import sha256_file, write_text
from quorum.core.logs import LOG
from quorum.jobs import slurm

# ASSUME: SLURM reacts to a request within two minutes (choice).
_MARGIN_S = 120.0
# Of a very short allocation, the margin takes no more than this share.
_MAX_MARGIN_SHARE = 0.25
_FINISHED = "finished"


@contextlib.contextmanager
def requeueing_at_time_limit(checkpoints: Path | None) -> Iterator[None]:
    """Requeue this job shortly before its time limit, if a block has advanced its checkpoints.

    SLURM then sends SIGTERM as for a preemption, and starts the same job again later. That uses
    none of Snakemake's retries. A job without progress runs into its limit, and so does use one.
    Outside a job that Snakemake has submitted, this does nothing.
    """
    is_first_process = all(os.getenv(rank, "0") == "0" for rank in ("SLURM_PROCID", "LOCAL_RANK"))
    left_s = slurm.time_left_s() if is_first_process else None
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


def mark_finished(checkpoint_folder: Path, record: Path) -> None:
    """Note which finished training, given by its `record.json`, a folder of checkpoints led to."""
    write_text(checkpoint_folder / _FINISHED, sha256_file(record))


def remove_finished_checkpoints(results: Path) -> None:
    """Remove the checkpoints that a study's models have kept in case of a requeue.

    Those of a training with other settings stay, even if it has the same name, fold and seed.
    """
    root = results / ".checkpoints"
    for mark in sorted(root.glob(f"*/*/*/{_FINISHED}")):
        record = results / "train_model" / mark.parents[1].relative_to(root) / "record.json"
        if record.is_file() and mark.read_text(encoding="utf-8") == sha256_file(record):
            shutil.rmtree(mark.parent, ignore_errors=True)


def _saved_steps(checkpoints: Path) -> set[str]:
    """Return the checkpoints' paths without their digests, since a step can be saved twice."""
    return {str(path).rpartition("-")[0] for path in checkpoints.rglob("step*.pt")}
