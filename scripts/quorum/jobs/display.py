"""The short display of `quorum train`: the running steps, their warnings and their errors."""

import shutil
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Iterable

from rich.live import Live
from rich.text import Text

from quorum.core import advice
from quorum.core.terminal import printable, say
from quorum.jobs.call import failure_message
from quorum.jobs.status import RunStatus, StartedJob, format_duration
from quorum.learning.training.saved_models import REPLACING

# Without a terminal, a long step is announced again after this time [s].
_REMIND_EVERY_S = 60.0
_MAX_NAMED_JOBS = 5
_MAX_WARNINGS_PER_RULE = 3
# With less free space, a failure is attributed to a full disk.
_MIN_FREE_BYTES = 1 << 20


class TerminalProgress:
    """Shows the running steps in place."""

    def __init__(self) -> None:
        self._live = Live(auto_refresh=False, transient=True)
        self._live.start()

    def show(self, status: RunStatus) -> None:
        """Replace what was shown before."""
        if status.num_jobs:
            lines = [status.progress_line(), *status.running_lines()]
        else:
            lines = ["planning the run"]
        text = "\n".join(map(printable, lines))
        self._live.update(Text(text, no_wrap=True, overflow="ellipsis"), refresh=True)

    def close(self) -> None:
        """Clear the display."""
        self._live.stop()


class LogProgress:
    """Prints one line per rule as it starts, for output that goes to a file or a pipe."""

    def __init__(self) -> None:
        self._announced_rules = {"all", "samples", "folds"}
        self._last_line_s = time.time()

    def show(self, status: RunStatus) -> None:
        """Announce the rules that have just started; after a silence, how far the others are."""
        now_s = time.time()
        jobs = [job for job in status.jobs.values() if job.rule not in self._announced_rules]
        news = dict.fromkeys((job.rule for job in jobs), "")
        if not news and now_s - self._last_line_s > _REMIND_EVERY_S:
            news = dict.fromkeys((job.rule for job in status.jobs_in("running")), "")
            news |= {job.rule: job.last_log_line() for job in status.running_jobs()}
        for rule, line in news.items():
            say(f"{status.progress_line()}: {rule}" + (f" ({line})" if line else ""))
            self._announced_rules.add(rule)
            self._last_line_s = now_s

    def close(self) -> None:
        """Do nothing: the lines stay."""


class Warnings:
    """Prints each warning once, and only the first few of each rule."""

    def __init__(self) -> None:
        self.shown: set[str] = set()
        self._counts: Counter[str] = Counter()

    def show(self, lines: Iterable[str], rule: str | None = None) -> None:
        """Print the new ones among the warnings of a rule, or else of the Snakefile."""
        for line in lines:
            if line in self.shown:
                continue
            if rule and not line.startswith(REPLACING):
                self._counts[rule] += 1
                if self._counts[rule] > _MAX_WARNINGS_PER_RULE:
                    line = (
                        f"warning: there are more warnings in the logs of {rule}; only the first "
                        "few of each Snakemake rule are shown here"
                    )
            if line not in self.shown:
                say(line, file=sys.stderr)
                self.shown.add(line)


def open_progress() -> TerminalProgress | LogProgress:
    """Return the display that suits standard output."""
    return TerminalProgress() if sys.stdout.isatty() else LogProgress()


def closing_line(status: RunStatus) -> str:
    """Return how many steps a run did, and in what time."""
    duration = format_duration(time.time() - status.started_s)
    return f"{len(status.jobs_in('done'))} of {status.num_jobs} steps done in {duration}"


def error_lines(status: RunStatus, exit_status: int, output: str) -> list[str]:
    """Return what to print after a failed run, with the most helpful line last.

    Args:
        status: The run's last status.
        exit_status: Snakemake's.
        output: All that Snakemake printed.
    """
    if shutil.disk_usage(status.folder).free < _MIN_FREE_BYTES:
        return [
            "error: the disk filled up; expected space for the results; to fix it, free some space "
            "and run again: finished steps are kept."
        ]
    return failed_job_lines(status) or [failure_message(exit_status, output)]


def failed_job_lines(status: RunStatus) -> list[str]:
    """Return two lines per distinct error: the jobs that failed with it, and the error itself.

    The first line also names the log of one of these jobs.
    """
    jobs_by_error = defaultdict(list)
    for job in status.jobs_in("failed"):
        jobs_by_error[_error_of(job)].append(job)
    lines = []
    for error, jobs in jobs_by_error.items():
        names = [str(job) for job in jobs[:_MAX_NAMED_JOBS]]
        if len(jobs) > _MAX_NAMED_JOBS:
            names.append("...")
        lines += [f"failed: {', '.join(names)} ({jobs[0].log})", error]
    return lines


def _error_of(job: StartedJob) -> str:
    """Return the error line in a failed job's log, or else say how the job ended."""
    log_lines = job.log_tail()
    if errors := [line for line in log_lines if line.startswith("error: ")]:
        return errors[-1]
    ending = f"with {log_lines[-1]!r}" if log_lines else "without a message"
    error = (
        f"error: {job} ended {ending}; expected the job to finish and write its output; to fix "
        f"it, look for the cause at the end of its log: {job.log}."
    )
    has_traceback = any(line.startswith('File "') for line in log_lines)
    if has_traceback:
        return error
    return (
        f"{error} If the job ran out of memory, give it more, or run fewer jobs at a time "
        f"with {advice.flags('--cores 1')}."
    )
