r"""Write the page of all patients by urgency, with their key images.

Example:
    python scripts/ct_reader/write_worklist.py \
        --series results/cohort/list_scans/series.parquet \
        --assignment results/cohort/list_scans/assignment.json \
        --scans results/cohort/collect_scans/scans.csv \
        --findings results/cohort/collect_scans/details.csv \
        --timelines results/cohort/collect_scans/timelines.csv \
        --results results/cohort \
        --out-page out/page \
        --out-patients out/patients.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.write_worklist import write_worklist

if __name__ == "__main__":
    run_step(write_worklist)
