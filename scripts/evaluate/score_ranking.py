"""Script of the rule score_ranking. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_ranking import score_ranking

if __name__ == "__main__":
    run_step(score_ranking)
