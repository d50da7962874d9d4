"""Copy what a user has edited or added among a job's outputs, before Snakemake deletes them.

    edited/write_cards/methods.2027-01-05.3fa9c1.md     the day of the edit, and a digest

The Snakefile imports this module.
"""

import contextlib
import filecmp
import os
import shutil
import sys
import time
from collections.abc import Mapping
from pathlib import Path

from quorum.core.files import atomic_file, copy_permissions, private_files, sha256_file
from quorum.core.output_folders import find_users_files
from quorum.core.paths import is_claimed, portable_path
from quorum.core.terminal import say

EDITED = "edited"
"""The folder's name in a study's results."""
KEPT_EDITS = "kept a copy of"
"""How the line starts that says so."""

_TEXT_SUFFIXES = (".bib", ".csv", ".html", ".json", ".md", ".svg", ".tex", ".tsv", ".txt", ".yaml")
# Archives and some file systems round times down, by up to this much.
_TIME_RESOLUTION_S = 2


def keep_edits(results: Path, outputs: Mapping[Path, float | None]) -> dict[Path, Path]:
    """Copy the edited files among some outputs into a study's folder `EDITED`.

    Args:
        results: The study's folder. Outputs of other studies and workflows are left alone.
        outputs: Files and folders, each with the time that it had when its job ended [s since the
            epoch]. Without one, a text file counts as edited. A folder has its manifest instead.

    Returns:
        The new copies, by their originals.

    Raises:
        InputError: If the disk is full.
    """
    results = results.absolute()
    edited = [
        file
        for output, written_s in outputs.items()
        if _belongs_to(results, output.absolute())
        for file in _find_edited(output.absolute(), written_s)
    ]
    copies = {file: _path_of_copy(file, results) for file in edited}
    new = {file: copy for file, copy in copies.items() if not copy.exists()}
    for file, copy in new.items():
        _copy(file, copy)
    return new


def report_edits(copies: Mapping[Path, Path], *, were_remade: bool) -> None:
    """Say which copies of `keep_edits` stay: not those that a job has written again the same.

    So lost records or dates, which make every table look edited, leave few copies behind.
    """
    kept = []
    for file, copy in copies.items():
        if were_remade and file.is_file() and filecmp.cmp(file, copy, shallow=False):
            copy.unlink()
            with contextlib.suppress(OSError):
                os.removedirs(copy.parent)
        else:
            kept.append(file)
    if kept:
        others = f" and {len(kept) - 1} more files" if len(kept) > 1 else ""
        say(
            f"{KEPT_EDITS} {portable_path(kept[0])}{others}, which you may have edited or added, "
            f"in {portable_path(copies[kept[0]].parent)}",
            file=sys.stderr,
        )


def _belongs_to(results: Path, output: Path) -> bool:
    """Return whether an output is in a study's folder, and not in another study's inside it."""
    inner_folders = (folder for folder in output.parents if results in folder.parents)
    return results in output.parents and not any(map(is_claimed, inner_folders))


def _find_edited(output: Path, written_s: float | None) -> list[Path]:
    if output.is_dir():
        return find_users_files(output)
    if output.suffix not in _TEXT_SUFFIXES or not output.is_file():
        return []
    # An older file may be a draft that the user has moved back.
    is_untouched = written_s and 0 <= written_s - output.stat().st_mtime < _TIME_RESOLUTION_S
    return [] if is_untouched else [output]


def _path_of_copy(file: Path, results: Path) -> Path:
    day = time.strftime("%Y-%m-%d", time.localtime(file.stat().st_mtime))
    stem, dot, suffixes = file.name.partition(".")
    name = f"{stem}.{day}.{sha256_file(file)[:6]}{dot}{suffixes}"
    return results / EDITED / file.parent.relative_to(results) / name


def _copy(file: Path, copy: Path) -> None:
    # Some tables name patients, and only their owner may read them.
    with private_files(), atomic_file(copy) as temporary:
        shutil.copyfile(file, temporary)
        copy_permissions(file, temporary)
