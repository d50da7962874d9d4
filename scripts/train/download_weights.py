"""Script of the rule download_weights. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.download_weights import download_weights

if __name__ == "__main__":
    run_step(download_weights)
