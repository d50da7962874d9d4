"""Script of the rule list_runs. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.list_runs import list_runs

if __name__ == "__main__":
    run_step(list_runs)
