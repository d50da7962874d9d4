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
SCRIPTS = PROJECT / "scripts"
WORKFLOW = PROJECT / "workflow"
SCHEMAS = WORKFLOW / "schemas"
THEME = WORKFLOW / "theme"

PAGE = PACKAGE / "screening" / "page"
PRETRAINED = PACKAGE / "screening" / "pretrained"
"""The pretrained models and their card."""

STUDIES = Path("results", "studies")
"""In the working directory: by default, each study has its results in a folder of this one."""


def find_config_file(path: str) -> Path:
    """Return a relative path as it is if that file exists, or else the path in Quorum's folder."""
    return Path(path) if Path(path).is_file() else PROJECT / path


def find_own_files(pattern: str) -> list[Path]:
    """Return Quorum's own files that match a pattern, which is relative to the repository's root.

    An installed wheel has the files of `scripts/quorum` in `PACKAGE`, and all others in `PROJECT`.
    """
    is_in_package = pattern.startswith("scripts/quorum/")
    root = PACKAGE if is_in_package else PROJECT
    matches = glob.glob(pattern.removeprefix("scripts/quorum/"), root_dir=root)
    return [root / match for match in matches]


def portable_path(path: Path, directory: Path = Path()) -> str:
    """Return a path relative to a working directory if it is below that, and otherwise absolute.

    Either way, it stays valid when the directory is moved.
    """
    path = path.absolute()
    directory = directory.resolve()
    is_below = directory in path.parents and ".." not in path.parts
    return path.relative_to(directory).as_posix() if is_below else str(path)
