"""Script of the rule download_scans. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.download_scans import download_scans

if __name__ == "__main__":
    run_step(download_scans)
