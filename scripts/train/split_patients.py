"""Script of the rule split_patients. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.split_patients import split_patients

if __name__ == "__main__":
    run_step(split_patients)
