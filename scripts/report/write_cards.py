"""Script of the rule write_cards. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.report.write_cards import write_cards

if __name__ == "__main__":
    run_step(write_cards)
