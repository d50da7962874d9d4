"""Script of the rule search_skips. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum_architecture_search.steps.search_skips import search_skips

if __name__ == "__main__":
    run_step(search_skips)
