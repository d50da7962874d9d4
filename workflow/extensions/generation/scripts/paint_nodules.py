"""Script of the rule paint_nodules. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_generation.steps.paint_nodules import paint_nodules

if __name__ == "__main__":
    run_step(paint_nodules)
