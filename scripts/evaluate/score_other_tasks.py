r"""Score an experiment's runs on their held-out folds or the test set, as its task defines it.

Example:
    python scripts/evaluate/score_other_tasks.py \
        --experiment results/plan_experiment/suspicion.yaml \
        --models results/train_model/suspicion/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-tables out/tables
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_other_tasks import score_other_tasks

if __name__ == "__main__":
    run_step(score_other_tasks)
