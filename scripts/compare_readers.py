"""Script of the rule compare_readers. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare_readers import compare_readers

if __name__ == "__main__":
    run_step(compare_readers)
