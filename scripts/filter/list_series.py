"""Script of the rule list_series. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.list_series import list_series

if __name__ == "__main__":
    run_step(list_series)
