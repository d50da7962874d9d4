"""Script of the rule infer_membership. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_federated.steps.infer_membership import infer_membership

if __name__ == "__main__":
    run_step(infer_membership)
