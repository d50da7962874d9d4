"""Script of the rule simulate_images. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.download.simulate_images import simulate_images

if __name__ == "__main__":
    run_step(simulate_images)
