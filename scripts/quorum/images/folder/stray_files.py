"""Image files below a folder that belong to none of its cases."""

import os
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path, PurePosixPath

from quorum.core.errors import DropReason
from quorum.core.logs import LOG
from quorum.images.folder.cases import Case
from quorum.images.folder.names import image_files, unique_plain_names
from quorum.images.image_files import SUFFIXES

UNSUPPORTED_SUFFIXES = (".avif", ".h5", ".hdr", ".heic", ".jp2", ".mgz", ".npy", ".npz", ".webp")


def stray_cases(root: Path, cases: Sequence[Case], remedy: str) -> list[Case]:
    """Return a dropped case for each image file that no case names.

    Such a file may be an original with a patient's name in its path, and the report lists dropped
    cases. So only the log has paths.

    Args:
        root: The folder.
        cases: Its cases, with their final names. The new cases get other names.
        remedy: What to do with an image that the folder's layout doesn't reach.
    """
    named_files = [Path(path) for case in cases for path in case.all_files()]
    # Through links, a file can have several paths.
    counted = {os.path.realpath(path) for path in named_files}
    files = image_files(root, (*SUFFIXES, *UNSUPPORTED_SUFFIXES))
    paths = [str(one.relative_to(root)) for one in files if os.path.realpath(one) not in counted]
    _log_folders(paths)
    neutral_names = [f"stray_file_{number}" for number in range(1, len(paths) + 1)]
    names = unique_plain_names([*(case.name for case in cases), *neutral_names])[len(cases) :]
    return [
        Case(name, patient=name, dropped=_why_unused(path, remedy))
        for name, path in zip(names, paths, strict=True)
    ]


def _log_folders(paths: Sequence[str]) -> None:
    """Log a line for each folder that has any of these files."""
    paths_by_folder = defaultdict(list)
    for path in paths:
        paths_by_folder[PurePosixPath(path).parent].append(path)
    for in_folder in paths_by_folder.values():
        LOG.info("image files of no case: %d, such as %r", len(in_folder), in_folder[0])


def _why_unused(path: str, remedy: str) -> DropReason:
    where = "the log names its folder"
    if path.lower().endswith(UNSUPPORTED_SUFFIXES):
        return DropReason("unsupported format", f"{where}; convert it to PNG or NIfTI")
    return DropReason("outside the layout", f"{where}; {remedy}")
