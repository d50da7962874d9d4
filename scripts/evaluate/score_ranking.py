r"""Measure on the test set whether the runs' disagreement points to an ensemble's poor results.

Example:
    python scripts/evaluate/score_ranking.py \
        --models results/train_model/unet/*/model.pt \
        --scores results/score_segmentations/unet/ensemble.csv \
        --predictions results/predict_samples/unet/ensemble.h5 \
        --out-cases out/cases.csv \
        --out-rankings out/rankings.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_ranking import score_ranking

if __name__ == "__main__":
    run_step(score_ranking)
