"""Where Quorum's own files are: in a clone of the repository, or inside the installed package."""

import glob
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1]
"""The folder of the package `quorum`."""

# A wheel carries the repository's files in this folder; see setup.py.
_PACKAGED_PROJECT = PACKAGE / "_project"

PROJECT = _PACKAGED_PROJECT if _PACKAGED_PROJECT.is_dir() else PACKAGE.parents[1]
"""The folder that holds `Snakefile`, `workflow`, `config`, `envs` and `scripts`."""

CONFIG = PROJECT / "config"
WORKFLOW = PROJECT / "workflow"
SCHEMAS = WORKFLOW / "schemas"
THEME = WORKFLOW / "theme"

PAGE = PACKAGE / "screening" / "page"
WORKLIST_TEMPLATES = PACKAGE / "screening" / "worklist" / "templates"
PRETRAINED = PACKAGE / "screening" / "pretrained"
"""The pretrained models and their card."""


def find_own_files(pattern: str) -> list[Path]:
    """Return Quorum's own files that match a pattern, which is relative to the repository's root.

    An installed wheel has the files of `scripts/quorum` in `PACKAGE`, and all others in `PROJECT`.
    """
    is_in_package = pattern.startswith("scripts/quorum/")
    root = PACKAGE if is_in_package else PROJECT
    matches = glob.glob(pattern.removeprefix("scripts/quorum/"), root_dir=root)
    return [root / match for match in matches]
