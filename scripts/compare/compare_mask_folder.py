"""Script of the rule compare_mask_folder. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare.compare_mask_folder import compare_mask_folder

if __name__ == "__main__":
    run_step(compare_mask_folder)
