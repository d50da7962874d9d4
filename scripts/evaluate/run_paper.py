r"""Measure a paper's results again by its protocol, which never sees the published figures.

Example:
    python scripts/evaluate/run_paper.py \
        --protocol '{"name": "nodule_counts", "scans": "all", "grouping": "pylidc"}' \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --annotations results/read_annotations/annotations.csv \
        --contours results/read_annotations/contours.parquet \
        --nodules results/group_annotations/nodules.csv \
        --out-measurements out/measurements.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.run_paper import run_paper

if __name__ == "__main__":
    run_step(run_paper)
