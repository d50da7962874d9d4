r"""Show a model's masks on a few of the folder's unlabelled images.

Example:
    python scripts/evaluate/preview_masks.py \
        --models results/studies/my_folder/train_model/unet/fold0_seed0/model.pt \
        --source '{"kind": "folder", "root": "my_folder"}' \
        --out-preview out/preview
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.preview_masks import preview_masks

if __name__ == "__main__":
    run_step(preview_masks)
