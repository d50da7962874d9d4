r"""Check the images of one shard's series: accept, repair or exclude each, with the reason.

Example, after that of simulate_images.py:
    python scripts/download/check_images.py \
        --assignment results/plan_shards/shard00.parquet \
        --files out/files.csv \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --out-issues out/issues.csv \
        --out-slices out/checked_slices.parquet
"""

from quorum.core.command_line import run_step
from quorum.steps.download.check_images import check_images

if __name__ == "__main__":
    run_step(check_images)
