r"""Download the published files of a data set or a paper, or take them from a copy.

Example:
    python scripts/download/download_files.py \
        --files '{"downloads": [{"url": "https://example.org/a.zip", "names": ["*"],
                                 "sha256": "unknown"}]}' \
        --out-folder out/files
"""

import functools
import shutil
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

from quorum.config.downloads import PublishedFiles
from quorum.core.archives import unpack
from quorum.core.logs import LOG
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.data.download.published_files import get_files

_parse_files = functools.partial(PublishedFiles.parse, origin="--files")


@step
def download_files(
    *,
    files: Annotated[PublishedFiles, json_flag(_parse_files)],
    copy: Path | None = None,
    copy_setting: str = "--copy",
    out_folder: Path,
) -> None:
    """Download the published files of a data set or a paper, or take them from a copy.

    Either way they are unpacked, and their checksum is verified before anything is written.

    Args:
        files: Their addresses and checksums, as in the block `files` of a file in config/papers.
        copy: A folder that holds them, packed or not. With it, nothing is downloaded.
        copy_setting: The setting that names such a folder, for error messages.
        out_folder: The folder to write.

    Raises:
        InputError: If a download fails, or a file is missing or has another checksum.
    """
    with atomic_folder(out_folder) as folder:
        for download in files.downloads:
            for name, content in get_files(download, copy, copy_setting=copy_setting).items():
                (folder / name).write_bytes(content)
                if download.is_unpacked:
                    archive = unpack(folder / name)
                    shutil.copytree(archive.folder, folder, dirs_exist_ok=True)
    if files.licence:
        LOG.info("licence: %s", files.licence)


if __name__ == "__main__":
    run_step(download_files)
