"""Script of the rule write_comparison. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare.write_comparison import write_comparison

if __name__ == "__main__":
    run_step(write_comparison)
