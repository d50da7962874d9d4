"""Script of the rule list_samples. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.list_samples import list_samples

if __name__ == "__main__":
    run_step(list_samples)
