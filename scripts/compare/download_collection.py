r"""Download and verify all series of a public collection into one folder.

Example:
    python scripts/compare/download_collection.py \
        --series results/studies/interobserver/list_dataset/nsclc_interobserver.csv \
        --partial out/partial \
        --source idc \
        --out-folder out/nsclc_interobserver
"""

from quorum.core.command_line import run_step
from quorum.steps.compare.download_collection import download_collection

if __name__ == "__main__":
    run_step(download_collection)
