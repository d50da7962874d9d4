"""All that Quorum needs of Snakemake, and that Snakemake doesn't promise.

If a release changes `default_resources`, `has_locks` or `is_lock_error`, the cost is a poorer
message. A change in what it reruns could cost downloads and trainings, so `check_reruns` tries
each new release on a tiny workflow before that release may touch existing results.
"""

import importlib.metadata
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from packaging.version import Version

from quorum.core.errors import InputError
from quorum.core.paths import WORKFLOW

if TYPE_CHECKING:
    from snakemake.iocontainers import ResourceList, Wildcards

_NEWEST_TESTED = Version("9.27.2")
_TRIAL = WORKFLOW / "rerun_trial.smk"


def untracked(param: Callable[["Wildcards"], str]) -> Callable[["Wildcards", "ResourceList"], str]:
    """Return a param whose changes rerun nothing.

    Snakemake has `ancient` for inputs, but nothing for params. It just doesn't track those that
    take the job's resources.
    """
    return lambda wildcards, resources: param(wildcards)


def check_reruns() -> None:
    """Check that a Snakemake newer than the tested ones `keeps_finished_jobs`; once per version.

    Raises:
        InputError: If it doesn't.
    """
    version = Version(importlib.metadata.version("snakemake"))
    passed = Path(".snakemake", f"reruns_checked_{version}")
    if version <= _NEWEST_TESTED or passed.is_file():
        return
    if not keeps_finished_jobs():
        raise InputError(
            f"in a trial, Snakemake {version} repeated a finished job, so it might download and "
            "train again",
            "that finished jobs are kept",
            f"use Snakemake {_NEWEST_TESTED}, or accept that with: touch {passed.absolute()}",
        )
    passed.touch()


def keeps_finished_jobs() -> bool:
    """Return whether Snakemake keeps the output of workflow/rerun_trial.smk in a second run."""
    argv = [sys.executable, "-m", "snakemake", "--snakefile", str(_TRIAL), "--cores=1"]
    argv += ["--profile=none", "--workflow-profile=none", "--scheduler=greedy"]
    with tempfile.TemporaryDirectory(prefix="quorum-") as folder:
        for run in ("first", "second"):
            trial = subprocess.run([*argv, f"--config=run={run}"], cwd=folder, capture_output=True)
            if trial.returncode:
                return False
        return Path(folder, "made_by").read_bytes() == b"first\n"


def default_resources(workflow: Any) -> list[str]:
    """Return the entries of `--default-resources` or of a profile, such as `gpu_partition=a100`."""
    defaults = workflow.resource_settings.default_resources
    return [] if defaults is None else list(defaults.args)


def has_locks(folder: Path) -> bool:
    """Return whether a run, living or killed, has locked files in a working directory."""
    return any(folder.glob(".snakemake/locks/*"))


def is_lock_error(output: str) -> bool:
    """Return whether Snakemake's output says that its files are locked."""
    return "Directory cannot be locked" in output
