r"""Predict the ratings from radiomic features, as the usual baseline for networks.

Example:
    PYTHONPATH=workflow/extensions/radiomics \
    python workflow/extensions/radiomics/scripts/score_radiomics.py \
        --features results/measure_radiomics/*.parquet \
        --shards results/make_samples/*.h5 \
        --splits results/split_patients/splits.csv \
        --out-tables out/tables
"""

from quorum.core.command_line import run_step
from quorum_radiomics.steps.score_radiomics import score_radiomics

if __name__ == "__main__":
    run_step(score_radiomics)
