r"""Compute heat maps for a few held-out nodules, with a sanity check on random weights.

Example:
    python scripts/evaluate/explain_predictions.py \
        --experiment results/plan_experiment/unet.yaml \
        --model results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-maps out/maps.h5 \
        --out-sanity out/sanity.csv \
        --out-tests out/tests.csv \
        --out-evidence out/evidence.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.explain_predictions import explain_predictions

if __name__ == "__main__":
    run_step(explain_predictions)
