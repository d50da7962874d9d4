"""Script of the rule list_dataset. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.list_dataset import list_dataset

if __name__ == "__main__":
    run_step(list_dataset)
