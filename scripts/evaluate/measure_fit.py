r"""Measure how well a segmenter of whole images fits a few of its own training cases.

Example:
    python scripts/evaluate/measure_fit.py \
        --model results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-fit out/fit.csv \
        --out-predictions out/predictions.h5
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.measure_fit import measure_fit

if __name__ == "__main__":
    run_step(measure_fit)
