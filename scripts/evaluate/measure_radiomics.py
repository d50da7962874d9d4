"""Script of the rule measure_radiomics. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.measure_radiomics import measure_radiomics

if __name__ == "__main__":
    run_step(measure_radiomics)
