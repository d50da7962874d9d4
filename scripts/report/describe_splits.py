"""Script of the rule describe_splits. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.report.describe_splits import describe_splits

if __name__ == "__main__":
    run_step(describe_splits)
