"""Script of the rule compare_networks. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare_networks import compare_networks

if __name__ == "__main__":
    run_step(compare_networks)
