"""Script of the rule compare_experiments. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.compare_experiments import compare_experiments

if __name__ == "__main__":
    run_step(compare_experiments)
