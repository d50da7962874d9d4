"""Script of the rule summarize_agreement. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.summarize_agreement import summarize_agreement

if __name__ == "__main__":
    run_step(summarize_agreement)
