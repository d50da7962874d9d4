r"""Take the cubes of the selected nodules' series from NODE21's archive, and verify each.

Example:
    python scripts/download/download_cubes.py \
        --nodules results/select_nodules/nodules.csv \
        --checksums config/node21/cubes.csv \
        --out-folder out/cubes
"""

from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.data.download.node21 import read_checksums, series_of
from quorum.data.download.published_files import get_cubes


@step
def download_cubes(
    *, nodules: Path, checksums: Path, endpoint: str | None = None, out_folder: Path
) -> None:
    """Take the cubes of the selected nodules' series from NODE21's archive, and verify each.

    The archive is downloaded once, into the cache that all studies share.

    Source: Sogancioglu et al. 2024, arXiv 2401.02192.

    Args:
        nodules: Table `nodules` with the cohort.
        checksums: CSV file with the `file` and `sha256` of all cubes.
        endpoint: URL of a mirror's folder with the archive.
        out_folder: The folder to write.

    Raises:
        InputError: If the archive can't be downloaded, or a cube is missing or has another
            checksum.
    """
    series_uids = set(read_table(nodules, "nodules")["series_uid"])
    sha256_by_name = {
        name: sha256
        for name, sha256 in read_checksums(checksums).items()
        if series_of(name) in series_uids
    }
    with atomic_folder(out_folder) as folder:
        for name, content in get_cubes(sha256_by_name, endpoint).items():
            (folder / name).write_bytes(content)


if __name__ == "__main__":
    run_step(download_cubes)
