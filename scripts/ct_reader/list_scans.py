"""Script of the rule list_scans. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.list_scans import list_scans

if __name__ == "__main__":
    run_step(list_scans)
