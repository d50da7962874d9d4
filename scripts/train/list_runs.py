r"""List all runs with their settings and costs.

Example:
    python scripts/train/list_runs.py \
        --records results/train_model/*/*/record.json \
        --out-runs out/runs.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.train.list_runs import list_runs

if __name__ == "__main__":
    run_step(list_runs)
