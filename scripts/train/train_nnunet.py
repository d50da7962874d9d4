"""Script of the rule train_nnunet. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.train_nnunet import train_nnunet

if __name__ == "__main__":
    run_step(train_nnunet)
