r"""Collect all shards' results in tables of scans, findings and timelines.

Example:
    python scripts/ct_reader/collect_scans.py \
        --series results/cohort/list_scans/series.parquet \
        --assignment results/cohort/list_scans/assignment.json \
        --readings results/cohort/read_scans \
        --followed results/cohort/follow_nodules \
        --out-scans out/scans.csv \
        --out-findings out/findings.csv \
        --out-details out/details.csv \
        --out-timelines out/timelines.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.collect_scans import collect_scans

if __name__ == "__main__":
    run_step(collect_scans)
