"""Script of the rule group_annotations. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.group_annotations import group_annotations

if __name__ == "__main__":
    run_step(group_annotations)
