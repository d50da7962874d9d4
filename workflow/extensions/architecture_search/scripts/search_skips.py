r"""Search BiX-Net's skip connections on the training folds, and write them as an experiment.

Example:
    PYTHONPATH=workflow/extensions/architecture_search \
    python workflow/extensions/architecture_search/scripts/search_skips.py \
        --experiment results/plan_experiment/bixnas.yaml \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --fold 0 \
        --num-folds 5 \
        --seed 0 \
        --out-architecture out/architecture.yaml \
        --out-tried out/tried.csv
"""

from quorum.core.command_line import run_step
from quorum_architecture_search.steps.search_skips import search_skips

if __name__ == "__main__":
    run_step(search_skips)
