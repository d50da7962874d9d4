r"""Train nnU-Net on the same samples and folds, and predict the held-out fold.

Example:
    python scripts/train/train_nnunet.py \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --python .venv-nnunet/bin/python \
        --folder out/nnunet \
        --experiment nnunet_small \
        --fold 0 \
        --num-folds 5 \
        --consensus majority \
        --nnunet '{}' \
        --prediction '{}' \
        --out-predictions out/predictions.h5 \
        --out-record out/record.json
"""

from quorum.core.command_line import run_step
from quorum.steps.train.train_nnunet import train_nnunet

if __name__ == "__main__":
    run_step(train_nnunet)
