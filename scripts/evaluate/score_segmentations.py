"""Script of the rule score_segmentations. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_segmentations import score_segmentations

if __name__ == "__main__":
    run_step(score_segmentations)
