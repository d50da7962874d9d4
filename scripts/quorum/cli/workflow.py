"""The subcommands that start and watch the workflow: train, plan, status and clean."""

import socket
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import psutil
import tyro

from quorum.core import advice
from quorum.core.errors import InputError
from quorum.core.files import remove
from quorum.core.logs import LOG
from quorum.core.paths import known_results
from quorum.core.store import SAVED_MODELS, SAVED_SHARDS, ResultStore
from quorum.core.terminal import say
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.display import failed_job_lines
from quorum.jobs.events import RUNS_FOLDER
from quorum.jobs.launch import run_workflow
from quorum.jobs.locks import active_runs, require_idle
from quorum.jobs.slurm import QueuedJob, read_queue
from quorum.jobs.status import RunStatus
from quorum.jobs.stored_results import earlier_entries, store_lines

_LEFTOVER_PATTERNS = (".checkpoints", ".partial", ".verified", ".*.[0-9]*.tmp*")
_METADATA_SUFFIX = "-metadata.json"


def train(
    *,
    study: str | None = None,
    data: Path | None = None,
    images: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    masks: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
    wait_s: float = 600,
    snakemake_flags: Sequence[str] = (),
) -> None:
    """Run a study, and print where its report is. Results go below the working directory.

    This is `snakemake --cores all` with a shorter display. After a crash it resumes. All other
    flags, such as `--configfile`, `--config` and `-n`, go to Snakemake, whose full
    log is in .snakemake/log.

    Args:
        study: One of the bundled studies, such as `nodules`. The default simulates its images.
        data: A folder of your own images, to train on these, or a table that lists them. A zip or
            tar archive is unpacked to results/unpacked, also by a dry run.
        images: A pattern of the images' paths in that folder, such as `images/{case}.png`. Repeat
            the flag for more patterns.
        masks: A pattern of the masks' paths, such as `{reader}/{case}.png`; repeatable.
        wait_s: How long to wait for jobs that a killed run left behind [s].
        snakemake_flags: The flags for Snakemake.
    """
    call = SnakemakeCall.build(snakemake_flags, study=study, data=data)
    if images or masks:
        call = call.with_source({"images": images or None, "masks": masks or None})
    if exit_status := run_workflow(call, wait_s):
        sys.exit(exit_status)


def plan(
    *,
    study: str | None = None,
    data: Path | None = None,
    snakemake_flags: Sequence[str] = (),
) -> None:
    """Show what a study will need: jobs, memory, downloads, disk space and training time.

    It times a few training steps on this machine's GPU or CPU, which can take a minute. All other
    flags go to Snakemake.

    Args:
        study: One of the bundled studies.
        data: A folder of your own images, a zip or tar archive, or a table that lists them.
        snakemake_flags: The flags for Snakemake.
    """
    from quorum.jobs.estimate import estimate_run

    call = SnakemakeCall.build(snakemake_flags, study=study, data=data)
    for estimate in estimate_run(call):
        say(*estimate.lines(is_submitted=call.executor != "local"))


def status(*, folder: Path = Path()) -> None:
    """Show the running, waiting and failed jobs of the active runs, and the time left.

    If none is active, it shows the last one. It also shows each study's stored models and shards,
    and the models that runs have replaced. It works from any machine that sees the folder.

    Args:
        folder: The run's working directory.

    Raises:
        InputError: If no run was started there.
    """
    stored = [line for results in known_results(folder) for line in store_lines(results)]
    try:
        progress = _progress_lines(folder)
    except InputError as error:
        if not stored:
            raise
        progress = [error.what]
    say(*stored, *progress)


