r"""Generate volumes of nodules that no patient had, to train a detector with them.

Example:
    PYTHONPATH=workflow/extensions/generation \
    python workflow/extensions/generation/scripts/generate_nodules.py \
        --model results/train_model/synthetic_few/fold0_seed0/model.pt \
        --shards results/make_samples/*.h5 \
        --out-volumes out/volumes
"""

from quorum.core.command_line import run_step
from quorum_generation.steps.generate_nodules import generate_nodules

if __name__ == "__main__":
    run_step(generate_nodules)
