r"""Take the cubes of the selected nodules' series from NODE21's archive, and verify each.

Example:
    python scripts/download/download_cubes.py \
        --nodules results/select_nodules/nodules.csv \
        --checksums config/node21/cubes.csv \
        --out-folder out/cubes
"""

from quorum.core.command_line import run_step
from quorum.steps.download.download_cubes import download_cubes

if __name__ == "__main__":
    run_step(download_cubes)
