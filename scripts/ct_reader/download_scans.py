r"""Download and verify one shard of public series.

Example:
    python scripts/ct_reader/download_scans.py \
        --scans results/cohort/list_scans/scans/SHARD.json \
        --partial out/partial \
        --source idc \
        --out-folder out/scans
"""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.download_scans import download_scans

if __name__ == "__main__":
    run_step(download_scans)
