r"""Segment a run's held-out fold, or the test set with the ensemble of an experiment's runs.

Example:
    python scripts/evaluate/predict_samples.py \
        --experiment results/plan_experiment/unet.yaml \
        --models results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-predictions out/predictions.h5
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.predict_samples import predict_samples

if __name__ == "__main__":
    run_step(predict_samples)
