"""Script of the rule list_masks. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare.list_masks import list_masks

if __name__ == "__main__":
    run_step(list_masks)
