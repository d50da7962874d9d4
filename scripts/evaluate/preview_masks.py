"""Script of the rule preview_masks. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.preview_masks import preview_masks

if __name__ == "__main__":
    run_step(preview_masks)
