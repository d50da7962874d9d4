"""Script of the rule generate_nodules. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_generation.steps.generate_nodules import generate_nodules

if __name__ == "__main__":
    run_step(generate_nodules)
