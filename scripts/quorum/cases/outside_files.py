"""The files that seem to be in a user's folder, but that a link or a path puts elsewhere."""

import os
from collections.abc import Iterable, Mapping
from pathlib import Path

from quorum.cases.outlines import file_of
from quorum.core.logs import LOG

_NUM_NAMED_OUTSIDE = 4


def outside_files(root: Path, paths: Iterable[str]) -> dict[str, str]:
    """Return the real paths of those files that a link, `..` or an absolute path puts elsewhere.

    Args:
        root: The folder that they seem to belong to.
        paths: Relative to it, or absolute. They are the keys of the result.
    """
    inside = os.path.join(os.path.realpath(root), "")
    files = (path for path in dict.fromkeys(map(file_of, paths)) if os.path.isfile(root / path))
    real_paths = {path: os.path.realpath(root / path) for path in files}
    return {path: real for path, real in real_paths.items() if not real.startswith(inside)}


def outside_warning(real_paths: Mapping[str, str], *, is_private: bool = False) -> str:
    """Return a sentence on some `outside_files`. It names none if they are private."""
    count = "1 file is" if len(real_paths) == 1 else f"{len(real_paths)} files are"
    named = [f"{path} ({real})" for path, real in real_paths.items()][:_NUM_NAMED_OUTSIDE]
    return f"{count} outside the folder" + ("" if is_private else f", such as {', '.join(named)}")


def warn_of_outside_files(root: Path, paths: Iterable[str]) -> None:
    """Log a warning if some of a folder's paths are `outside_files`."""
    if real_paths := outside_files(root, paths):
        LOG.warning("warning: %s", outside_warning(real_paths))
