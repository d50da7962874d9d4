r"""Split patients into a locked test set and balanced folds.

Example:
    python scripts/train/split_patients.py \
        --samples results/list_samples/samples.parquet \
        --out-splits out/splits.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.train.split_patients import split_patients

if __name__ == "__main__":
    run_step(split_patients)
