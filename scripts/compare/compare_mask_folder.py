r"""Compare the masks in one shard of cases, and write their consensus.

Example:
    python scripts/compare/compare_mask_folder.py \
        --cases results/studies/interobserver/list_masks/cases.json \
        --shard 0 \
        --num-shards 4 \
        --out-folder out/shard00
"""

from quorum.core.command_line import run_step
from quorum.steps.compare.compare_mask_folder import compare_mask_folder

if __name__ == "__main__":
    run_step(compare_mask_folder)
