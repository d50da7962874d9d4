"""Script of the rule train_model. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.train_model import train_model

if __name__ == "__main__":
    run_step(train_model)
