"""Download NODE21's cubes of the selected nodules' series, and verify each."""

from quorum.core.command_line import run_step
from quorum.steps.download.download_cubes import download_cubes

if __name__ == "__main__":
    run_step(download_cubes)
