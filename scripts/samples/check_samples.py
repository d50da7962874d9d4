"""Script of the rule check_samples. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.samples.check_samples import check_samples

if __name__ == "__main__":
    run_step(check_samples)
