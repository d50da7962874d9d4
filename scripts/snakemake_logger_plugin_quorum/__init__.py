"""`snakemake --logger quorum` writes a run's events, which `quorum.jobs.events` describes.

Snakemake finds the plugin by this package's name, and imports it at every start. It doesn't import
`quorum`, because a clone's Snakefile has yet to choose its own copy of that.
"""

import contextlib
import json
import logging
import os
import socket
from dataclasses import dataclass, field
from pathlib import Path
from typing import Optional

from snakemake_interface_logger_plugins.base import LogHandlerBase
from snakemake_interface_logger_plugins.common import LogEvent
from snakemake_interface_logger_plugins.settings import LogHandlerSettingsBase


@dataclass
class LogHandlerSettings(LogHandlerSettingsBase):  # type: ignore[misc]
    """The plugin's flags."""

    # Snakemake's parser expects `Optional`.
    path: Optional[Path] = field(  # noqa: UP045
        default=None,
        metadata={"help": "File to write. Default: one in .snakemake/runs, or none in a dry run."},
    )


class LogHandler(LogHandlerBase):  # type: ignore[misc]
    """Turns Snakemake's log records into lines of JSON."""

    writes_to_stream = False
    writes_to_file = False
    has_filter = True
    has_formatter = True
    needs_rulegraph = False

    _path: Path | None = None

    def emit(self, record: logging.LogRecord) -> None:
        """Write the event that a log record stands for, if any."""
        fields = vars(record)
        match fields.get("event"):
            case LogEvent.RUN_INFO if self._path is None:
                self._start(record.created, fields["stats"])
            case LogEvent.GROUP_INFO:
                self._write("group_started", num_jobs=len(fields["jobs"]))
            case LogEvent.JOB_INFO:
                self._write(
                    "job_started",
                    time_s=record.created,
                    job_id=fields["jobid"],
                    rule=fields["rule_name"],
                    wildcards=fields["wildcards"] or {},
                    log=next(iter(fields["log"]), ""),
                    is_local=fields["local"],
                    threads=fields["threads"],
                    resources=dict(fields["resources"].items()),
                )
            case LogEvent.JOB_FINISHED:
                self._write("job_ended", job_id=fields["job_id"], state="done")
            case LogEvent.JOB_ERROR:
                self._write("job_ended", job_id=fields["jobid"], state="failed")

    def close(self) -> None:
        """Write that the run has ended."""
        self._write("run_ended")
        self._path = None
        super().close()

    def _start(self, time_s: float, counts: dict[str, int]) -> None:
        if self.common_settings.dryrun and not self.settings.path:
            return
        default = f".snakemake/runs/{socket.gethostname()}.{os.getpid()}.jsonl"
        self._path = Path(self.settings.path or default).absolute()
        self._path.parent.mkdir(exist_ok=True)
        self._path.unlink(missing_ok=True)
        self._write("run_started", time_s=time_s, host=socket.gethostname(), pid=os.getpid())
        by_rule = {rule: count for rule, count in counts.items() if rule != "total"}
        self._write("jobs_counted", num_jobs=by_rule)

    def _write(self, kind: str, **details: object) -> None:
        if self._path is None:
            return
        line = json.dumps({"kind": kind, **details}, default=str)
        # A full disk is ignored here, because the jobs will report it.
        with contextlib.suppress(OSError), open(self._path, "a", encoding="utf-8") as stream:
            stream.write(f"{line}\n")
