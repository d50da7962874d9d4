"""Script of the rule summarize_series. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.summarize_series import summarize_series

if __name__ == "__main__":
    run_step(summarize_series)
