"""Script of the rule plan_experiment. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.plan_experiment import plan_experiment

if __name__ == "__main__":
    run_step(plan_experiment)
