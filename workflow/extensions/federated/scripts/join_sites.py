r"""Train as one site of a federated training that serve_sites leads. No image leaves the site.

Example:
    .venv-federated/bin/python workflow/extensions/federated/scripts/join_sites.py \
        --experiment results/plan_experiment/sites_federated.yaml \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --fold 0 \
        --num-folds 5 \
        --seed 0 \
        --server 127.0.0.1:8765 \
        --sites north.pem=66 \
        --certificate north.pem \
        --server-certificate server.pem \
        --out-model out/model.pt \
        --out-history out/history.csv \
        --out-record out/record.json
"""

from quorum.core.command_line import run_step
from quorum_federated.steps.join_sites import join_sites

if __name__ == "__main__":
    run_step(join_sites)
