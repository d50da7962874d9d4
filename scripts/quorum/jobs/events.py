"""A run's events in `.snakemake/runs/HOST.PID.jsonl`, one JSON object per line.

Snakemake writes it with `--logger quorum`, the plugin in `snakemake_logger_plugin_quorum`.
`quorum train` and `quorum status` read it while it grows.
"""

from pathlib import Path
from typing import Annotated, Literal, TypeAlias

from pydantic import BaseModel, Field, TypeAdapter

RUNS_FOLDER = Path(".snakemake", "runs")


class RunStarted(BaseModel):
    """Snakemake has built the DAG."""

    kind: Literal["run_started"] = "run_started"
    time_s: float
    host: str
    pid: int


class JobsCounted(BaseModel):
    """The number of jobs of each rule is known."""

    kind: Literal["jobs_counted"] = "jobs_counted"
    num_jobs: dict[str, int]


class JobStarted(BaseModel):
    """A job has been started or submitted."""

    kind: Literal["job_started"] = "job_started"
    time_s: float
    job_id: int
    rule: str
    wildcards: dict[str, str] = {}
    log: str = ""
    is_local: bool = True
    threads: int = 1
    resources: dict[str, int | float | str | None] = {}


class JobEnded(BaseModel):
    """A job is over."""

    kind: Literal["job_ended"] = "job_ended"
    job_id: int
    state: Literal["done", "failed"]


class GroupStarted(BaseModel):
    """The next jobs are submitted together."""

    kind: Literal["group_started"] = "group_started"
    num_jobs: int


class RunEnded(BaseModel):
    """Snakemake is exiting."""

    kind: Literal["run_ended"] = "run_ended"


Event: TypeAlias = Annotated[
    RunStarted | JobsCounted | JobStarted | JobEnded | GroupStarted | RunEnded,
    Field(discriminator="kind"),
]
EVENT: TypeAdapter[Event] = TypeAdapter(Event)
