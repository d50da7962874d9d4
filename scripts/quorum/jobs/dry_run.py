"""The jobs that a run would start, from the events of Snakemake's dry run."""

import itertools
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from quorum.jobs.call import SnakemakeCall, failure_message, snakemake_environment
from quorum.jobs.events import EVENT, GroupStarted, JobStarted
from quorum.jobs.status import find_warnings


class DryRunError(Exception):
    """A dry run has failed. The message is what to tell the user."""


@dataclass(frozen=True)
class PlannedJobs:
    """The jobs of a run.

    Attributes:
        groups: The jobs that a cluster would run together. Most groups have one job.
        warnings: The lines that the run would start with.
    """

    groups: list[list[JobStarted]]
    warnings: tuple[str, ...] = ()

    @property
    def jobs(self) -> list[JobStarted]:
        """All jobs."""
        return list(itertools.chain(*self.groups))

    def submitted_groups(self) -> list[list[JobStarted]]:
        """Return the groups that would go to a cluster's nodes."""
        return [group for group in self.groups if not group[0].is_local]


def plan_run(call: SnakemakeCall, attempt: int = 1) -> PlannedJobs:
    """Return the jobs that a call would start.

    Args:
        call: Snakemake's flags.
        attempt: Whose resources the jobs have: 1 for the first attempt, 2 for a retry, and so on.

    Raises:
        DryRunError: If Snakemake fails.
    """
    with tempfile.TemporaryDirectory(prefix="quorum-") as folder:
        path = Path(folder, "events.jsonl")
        path.touch()
        # With a plain --quiet, of the user or of a profile, a dry run wouldn't list its jobs.
        flags = ["--dry-run", "--quiet=rules", f"--attempt={attempt}"]
        argv = call.argv(*flags, f"--logger-quorum-path={path}")
        variables = snakemake_environment()
        dry_run = subprocess.run(argv, env=variables, capture_output=True, text=True)
        output = dry_run.stdout + dry_run.stderr
        if dry_run.returncode:
            raise DryRunError(failure_message(dry_run.returncode, output))
        events = map(EVENT.validate_json, path.read_bytes().splitlines())

    groups: list[list[JobStarted]] = []
    num_left_in_group = 0
    for event in events:
        if isinstance(event, GroupStarted):
            groups.append([])
            num_left_in_group = event.num_jobs
        elif isinstance(event, JobStarted) and num_left_in_group:
            groups[-1].append(event)
            num_left_in_group -= 1
        elif isinstance(event, JobStarted):
            # A dry run doesn't say which rules are local. A download is, unless it is in a group.
            event.is_local = "download_share" in event.resources or "runtime" not in event.resources
            groups.append([event])
    return PlannedJobs(groups, tuple(find_warnings(output)))
