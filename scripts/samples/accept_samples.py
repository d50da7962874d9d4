"""Script of the rule accept_samples. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.samples.accept_samples import accept_samples

if __name__ == "__main__":
    run_step(accept_samples)
