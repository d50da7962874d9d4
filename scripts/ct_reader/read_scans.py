r"""Find, segment, measure and rate the nodules in one shard's scans.

Example:
    python scripts/ct_reader/read_scans.py \
        --scans results/cohort/list_scans/scans/SHARD.json \
        --folder my_scans \
        --out-folder out/readings
"""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.read_scans import read_scans

if __name__ == "__main__":
    run_step(read_scans)
