"""Script of the rule cut_out_nodules. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.samples.cut_out_nodules import cut_out_nodules

if __name__ == "__main__":
    run_step(cut_out_nodules)
