r"""Join the shards of a comparison into the folder that `quorum compare` would write.

Example:
    python scripts/compare/write_comparison.py \
        --cases results/studies/interobserver/list_masks/cases.json \
        --shards results/studies/interobserver/compare_mask_folder/*/ \
        --out-folder out/comparison
"""

from quorum.core.command_line import run_step
from quorum.steps.compare.write_comparison import write_comparison

if __name__ == "__main__":
    run_step(write_comparison)
