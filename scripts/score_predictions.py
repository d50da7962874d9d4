"""Script of the rule score_predictions. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.score_predictions import score_predictions

if __name__ == "__main__":
    run_step(score_predictions)
