"""What a run would ask SLURM for, read from Snakemake's dry run."""

import re
import subprocess
from typing import NamedTuple

from quorum.jobs.launch import SNAKEMAKE, SnakemakeCall

# Snakemake starts each job, and each group of jobs, with a line that has the time in brackets.
# The jobs within a group are indented.
_START_OF_JOB = re.compile(r"^\[", re.MULTILINE)
_RULE = re.compile(r"^ *(?:rule|checkpoint) (\w+):$", re.MULTILINE)
_PARTITION = re.compile(r"\bslurm_partition=(\S+?),?(?: |$)", re.MULTILINE)
_RUNTIME = re.compile(r"^ +resources: .*\bruntime=(\d+)", re.MULTILINE)


class Request(NamedTuple):
    """What one SLURM job asks for."""

    rules: tuple[str, ...]
    """One rule, or those of a group."""
    partition: str
    """Its name, or several with commas between them."""
    runtime_min: int


def list_requests(call: SnakemakeCall, attempt: int) -> list[Request] | None:
    """Return the distinct requests of a run's jobs; None if its dry run fails.

    Args:
        call: Flags with a profile for SLURM.
        attempt: 1 for a job's first submission, 2 for its first retry, and so on.
    """
    argv = [*SNAKEMAKE, f"--attempt={attempt}", "--dry-run", *call.flags]
    dry_run = subprocess.run(argv, capture_output=True, text=True, check=False)
    if dry_run.returncode:
        return None
    requests = set()
    for job in _START_OF_JOB.split(dry_run.stdout + dry_run.stderr):
        partition = _PARTITION.search(job)
        # The rules of a group run one after the other.
        runtime_min = sum(int(minutes) for minutes in _RUNTIME.findall(job))
        # A download has a time limit too, but is only submitted as a group.
        is_on_head_node = "downloads=" in job and "Group job" not in job
        if partition and runtime_min and not is_on_head_node:
            requests.add(Request(tuple(_RULE.findall(job)), partition[1], runtime_min))
    return sorted(requests)
