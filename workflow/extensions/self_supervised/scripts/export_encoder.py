"""Script of the rule export_encoder. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_self_supervised.steps.export_encoder import export_encoder

if __name__ == "__main__":
    run_step(export_encoder)
