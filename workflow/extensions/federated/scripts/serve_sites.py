"""The command serve_sites. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_federated.steps.serve_sites import serve_sites

if __name__ == "__main__":
    run_step(serve_sites)
