r"""List the series of a public collection with size, licence and location.

Example:
    python scripts/download/list_dataset.py \
        --datasets config/datasets.yaml \
        --dataset rider_lung_ct \
        --out-series out/series.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.download.list_dataset import list_dataset

if __name__ == "__main__":
    run_step(list_dataset)
