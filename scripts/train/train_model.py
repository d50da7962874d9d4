r"""Train one run of an experiment: a network, a linear probe, or a baseline.

Example:
    python scripts/train/train_model.py \
        --experiment results/plan_experiment/unet.yaml \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --fold 0 \
        --num-folds 5 \
        --seed 0 \
        --out-model out/model.pt \
        --out-history out/history.csv \
        --out-record out/record.json
"""

from quorum.core.command_line import run_step
from quorum.steps.train.train_model import train_model

if __name__ == "__main__":
    run_step(train_model)
