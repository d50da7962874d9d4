r"""Describe a folder of readers' masks, and match the models' masks to its cases.

Example:
    python scripts/compare/list_masks.py \
        --folder my_readers \
        --listing '{}' \
        --out-cases out/cases.json
"""

from quorum.core.command_line import run_step
from quorum.steps.compare.list_masks import list_masks

if __name__ == "__main__":
    run_step(list_masks)
