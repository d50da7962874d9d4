r"""Write Table 1 for each part of the split, and the model's Dice per subgroup.

Example:
    python scripts/report/describe_splits.py \
        --nodules results/select_nodules/nodules.csv \
        --splits results/split_patients/splits.csv \
        --issues results/check_images/*.csv \
        --scores results/score_segmentations/unet/fold0_seed0.csv \
        --out-table1 out/table1.csv \
        --out-performance out/performance.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.report.describe_splits import describe_splits

if __name__ == "__main__":
    run_step(describe_splits)
