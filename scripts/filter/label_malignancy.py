"""Script of the rule label_malignancy. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.label_malignancy import label_malignancy

if __name__ == "__main__":
    run_step(label_malignancy)
