r"""Measure radiomic features of a shard's nodules, once per reader's mask.

Example:
    PYTHONPATH=workflow/extensions/radiomics \
    python workflow/extensions/radiomics/scripts/measure_radiomics.py \
        --shard results/make_samples/shard00.h5 \
        --out-features out/features.parquet
"""

from quorum.core.command_line import run_step
from quorum_radiomics.steps.measure_radiomics import measure_radiomics

if __name__ == "__main__":
    run_step(measure_radiomics)
