r"""Score one run's masks, and the readers' masks beside them, sample by sample.

Example:
    python scripts/evaluate/score_segmentations.py \
        --predictions results/predict_samples/unet/fold0_seed0.h5 \
        --shards results/make_samples/*.h5 \
        --splits results/split_patients/splits.csv \
        --consensus majority \
        --out-scores out/scores.csv \
        --out-distributions out/distributions.csv \
        --out-calibration out/calibration.csv \
        --out-votes out/votes.parquet
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_segmentations import score_segmentations

if __name__ == "__main__":
    run_step(score_segmentations)
