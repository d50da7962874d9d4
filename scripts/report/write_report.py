"""Script of the rule write_report. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.report.write_report import write_report

if __name__ == "__main__":
    run_step(write_report)
