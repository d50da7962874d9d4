r"""Check the samples of all shards, and join the shards' tables.

Example:
    python scripts/samples/check_samples.py \
        --listed results/list_samples/samples.parquet \
        --left-out results/list_samples/dropped.csv \
        --description results/list_samples/description.json \
        --shards results/make_samples/*.h5 \
        --samples results/make_samples/*.samples.csv \
        --structure-agreement results/make_samples/*.structure_agreement.csv \
        --dropped results/make_samples/*.dropped.csv \
        --out-checks out/checks.csv \
        --out-volumes out/volumes.csv \
        --out-samples out/samples.csv \
        --out-structure-agreement out/structure_agreement.csv \
        --out-dropped out/dropped.csv \
        --out-grid out/grid.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.samples.check_samples import check_samples

if __name__ == "__main__":
    run_step(check_samples)
