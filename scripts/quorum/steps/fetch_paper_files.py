"""The step of the rule fetch_paper_files."""

import functools
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.data.download.published_files import write_files
from quorum.results.papers.paper import PaperFiles

_parse_files = functools.partial(PaperFiles.parse, origin="--files")


@step
def fetch_paper_files(
    *,
    files: Annotated[PaperFiles, json_flag(_parse_files)],
    copy: Path | None = None,
    out_folder: Path,
) -> None:
    """Download the files that a paper needs from their publisher, or take them from a copy.

    Either way they are unpacked, and their checksum is verified before anything is written.

    Args:
        files: The block `files` of a file in config/papers.
        copy: A folder that holds them, packed or not. With it, nothing is downloaded.
        out_folder: The folder to write.

    Raises:
        InputError: If a download fails, or a file is missing or has another checksum.
    """
    write_files(files.downloads, copy, out_folder, copy_setting="fetch_paper_files.copies")
    LOG.info("licence: %s", files.licence)
