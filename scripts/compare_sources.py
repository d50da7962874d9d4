"""Script of the rule compare_sources. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.compare_sources import compare_sources

if __name__ == "__main__":
    run_step(compare_sources)
