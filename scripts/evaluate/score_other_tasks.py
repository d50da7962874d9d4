"""Script of the rule score_other_tasks. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_other_tasks import score_other_tasks

if __name__ == "__main__":
    run_step(score_other_tasks)
