"""Script of the rule extract_features. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.train.extract_features import extract_features

if __name__ == "__main__":
    run_step(extract_features)