def clean(
    *, results: Path = Path("results"), earlier_models: bool = False, earlier_shards: bool = False
) -> None:
    """Remove checkpoints, partial downloads and temporary files. Outputs and models stay.

    Args:
        results: The results folder.
        earlier_models: Also delete the earlier models that `quorum status` lists, of all studies in
            that folder, except each run's newest model. This can't be undone.
        earlier_shards: Likewise for the downloaded shards of earlier settings.

    Raises:
        InputError: If a run or one of its jobs is active in the working directory.
    """
    require_idle(Path())
    for name, is_asked in {SAVED_MODELS: earlier_models, SAVED_SHARDS: earlier_shards}.items():
        for root in sorted(results.rglob(name)) if is_asked else ():
            for entry in earlier_entries(ResultStore(root)):
                LOG.info("removing %s", entry.folder)
                entry.delete()
    leftovers = find_leftovers(results)
    for path in leftovers:
        LOG.info("removing %s", path)
        remove(path)
    LOG.info("removed %d leftover files and folders", len(leftovers))


def status_lines(run: RunStatus) -> list[str]:
    """Return a run's progress and its running and waiting jobs; errors of failed jobs come last."""
    lines = [run.progress_line()]
    if run.running_jobs() and not run.has_ended:
        lines += ["running:", *run.running_lines()]
    queued = Counter(job.rule for job in run.jobs_in("running") if not job.has_begun())
    if waiting := run.unstarted_jobs() + queued:
        counts = ", ".join(f"{rule} {count}" for rule, count in sorted(waiting.items()))
        lines.append(f"waiting: {counts}")
    return [*lines, *failed_job_lines(run)]


def cluster_lines(folder: Path, queue: dict[str, QueuedJob]) -> list[str]:
    """Return how many of the SLURM jobs of a working directory wait in the queue."""
    states = [job.state for job in queue.values() if job.folder == folder.resolve()]
    return [f"in SLURM's queue: {states.count('PENDING')} of {len(states)} submitted jobs"]


def find_leftovers(results: Path) -> list[Path]:
    """Return the checkpoints, partial and temporary files, and orphaned metadata below `results`.

    Metadata are orphaned if their table is gone. Nothing inside a returned folder is listed too.
    """
    leftovers = {path for pattern in _LEFTOVER_PATTERNS for path in results.rglob(pattern)}
    for metadata in results.rglob(f"*{_METADATA_SUFFIX}"):
        table = metadata.with_name(metadata.name.removesuffix(_METADATA_SUFFIX))
        # Other programs name their metadata in the same way.
        if not table.exists() and b'"made_by"' in metadata.read_bytes():
            leftovers.add(metadata)
    return sorted(path for path in leftovers if leftovers.isdisjoint(path.parents))


def _progress_lines(folder: Path) -> list[str]:
    files = sorted((folder / RUNS_FOLDER).glob("*.jsonl"), key=lambda path: path.stat().st_mtime)
    if not files:
        raise InputError(
            f"no run was ever started in {folder.resolve()}, so there is no progress to show",
            "the directory in which you started Quorum's pipeline",
            f"pass that directory as --folder, or start a run with: {advice.command('train')}",
        )
    active_names = {run.name for run in active_runs(folder)}
    shown_files = [path for path in files if path.stem in active_names] or files[-1:]
    runs = [RunStatus(folder, path) for path in shown_files if path.stat().st_size]
    if not runs:
        raise InputError(
            f"the newest run in {folder.resolve()} didn't record its progress",
            "a run that was started with Snakemake's option --logger quorum",
            "read Snakemake's own log in the folder .snakemake/log instead, and next time start "
            "the run with: snakemake --logger quorum",
        )
    lines = []
    for run in runs:
        run.update()
        if len(runs) > 1:
            lines.append(f"process {run.pid} on {run.host}:")
        if run.has_ended:
            lines.append("the run has ended")
        elif run.host == socket.gethostname() and not psutil.pid_exists(run.pid):
            lines.append("the run was killed; run again to continue")
            run.has_ended = True
        lines += status_lines(run)
    if any(run.uses_cluster and not run.has_ended for run in runs):
        lines += cluster_lines(folder, read_queue())
    return "\n".join(lines).split("\n")
