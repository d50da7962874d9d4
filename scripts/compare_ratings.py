"""Script of the rule compare_ratings. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare_ratings import compare_ratings

if __name__ == "__main__":
    run_step(compare_ratings)
