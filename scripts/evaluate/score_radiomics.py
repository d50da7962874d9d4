"""Script of the rule score_radiomics. `--help` describes it."""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_radiomics import score_radiomics

if __name__ == "__main__":
    run_step(score_radiomics)
