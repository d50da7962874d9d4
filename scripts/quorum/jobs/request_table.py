"""The table of `quorum plan`: what the jobs of each rule request."""

from collections import defaultdict
from collections.abc import Callable, Iterable

from quorum.jobs.events import JobStarted
from quorum.jobs.slurm import requested_cores, requested_gpus
from quorum.jobs.status import format_duration

_NOT_SUBMITTED = "(here)"
_TEXT_COLUMNS = ("rule", "partition")
_CLUSTER_COLUMNS = ("partition", "GPUs")


def request_lines(jobs: Iterable[JobStarted], *, is_submitted: bool) -> list[str]:
    """Return a header, and a line for each rule with what one of its jobs requests.

    Args:
        jobs: Those of a dry run.
        is_submitted: Whether they go to a cluster, which adds their partitions and GPUs.
    """
    jobs_by_rule = defaultdict(list)
    for job in jobs:
        jobs_by_rule[job.rule].append(job)
    rows = [_requests_of(rule, of_rule) for rule, of_rule in jobs_by_rule.items()]
    if not rows:
        return []
    names = [name for name in rows[0] if is_submitted or name not in _CLUSTER_COLUMNS]
    columns = [_aligned(name, [row[name] for row in rows]) for name in names]
    return [f"  {'  '.join(cells)}".rstrip() for cells in zip(*columns, strict=True)]


def amounts(jobs: Iterable[JobStarted], resource: str) -> list[int]:
    """Return what the jobs request of a resource, as far as that is known."""
    requests = [job.resources.get(resource) for job in jobs]
    return [amount for amount in requests if isinstance(amount, int)]


def _requests_of(rule: str, jobs: list[JobStarted]) -> dict[str, str]:
    return {
        "rule": rule,
        "jobs": str(len(jobs)),
        "partition": ", ".join(dict.fromkeys(map(_partition, jobs))),
        "GPUs": _span([requested_gpus(job.resources) for job in jobs]),
        "cores": _span([requested_cores(job) for job in jobs]),
        "memory": _span(amounts(jobs, "mem_mb"), lambda mb: f"{mb / 1e3:.1f} GB"),
        "time limit": _span(amounts(jobs, "runtime"), lambda limit: format_duration(60 * limit)),
    }


def _partition(job: JobStarted) -> str:
    if job.is_local:
        return _NOT_SUBMITTED
    return str(job.resources.get("slurm_partition") or "(default)")


def _span(values: list[int], as_text: Callable[[int], str] = str) -> str:
    """Return one value, or the least and the most if the jobs differ."""
    ends = [min(values), max(values)] if values else []
    return " to ".join(dict.fromkeys(map(as_text, ends)))


def _aligned(name: str, cells: list[str]) -> list[str]:
    width = max(map(len, [name, *cells]))
    justify = str.ljust if name in _TEXT_COLUMNS else str.rjust
    return [justify(cell, width) for cell in [name, *cells]]
