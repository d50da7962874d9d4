r"""Group the annotations of one series that belong to the same nodule.

Example:
    python scripts/filter/group_annotations.py \
        --annotations results/read_annotations/annotations.csv \
        --contours results/read_annotations/contours.parquet \
        --slices results/list_series/slices.parquet \
        --series results/list_series/series.csv \
        --out-nodules out/nodules.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.group_annotations import group_annotations

if __name__ == "__main__":
    run_step(group_annotations)
