"""Script of the rule read_xml. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.filter.read_xml import read_xml

if __name__ == "__main__":
    run_step(read_xml)
