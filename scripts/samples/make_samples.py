r"""Make one shard's samples: cubes around nodules, or whole images, with the readers' masks.

Example, after those of simulate_images.py and check_images.py:
    python scripts/samples/make_samples.py \
        --assignment results/plan_shards/shard00.parquet \
        --description results/list_samples/description.json \
        --slices out/checked_slices.parquet \
        --issues out/issues.csv \
        --out-shard out/shard.h5 \
        --out-samples out/samples.csv \
        --out-structure-agreement out/structure_agreement.csv \
        --out-dropped out/dropped.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.samples.make_samples import make_samples

if __name__ == "__main__":
    run_step(make_samples)
