"""Script of the rule judge_fifth_reader. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.judge_fifth_reader import judge_fifth_reader

if __name__ == "__main__":
    run_step(judge_fifth_reader)
