"""Script of the rule fetch_paper_files. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.fetch_paper_files import fetch_paper_files

if __name__ == "__main__":
    run_step(fetch_paper_files)
