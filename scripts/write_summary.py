"""Script of the rule write_summary. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.write_summary import write_summary

if __name__ == "__main__":
    run_step(write_summary)
