"""Check a study without a whole run: a dry run lists its commands, and one process calls the steps.

    python tests/helpers/steps_in_process.py [--with-report] FLAGS OF `quorum train`

A whole run starts up to 40 interpreters, and spends most of its time on their imports. This checks
the same commands and steps, but not what Snakemake does around them: it writes no logs, deletes no
temporary files and remembers nothing. The steps of `REPORT_RULES` are called only on request.
"""

import os
import re
import runpy
import shlex
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple
from unittest import mock

from forked_snakemake import fork_snakemake

from quorum.jobs.environment import JOB_VARIABLES

REPORT_RULES = ("check_labels", "explain_predictions", "write_report")
# Such as `python scripts/train/split_patients.py --seed 0 > split_patients.log 2>&1`.
_COMMAND = re.compile(r"python (\S*scripts/\S+\.py) (.*?) (?:> \S+ 2>&1|2>&1 \| tee \S+)$", re.M)


class Command(NamedTuple):
    """A job's script and its flags."""

    script: Path
    flags: tuple[str, ...]

    @property
    def rule(self) -> str:
        return self.script.stem


def planned_commands(dry_run: subprocess.CompletedProcess) -> list[Command]:
    """Return the commands that a dry run with `--printshellcmds` has printed, in their order."""
    assert dry_run.returncode == 0, dry_run.stdout
    matches = _COMMAND.findall(dry_run.stdout)
    return [Command(Path(script), tuple(shlex.split(flags))) for script, flags in matches]


def call_steps(flags: list[str], skipped_rules: tuple[str, ...]) -> None:
    """Call the steps that `quorum train` would run in the working directory."""
    os.environ.update(JOB_VARIABLES | dict(os.environ))
    for command in planned_commands(_plan([*flags, "--dry-run", "--printshellcmds"])):
        if command.rule not in skipped_rules:
            _call(command)


def _plan(flags: list[str]) -> subprocess.CompletedProcess:
    """Make the call of Snakemake that `quorum train` would make, in a fork."""
    # Each fork imports this script again, and needs none of these.
    from quorum.core.command_line import parse_flags

    from quorum.cli import workflow
    from quorum.core.user_code import allow_classes
    from quorum.jobs.call import snakemake_environment

    with mock.patch.object(workflow, "run_workflow", return_value=0) as run_workflow:
        workflow.train(**parse_flags(workflow.train, flags, unknown_to="snakemake_flags"))
    call = run_workflow.call_args.args[0]
    if any(flag.startswith("experiments=") for flag in flags):
        # Real jobs inherit this from Snakemake.
        allow_classes(call.load_study().named_classes())
    _python, _dash_m, _snakemake, *snakemake_flags = call.argv()
    return fork_snakemake(Path.cwd(), snakemake_flags, snakemake_environment())


def _call(command: Command) -> None:
    """Run a rule's script in this process; exit if it fails."""
    print(f"step: {command.rule}", flush=True)
    # An extension's package is next to its folder of scripts.
    sys.path.append(os.fspath(command.script.resolve().parents[1]))
    sys.argv = [os.fspath(command.script), *command.flags]
    try:
        runpy.run_path(sys.argv[0], run_name="__main__")
    except SystemExit as ending:
        if ending.code:
            raise


if __name__ == "__main__":
    if sys.argv[1:2] == ["--with-report"]:
        call_steps(sys.argv[2:], skipped_rules=())
    else:
        call_steps(sys.argv[1:], skipped_rules=REPORT_RULES)
