"""Script of the rule check_images. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.check_images import check_images

if __name__ == "__main__":
    run_step(check_images)
