"""Script of the rule score_external_model. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_external_model import score_external_model

if __name__ == "__main__":
    run_step(score_external_model)
