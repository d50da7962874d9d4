"""Script of the rule read_scans. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.read_scans import read_scans

if __name__ == "__main__":
    run_step(read_scans)
