r"""Download the published files of a data set or a paper, or take them from a copy.

Example:
    python scripts/download/download_files.py \
        --files '{"downloads": [{"url": "https://example.org/a.zip", "names": ["*"],
                                 "sha256": "unknown"}]}' \
        --out-folder out/files
"""

from quorum.core.command_line import run_step
from quorum.steps.download.download_files import download_files

if __name__ == "__main__":
    run_step(download_files)
