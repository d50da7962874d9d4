r"""Write an experiment's full settings, checked before any training.

Example:
    python scripts/train/plan_experiment.py \
        --experiment '{"name": "unet", "consensus": "majority", "settings": {"max_steps": 100}}' \
        --out-experiment out/experiment.yaml
"""

from quorum.core.command_line import run_step
from quorum.steps.train.plan_experiment import plan_experiment

if __name__ == "__main__":
    run_step(plan_experiment)
