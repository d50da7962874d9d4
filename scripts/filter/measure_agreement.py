r"""Measure how well the readers of each nodule agree, on the native grid.

Example:
    python scripts/filter/measure_agreement.py \
        --nodules results/select_nodules/nodules.csv \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --contours results/read_annotations/contours.parquet \
        --out-agreement out/agreement.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.measure_agreement import measure_agreement

if __name__ == "__main__":
    run_step(measure_agreement)
