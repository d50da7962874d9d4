"""Script of the rule write_worklist. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.write_worklist import write_worklist

if __name__ == "__main__":
    run_step(write_worklist)
