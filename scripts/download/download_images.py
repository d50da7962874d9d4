"""Script of the rule download_images. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.download_images import download_images

if __name__ == "__main__":
    run_step(download_images)
