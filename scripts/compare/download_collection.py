"""Script of the rule download_collection. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare.download_collection import download_collection

if __name__ == "__main__":
    run_step(download_collection)
