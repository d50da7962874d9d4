"""The one subfolder of a command's output that may be shared.

Tables and masks keep their cases' real names, so that users can join them with their own. Whatever
has none is also written here, and refers to nothing outside, so that the folder can be zipped.
"""

from pathlib import Path

from quorum.core.files import write_text

SHARED_FOLDER = "share"


def write_with_shared_copy(folder: Path, name: str, text: str) -> None:
    """Write a file that names no patient into an output folder, and into its shared folder."""
    for parent in (folder, folder / SHARED_FOLDER):
        write_text(parent / name, text)


def sharing_line(shared: Path) -> str:
    """Return the console's line that names a folder as the one to share."""
    return f"to share: {shared} (other outputs may identify patients)"


def page_lines(out_folder: Path) -> list[str]:
    """Return the last lines of a command that has written a `Page` into a folder."""
    return ["", sharing_line(out_folder / SHARED_FOLDER), f"Open {out_folder / 'index.html'}"]
