r"""Index your own image files: by default all DICOM images and masks below a folder.

Example:
    python scripts/download/find_images.py \
        --root my_scans \
        --out-files out/files.csv \
        --out-unused out/unused.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.download.find_images import find_images

if __name__ == "__main__":
    run_step(find_images)
