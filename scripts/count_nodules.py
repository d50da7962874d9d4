"""Script of the rule count_nodules. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.count_nodules import count_nodules

if __name__ == "__main__":
    run_step(count_nodules)
