r"""Select the cohort of nodules, and count what each criterion drops.

Example:
    python scripts/filter/select_nodules.py \
        --nodules results/group_annotations/nodules.csv \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --out-nodules out/nodules.csv \
        --out-attrition out/attrition.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.select_nodules import select_nodules

if __name__ == "__main__":
    run_step(select_nodules)
