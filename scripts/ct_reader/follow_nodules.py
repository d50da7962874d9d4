r"""Match the nodules of one shard's patients over all their scans, and measure their growth.

Example:
    python scripts/ct_reader/follow_nodules.py \
        --patients results/cohort/list_scans/patients/SHARD.json \
        --readings results/cohort/read_scans/*/ \
        --out-timelines out/timelines.parquet \
        --out-scans out/scans.parquet
"""

from quorum.core.command_line import run_step
from quorum.steps.ct_reader.follow_nodules import follow_nodules

if __name__ == "__main__":
    run_step(follow_nodules)
