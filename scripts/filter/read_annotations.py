r"""Read every reader's contours and ratings, in pixel coordinates.

Example:
    python scripts/filter/read_annotations.py \
        --series results/list_series/series.csv \
        --out-annotations out/annotations.csv \
        --out-contours out/contours.parquet
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.read_annotations import read_annotations

if __name__ == "__main__":
    run_step(read_annotations)
