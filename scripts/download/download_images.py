r"""Download and verify one shard of series.

Example:
    python scripts/download/download_images.py \
        --assignment results/plan_shards/shard00.parquet \
        --series results/list_series/series.csv \
        --partial out/partial \
        --source idc \
        --out-folder out/images \
        --out-files out/files.csv \
        --out-manifest out/manifest.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.download.download_images import download_images

if __name__ == "__main__":
    run_step(download_images)
