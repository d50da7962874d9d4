"""Script of the rule select_nodules. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.select_nodules import select_nodules

if __name__ == "__main__":
    run_step(select_nodules)
