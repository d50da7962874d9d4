"""Script of the rule reproduce_papers. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.reproduce_papers import reproduce_papers

if __name__ == "__main__":
    run_step(reproduce_papers)
