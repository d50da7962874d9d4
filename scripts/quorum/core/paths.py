"""Where Quorum's own files are: in a clone of the repository, or inside the installed package."""

import glob
import os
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

STUDIES = Path("results", "studies")
"""In the working directory: by default, each study has its results in a folder of this one."""
RESULTS_MARKER = "source.json"
"""The file by which a run claims a results folder."""


def find_config_file(path: str) -> Path:
    """Return a relative path as it is if that file exists, or else the path in Quorum's folder."""
    return Path(path) if Path(path).is_file() else PROJECT / path


def find_own_files(pattern: str) -> list[Path]:
    """Return Quorum's own files that match a pattern, which is relative to `PROJECT`."""
    return [PROJECT / match for match in glob.glob(pattern, root_dir=PROJECT)]


def portable_path(path: Path, directory: Path = Path()) -> str:
    """Return a path relative to a working directory if it is below that, and otherwise absolute.

    Either way, it stays valid when the directory is moved.
    """
    path = path.absolute()
    directory = directory.resolve()
    is_below = directory in path.parents and ".." not in path.parts
    return path.relative_to(directory).as_posix() if is_below else str(path)


def results_folders() -> list[Path]:
    """Return the folders in which the working directory's studies usually have their results."""
    return [STUDIES.parent, *STUDIES.parent.glob("*/"), *STUDIES.glob("*/")]


def is_claimed(folder: Path) -> bool:
    """Return whether a run has used a folder. A new clone's `results` only holds `published`."""
    return os.path.isfile(folder / RESULTS_MARKER)


def known_results(folder: Path) -> list[Path]:
    """Return the results folders in a working directory's `results`, and others that it used."""
    # See `quorum.jobs.results_folder.records_mark`.
    marks = [path for path in folder.glob(".snakemake/results_*") if os.access(path, os.R_OK)]
    noted = [path.read_text(encoding="utf-8").rpartition("\n")[2] for path in marks]
    usual = [folder / "results", *folder.glob("results/*"), *(folder / STUDIES).glob("*")]
    paths = [*(folder / name for name in noted), *usual]
    distinct = {path.resolve(): path for path in paths if is_claimed(path)}
    return sorted(distinct.values())
