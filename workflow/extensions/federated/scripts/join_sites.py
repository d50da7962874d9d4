"""The command join_sites. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_federated.steps.join_sites import join_sites

if __name__ == "__main__":
    run_step(join_sites)
