"""All that Quorum needs of Snakemake, and that Snakemake doesn't promise.

Any release may break these, so only tested versions are allowed. Before you add one to
`TESTED_VERSIONS`, run tests/jobs/test_snakemake_internals.py with it.
"""

import importlib.metadata
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from quorum.core.errors import InputError

if TYPE_CHECKING:
    from snakemake.iocontainers import ResourceList, Wildcards

TESTED_VERSIONS = ("9.27.1",)

CODE_LABEL = "code_digest="
"""The start of each param that stands for code. It shows in Snakemake's reason for a rerun."""


def check_snakemake_version() -> None:
    """Check that the installed Snakemake is one of `TESTED_VERSIONS`.

    Raises:
        InputError: If it isn't. Another one might download and train everything again.
    """
    version = importlib.metadata.version("snakemake")
    if version not in TESTED_VERSIONS:
        raise InputError(
            f"Quorum hasn't been tested with Snakemake {version}",
            " or ".join(TESTED_VERSIONS),
            f"run: pip install snakemake=={TESTED_VERSIONS[-1]}",
        )


class DownloadCommand(str):
    """A shell command whose edits repeat nothing, because that would download deleted scans again.

    Snakemake repeats a rule if the command that it has recorded `!=` the rule's command. Its
    `--rerun-triggers` can't exempt single rules, so this text never says that it differs.

    Attributes:
        warning: What to tell the user, once, if the command was edited.
    """

    warning: str | None = None

    def __ne__(self, recorded: object) -> bool:
        if self.warning and super().__ne__(recorded):
            print(self.warning, file=sys.stderr)
            self.warning = None
        return False


def untracked(param: Callable[["Wildcards"], str]) -> Callable[["Wildcards", "ResourceList"], str]:
    """Return a param whose changes rerun nothing.

    Snakemake has `ancient` for inputs, but nothing for params. It just doesn't track those that
    take the job's resources.
    """
    return lambda wildcards, resources: param(wildcards)


def is_for_new_code(reason: str) -> bool:
    """Return whether a job runs because its command or a param with `CODE_LABEL` has changed.

    Snakemake gives its loggers a job's reason only as text.
    """
    return CODE_LABEL in reason or "Code has changed" in reason


def short_reason(reason: str) -> str:
    """Return a job's reason in Snakemake's words, without the list of files or values."""
    return reason.partition(":")[0].lower()


def default_resources(workflow: Any) -> list[str]:
    """Return the entries of `--default-resources` or of a profile, such as `gpu_partition=a100`."""
    defaults = workflow.resource_settings.default_resources
    return [] if defaults is None else list(defaults.args)
