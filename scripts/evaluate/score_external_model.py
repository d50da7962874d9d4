r"""Score a model that was trained elsewhere on all of a study's nodules, beside their readers.

Example:
    python scripts/evaluate/score_external_model.py \
        --models scripts/quorum/screening/pretrained/segmentation.pt \
        --shards results/studies/nlst501/make_samples/*.h5 \
        --analysis-plan config/analysis_plan.yaml \
        --name pretrained \
        --test-set nlst501 \
        --out-tables out/tables
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.score_external_model import score_external_model

if __name__ == "__main__":
    run_step(score_external_model)
