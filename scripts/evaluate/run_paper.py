"""Script of the rule run_paper. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.run_paper import run_paper

if __name__ == "__main__":
    run_step(run_paper)
