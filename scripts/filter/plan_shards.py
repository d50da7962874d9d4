r"""Assign samples to shards, the units of parallel work, and estimate each one's disk space.

Example:
    python scripts/filter/plan_shards.py \
        --samples results/list_samples/samples.parquet \
        --num-shards 2 \
        --out-shards out/shard00.parquet out/shard01.parquet \
        --out-summary out/summary.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.plan_shards import plan_shards

if __name__ == "__main__":
    run_step(plan_shards)
