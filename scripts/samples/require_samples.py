"""Script of the rule require_samples. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.samples.require_samples import require_samples

if __name__ == "__main__":
    run_step(require_samples)
