r"""Store an external model's masks of a held-out fold, or of the test set, as predictions.

Example:
    python scripts/evaluate/import_masks.py \
        --masks my_masks/fold0 \
        --listed results/list_samples/samples.parquet \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --name mine \
        --out-predictions out/fold0_seed0.h5
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.import_masks import import_masks

if __name__ == "__main__":
    run_step(import_masks)
