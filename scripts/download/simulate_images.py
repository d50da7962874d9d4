r"""Simulate one shard of phantom DICOM series from the real readers' contours.

Example:
    python scripts/download/simulate_images.py \
        --assignment results/plan_shards/shard00.parquet \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --cube-mm 40 80 80 \
        --out-folder out/images \
        --out-files out/files.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.download.simulate_images import simulate_images

if __name__ == "__main__":
    run_step(simulate_images)
