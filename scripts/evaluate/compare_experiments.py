r"""Compare all experiments with the readers and with each other.

Example:
    python scripts/evaluate/compare_experiments.py \
        --scores results/score_segmentations/*/fold0_seed0.csv \
        --distributions results/score_segmentations/*/fold0_seed0.distributions.csv \
        --calibrations results/score_segmentations/*/fold0_seed0.calibration.csv \
        --analysis-plan config/analysis_plan.yaml \
        --out-summary out/summary.csv \
        --out-offsets out/offsets.csv \
        --out-pairs out/pairs.csv \
        --out-spread out/spread.csv \
        --out-ranks out/ranks.csv \
        --out-bland-altman out/bland_altman.csv \
        --out-calibration out/calibration.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.compare_experiments import compare_experiments

if __name__ == "__main__":
    run_step(compare_experiments)
