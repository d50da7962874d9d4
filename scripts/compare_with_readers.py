"""Script of the rule compare_with_readers. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare_with_readers import compare_with_readers

if __name__ == "__main__":
    run_step(compare_with_readers)
