"""Script of the rule predict_samples. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.predict_samples import predict_samples

if __name__ == "__main__":
    run_step(predict_samples)
