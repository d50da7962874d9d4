"""Script of the rule score_experiment. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.score_experiment import score_experiment

if __name__ == "__main__":
    run_step(score_experiment)
