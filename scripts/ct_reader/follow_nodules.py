"""Script of the rule follow_nodules. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.follow_nodules import follow_nodules

if __name__ == "__main__":
    run_step(follow_nodules)
