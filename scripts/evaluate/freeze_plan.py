"""Script of the rule freeze_plan. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.freeze_plan import freeze_plan

if __name__ == "__main__":
    run_step(freeze_plan)
