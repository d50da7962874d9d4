"""The status of a run, replayed from its events: jobs, progress, time left."""

import contextlib
import re
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, TypeAlias

from pydantic import ValidationError

from quorum.jobs.events import (
    EVENT,
    Event,
    JobEnded,
    JobsCounted,
    JobStarted,
    RunEnded,
    RunStarted,
)

JobState: TypeAlias = Literal["running", "done", "failed"]

_LOG_TAIL_BYTES = 4000
# Some file systems round a file's time down by this much.
_FILE_TIME_RESOLUTION_S = 2.0
_TIME_LEFT = re.compile(r"about (\d+) s left$")
# Python's warnings and tracebacks name a file, and indent the lines that they quote from it.
_ABOUT_CODE = re.compile(r"\s|.+:\d+: \w*Warning: |Traceback ")
# A shorter time isn't shown: it would suggest that the whole run is about to end.
_MIN_TIME_LEFT_S = 60.0


@dataclass
class StartedJob:
    """A job that has been started."""

    rule: str
    wildcards: str
    log: Path
    started_s: float
    state: JobState = "running"
    _num_log_bytes_read: int = 0
    _is_log_read: bool = False

    def __str__(self) -> str:
        return f"{self.rule} {self.wildcards}".strip()

    def has_begun(self) -> bool:
        """Return whether the job is past a cluster's queue.

        For Snakemake, a job starts when it is submitted. Until it really does, it has no log, or
        only that of an earlier attempt.
        """
        try:
            return self.log.stat().st_mtime > self.started_s - _FILE_TIME_RESOLUTION_S
        except OSError:
            return False

    def log_tail(self) -> list[str]:
        """Return the last lines of the job's log, where a long job reports its progress."""
        return [line.strip() for line in self._last_lines()]

    def new_warnings(self) -> list[str]:
        """Return the warnings that the job has logged since the last call."""
        if self._is_log_read or not self.has_begun():
            return []
        # The log of a job that has ended won't grow, so this reading is the last.
        self._is_log_read = self.state != "running"
        try:
            with open(self.log, "rb") as stream:
                stream.seek(self._num_log_bytes_read)
                complete_lines = stream.read().rpartition(b"\n")[0]
        except OSError:
            return []
        self._num_log_bytes_read += len(complete_lines)
        return find_warnings(complete_lines.decode(errors="replace"))

    def last_log_line(self) -> str:
        """Return the last line of its log that isn't about source code; empty if there is none."""
        lines = [line for line in self._last_lines() if not _ABOUT_CODE.match(line)]
        return lines[-1].strip() if lines else ""

    def _last_lines(self) -> list[str]:
        try:
            with open(self.log, "rb") as stream:
                stream.seek(max(0, self.log.stat().st_size - _LOG_TAIL_BYTES))
                text = stream.read().decode(errors="replace")
        except OSError:
            return []
        return [line for line in text.splitlines() if line.strip()]


def find_warnings(log: str) -> list[str]:
    """Return the lines of a log that Quorum has marked as warnings."""
    return [line for line in log.splitlines() if line.startswith("warning: ")]


@dataclass
class RunStatus:
    """What the events of a run say so far. Call `update` to read on."""

    folder: Path
    """Its working directory."""
    events_file: Path
    host: str = ""
    pid: int = 0
    started_s: float = 0.0
    has_ended: bool = False
    num_jobs_by_rule: dict[str, int] = field(default_factory=dict)
    jobs: dict[int, StartedJob] = field(default_factory=dict)
    """The jobs that have been started, by Snakemake's ID."""
    uses_cluster: bool = False
    _num_bytes_read: int = 0

    @property
    def num_jobs(self) -> int:
        """The number of jobs in the run, done or not."""
        return sum(self.num_jobs_by_rule.values())

    def update(self) -> None:
        """Read the events written since the last call, if any."""
        if not self.events_file.is_file():
            return
        with open(self.events_file, "rb") as stream:
            stream.seek(self._num_bytes_read)
            for line in stream:
                is_complete = line.endswith(b"\n")
                if is_complete:
                    # A full disk may have garbled a line.
                    with contextlib.suppress(ValidationError):
                        self._apply(EVENT.validate_json(line))
                    self._num_bytes_read += len(line)

    def jobs_in(self, state: JobState) -> list[StartedJob]:
        """Return the jobs that are in a state."""
        return [job for job in self.jobs.values() if job.state == state]

    def running_jobs(self) -> list[StartedJob]:
        """Return the jobs that are at work, without those that wait in a cluster's queue."""
        return [job for job in self.jobs_in("running") if job.has_begun()]

    def unstarted_jobs(self) -> Counter[str]:
        """Return the number of jobs that are yet to start, by rule."""
        return Counter(self.num_jobs_by_rule) - Counter(job.rule for job in self.jobs.values())

    def progress_line(self) -> str:
        """Return a line such as "12 of 44 steps done, at least 3 min left".

        The time is the longest that a running job has announced in its log. It is left out if it is
        shorter than `_MIN_TIME_LEFT_S`.
        """
        line = f"{len(self.jobs_in('done'))} of {self.num_jobs} steps done"
        matches = [_TIME_LEFT.search(job.last_log_line()) for job in self.running_jobs()]
        left_s = max((float(match[1]) for match in matches if match), default=0.0)
        if self.has_ended or left_s < _MIN_TIME_LEFT_S:
            return line
        return f"{line}, at least {format_duration(left_s)} left"

    def running_lines(self) -> list[str]:
        """Return each running job, and the last line of its log."""
        lines = []
        for job in self.running_jobs():
            lines.append(f"  {job}")
            if last_line := job.last_log_line():
                lines.append(f"    {last_line}")
        return lines

    def _apply(self, event: Event) -> None:
        match event:
            case RunStarted():
                self.host = event.host
                self.pid = event.pid
                self.started_s = event.time_s
            case JobsCounted():
                self.num_jobs_by_rule = event.num_jobs
            case JobStarted():
                wildcards = "_".join(event.wildcards.values())
                log = self.folder / event.log
                self.jobs[event.job_id] = StartedJob(event.rule, wildcards, log, event.time_s)
                self.uses_cluster |= not event.is_local
            case JobEnded() if event.job_id in self.jobs:
                self.jobs[event.job_id].state = event.state
            case RunEnded():
                self.has_ended = True


def format_duration(seconds: float) -> str:
    """Return a duration in hours, minutes or seconds, whichever reads best.

    It takes the largest unit of which there are at least 1.5.
    """
    for unit, unit_s in (("h", 3600), ("min", 60)):
        if seconds >= 1.5 * unit_s:
            return f"{seconds / unit_s:.0f} {unit}"
    return f"{seconds:.0f} s"
