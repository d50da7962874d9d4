"""The step of the rule download_dataset."""

import functools
from pathlib import Path
from typing import Annotated

from quorum.config.downloads import Download
from quorum.core.command_line import json_flag
from quorum.core.provenance import step
from quorum.data.download.published_files import write_files

_parse_download = functools.partial(Download.parse, origin="--download")


@step
def download_dataset(
    *,
    download: Annotated[Download, json_flag(_parse_download)],
    root: Path | None = None,
    out_folder: Path,
) -> None:
    """Get a data set that is published as one file, such as a set of MedMNIST, and verify it.

    Args:
        download: The data set's address, files and checksum.
        root: A folder that holds a copy. With it, nothing is downloaded.
        out_folder: The folder to write.

    Raises:
        InputError: If the download fails, or a file is missing or has another checksum.
    """
    write_files([download], root, out_folder, copy_setting="source.root")
