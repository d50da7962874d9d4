"""Script of the rule find_images. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.find_images import find_images

if __name__ == "__main__":
    run_step(find_images)
