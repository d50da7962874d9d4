"""Script of the rule write_reader. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.write_reader import write_reader

if __name__ == "__main__":
    run_step(write_reader)
