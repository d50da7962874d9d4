"""Script of the rule make_samples. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.samples.make_samples import make_samples

if __name__ == "__main__":
    run_step(make_samples)
