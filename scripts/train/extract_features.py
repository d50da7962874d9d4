r"""Compute each sample's frozen features, which all folds of a linear probe share.

Example:
    python scripts/train/extract_features.py \
        --experiment results/studies/my_folder/plan_experiment/classes.yaml \
        --shards results/studies/my_folder/make_samples/*.h5 \
        --start results/studies/my_folder/download_weights/classes.weights \
        --out-features out/features.safetensors
"""

from quorum.core.command_line import run_step
from quorum.steps.train.extract_features import extract_features

if __name__ == "__main__":
    run_step(extract_features)
