"""Script of the rule collect_scans. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.collect_scans import collect_scans

if __name__ == "__main__":
    run_step(collect_scans)
