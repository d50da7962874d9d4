"""Script of the rule compare_papers. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare_papers import compare_papers

if __name__ == "__main__":
    run_step(compare_papers)
