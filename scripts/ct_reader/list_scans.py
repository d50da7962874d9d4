r"""List a cohort's series, choose those to read, and put the new ones into new shards.

Example:
    python scripts/ct_reader/list_scans.py \
        --kept out \
        --folder my_scans \
        --out-series out/series.parquet \
        --out-unused out/unused.csv \
        --out-assignment out/assignment.json
"""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.list_scans import list_scans

if __name__ == "__main__":
    run_step(list_scans)
