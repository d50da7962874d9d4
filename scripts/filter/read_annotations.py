"""Script of the rule read_annotations. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.read_annotations import read_annotations

if __name__ == "__main__":
    run_step(read_annotations)
