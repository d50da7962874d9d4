"""A run's events in `.snakemake/run.jsonl`, one JSON object per line.

Unlike Snakemake's own log, this file is complete even with `--quiet`, however the run was started.
`quorum train` and `quorum status` read it while it grows.
"""

import contextlib
import logging
import os
import re
import socket
import time
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal, TypeAlias

from pydantic import BaseModel, Field

if TYPE_CHECKING:
    from snakemake.workflow import Workflow

EVENTS_FILE = Path(".snakemake", "run.jsonl")

RUN_FOLDER_VARIABLE = "QUORUM_RUN"
"""Set for all jobs of a run, so that they can be found if Snakemake was killed."""

_SUBMITTED_TO_SLURM = re.compile(r"has been submitted with SLURM jobid (\d+)")


class RunStarted(BaseModel):
    """Snakemake has built the DAG."""

    kind: Literal["run_started"] = "run_started"
    time_s: float
    host: str
    pid: int
    descriptions: dict[str, str]
    """What each rule does, from its docstring."""
    warning: str | None = None
    """What the user should know before the first job."""


class JobsCounted(BaseModel):
    """The number of jobs of each rule is known, or a checkpoint has changed it."""

    kind: Literal["jobs_counted"] = "jobs_counted"
    num_jobs: dict[str, int]


class JobStarted(BaseModel):
    """A job has been started or submitted."""

    kind: Literal["job_started"] = "job_started"
    time_s: float
    job_id: int
    rule: str
    wildcards: str
    log: str


class JobEnded(BaseModel):
    """A job is over."""

    kind: Literal["job_ended"] = "job_ended"
    job_id: int
    state: Literal["done", "failed"]


class SlurmJobSubmitted(BaseModel):
    """SLURM has accepted a job."""

    kind: Literal["slurm_job_submitted"] = "slurm_job_submitted"
    slurm_id: str


class RunEnded(BaseModel):
    """Snakemake is exiting."""

    kind: Literal["run_ended"] = "run_ended"


Event: TypeAlias = Annotated[
    RunStarted | JobsCounted | JobStarted | JobEnded | SlurmJobSubmitted | RunEnded,
    Field(discriminator="kind"),
]


def record_run(workflow: "Workflow", warning: str | None = None) -> None:
    """Write the events of a run from now on. Call it in the Snakefile's `onstart`."""
    os.environ[RUN_FOLDER_VARIABLE] = os.getcwd()
    logging.getLogger("snakemake.logging").addHandler(_EventWriter(workflow, warning))


class _EventWriter(logging.Handler):
    """Turns Snakemake's log records into events."""

    def __init__(self, workflow: "Workflow", warning: str | None) -> None:
        super().__init__()
        self._workflow = workflow
        self._num_jobs = 0
        EVENTS_FILE.parent.mkdir(exist_ok=True)
        self._descriptor = os.open(EVENTS_FILE, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        descriptions = {
            rule.name: (rule.docstring or rule.name).strip(" .\n") for rule in workflow.rules
        }
        started = RunStarted(
            time_s=time.time(),
            host=socket.gethostname(),
            pid=os.getpid(),
            descriptions=descriptions,
            warning=warning,
        )
        self._write(started)
        self._write_job_counts()

    def emit(self, record: logging.LogRecord) -> None:
        """Write the event that a log record stands for, if any. The module `logging` calls this."""
        # Snakemake attaches the kind of event and its details to the record, as attributes.
        fields = vars(record)
        event = fields.get("event")
        if event == "job_info":
            started = JobStarted(
                time_s=time.time(),
                job_id=fields["jobid"],
                rule=fields["rule_name"],
                wildcards="_".join(str(value) for value in fields["wildcards"].values()),
                log=next(iter(fields["log"]), ""),
            )
            self._write(started)
        elif event == "job_finished":
            self._write(JobEnded(job_id=fields["job_id"], state="done"))
        elif event == "job_error":
            self._write(JobEnded(job_id=fields["jobid"], state="failed"))
        elif event == "progress" and fields["total"] != self._num_jobs:
            self._write_job_counts()
        elif submitted := _SUBMITTED_TO_SLURM.search(record.getMessage()):
            self._write(SlurmJobSubmitted(slurm_id=submitted[1]))

    def close(self) -> None:
        self._write(RunEnded())
        super().close()

    def _write_job_counts(self) -> None:
        """Write each rule's number of jobs, and keep the total, so that `emit` notices a change."""
        self._num_jobs = len(self._workflow.dag)
        jobs = self._workflow.dag.needrun_jobs(exclude_finished=False)
        self._write(JobsCounted(num_jobs=Counter(job.rule.name for job in jobs)))

    def _write(self, event: Event) -> None:
        # One system call, so that a reader never sees half a line. A full disk is ignored here,
        # because the jobs will report it.
        with contextlib.suppress(OSError):
            os.write(self._descriptor, f"{event.model_dump_json()}\n".encode())
