"""Script of the rule download_files. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.download_files import download_files

if __name__ == "__main__":
    run_step(download_files)
