"""Start Snakemake on Quorum's workflow, and show its progress instead of its log."""

import contextlib
import io
import itertools
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from types import FrameType

from quorum.config.experiment import replacing_files
from quorum.core.terminal import say
from quorum.jobs import locks
from quorum.jobs.call import SnakemakeCall, snakemake_environment
from quorum.jobs.console import description_lines, other_study_lines, outcome_lines
from quorum.jobs.display import Warnings, closing_line, error_lines, open_progress
from quorum.jobs.dry_run import DryRunError, plan_run
from quorum.jobs.edited_files import KEPT_EDITS
from quorum.jobs.gpus import check_gpus, may_use_gpu
from quorum.jobs.slurm import check_requests, refuse_queued_jobs
from quorum.jobs.snakemake_internals import has_locks
from quorum.jobs.status import RunStatus, find_warnings

_REFRESH_EVERY_S = 0.5
# Jobs that outlive a killed Snakemake hold its pipe open, so its end may never come.
_WAIT_FOR_OUTPUT_S = 2.0
# As in shells, a process that a signal ended exits with this plus the signal's number.
_EXIT_BY_SIGNAL = 128


def run_workflow(call: SnakemakeCall, wait_s: float) -> int:
    """Run Snakemake, also after a crash, and print where the results are.

    Args:
        call: Snakemake's flags.
        wait_s: How long to wait for jobs that a killed run left behind [s].

    Returns:
        The exit status.

    Raises:
        InputError: If a setting is wrong, or another run writes to the same results.
    """
    started_s = time.time()
    call.folder.mkdir(parents=True, exist_ok=True)
    study = call.load_study()
    if call.prints_graph:
        # Another program reads the graph, so nothing may be added to the standard output.
        return subprocess.run(call.argv(), env=snakemake_environment(), check=False).returncode

    warnings = Warnings()
    with contextlib.chdir(call.folder):
        for path in replacing_files():
            say(f"{path} replaces Quorum's experiment {path.stem}")
    results = call.folder / study.config.results
    if not call.is_dry_run:
        locks.refuse_other_writer(results)
        _recover_from_kill(call, wait_s)
        _check_hardware(call, warnings)
    if exit_status := _run_snakemake(call, results, warnings):
        return exit_status

    for line in other_study_lines(study, call.folder) + outcome_lines(results, started_s):
        if line not in warnings.shown:
            say(line)
    return 0


def _recover_from_kill(call: SnakemakeCall, wait_s: float) -> None:
    """Wait for a killed run's jobs, and free its lock.

    `--unlock` frees the whole directory, so it is only used if nothing else is at work there.
    """
    locks.wait_for_leftover_jobs(call.folder, wait_s)
    if "--unlock" in call.flags:
        locks.require_idle(call.folder)
    elif has_locks(call.folder) and not locks.active_runs(call.folder):
        refuse_queued_jobs(call.folder)
        locks.forget_killed_runs(call.folder)
        variables = snakemake_environment()
        # If this fails, so does the run, which says why.
        subprocess.run(call.argv("--unlock"), env=variables, capture_output=True, check=False)


def _check_hardware(call: SnakemakeCall, warnings: Warnings) -> None:
    """Check that a run's jobs can get their GPUs and nodes."""
    if call.executor != "slurm" and not may_use_gpu():
        return
    try:
        plan = plan_run(call)
    except DryRunError:
        return  # The run itself will fail, and say why.
    if call.executor == "slurm":
        check_requests(itertools.chain(*plan.submitted_groups()))
    if not call.uses_software_deployment and (warning := check_gpus(plan.jobs, call.executor)):
        warnings.show([warning])


def _run_snakemake(call: SnakemakeCall, results: Path, warnings: Warnings) -> int:
    """Run Snakemake, showing progress and errors instead of its output; return the exit status."""
    snakemake = subprocess.Popen(
        call.argv(),
        env=snakemake_environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        bufsize=0,
    )
    # The output is kept in memory, so that a full disk can't swallow the message about it.
    captured = io.BytesIO()
    copier = threading.Thread(
        target=shutil.copyfileobj, args=(snakemake.stdout, captured), daemon=True
    )
    copier.start()
    with _relayed_signals(snakemake) as received_signals:
        status = _follow(snakemake, call.folder, results, captured, warnings)
        copier.join(_WAIT_FOR_OUTPUT_S)
    output = captured.getvalue().decode(errors="replace")

    warnings.show(line for line in output.splitlines() if line.startswith(KEPT_EDITS))
    if status.jobs:
        say(closing_line(status))
    if received_signals:
        say("interrupted; run again to continue", file=sys.stderr)
        return _EXIT_BY_SIGNAL + received_signals[0]
    if snakemake.returncode:
        errors = "\n".join(error_lines(status, snakemake.returncode, output))
        say(*errors.split("\n"), file=sys.stderr)
    elif not status.num_jobs:
        # A dry run, or nothing to be done.
        say(*(line for line in output.splitlines() if line not in warnings.shown))
    return snakemake.returncode


@contextlib.contextmanager
def _relayed_signals(snakemake: subprocess.Popen[bytes]) -> Iterator[list[int]]:
    """During a block, only note SIGINT and SIGTERM, and leave it to Snakemake to end its jobs.

    The yielded list is empty at first; the handlers append each signal's number to it. Ctrl-C
    reaches Snakemake directly. SIGTERM may reach only this process, so it is passed on.
    """
    received: list[int] = []

    def relay(signal_number: int, frame: FrameType | None) -> None:
        received.append(signal_number)
        if signal_number == signal.SIGTERM:
            snakemake.send_signal(signal_number)

    previous = {number: signal.signal(number, relay) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield received
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def _follow(
    snakemake: subprocess.Popen[bytes],
    folder: Path,
    results: Path,
    output: io.BytesIO,
    warnings: Warnings,
) -> RunStatus:
    """Show a run's progress and warnings until it has ended, and return its last status."""
    status = RunStatus(folder, locks.Run(pid=snakemake.pid, folder=folder).events_file)
    # An earlier run may have had the same process ID.
    status.events_file.unlink(missing_ok=True)
    has_begun = False
    is_described = False
    with contextlib.closing(open_progress()) as progress:
        while True:
            has_ended = snakemake.poll() is not None
            status.update()
            # The Snakefile's own warnings come before the first job.
            if not has_begun:
                warnings.show(find_warnings(output.getvalue().decode(errors="replace")))
                has_begun = bool(status.jobs)
            for job in status.jobs.values():
                warnings.show(job.new_warnings(), rule=job.rule)
            if not is_described and any(
                job.rule == "list_samples" for job in status.jobs_in("done")
            ):
                is_described = True
                for line in description_lines(results):
                    say(f"  {line}")
            progress.show(status)
            if has_ended:
                return status
            time.sleep(_REFRESH_EVERY_S)
