"""Script of the rule explain_predictions. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.explain_predictions import explain_predictions

if __name__ == "__main__":
    run_step(explain_predictions)
