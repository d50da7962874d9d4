r"""Store the analysis plan and its digest before anything is predicted on the test set.

Example:
    python scripts/evaluate/freeze_plan.py \
        --analysis-plan config/analysis_plan.yaml \
        --access-log results/freeze_plan/test_set_accesses \
        --out-plan out/plan.json
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.freeze_plan import freeze_plan

if __name__ == "__main__":
    run_step(freeze_plan)
