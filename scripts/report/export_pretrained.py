"""Script of the rule export_pretrained. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.report.export_pretrained import export_pretrained

if __name__ == "__main__":
    run_step(export_pretrained)
