"""Script of the rule measure_agreement. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.measure_agreement import measure_agreement

if __name__ == "__main__":
    run_step(measure_agreement)
