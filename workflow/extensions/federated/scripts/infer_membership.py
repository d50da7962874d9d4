r"""Try to tell from a segmentation network which patients it was trained on.

Example:
    PYTHONPATH=workflow/extensions/federated \
    python workflow/extensions/federated/scripts/infer_membership.py \
        --experiment results/plan_experiment/unet.yaml \
        --models results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-membership out/membership.csv
"""

from quorum.core.command_line import run_step
from quorum_federated.steps.infer_membership import infer_membership

if __name__ == "__main__":
    run_step(infer_membership)
