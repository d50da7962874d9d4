"""Paths and patterns for the inputs of rules."""

import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import TypeAlias

from snakemake.io import expand, local

from quorum.config.types import expand_path
from quorum.core import advice
from quorum.core.errors import InputError, one_line_errors
from quorum.core.paths import find_config_file
from quorum.jobs.call import study_paths
from quorum.jobs.params import project_file

Paths: TypeAlias = str | list[str]
"""What an input function returns. An empty list stands for no input."""


def optional_path(path: str | None, key: str, published_at: str | None = None) -> str | None:
    """Return the expanded path of the setting `key`, or None if it is empty."""
    with one_line_errors():
        return str(expand_path(path, key, published_at)) if path else None


def existing_files(paths: Iterable[str | Path | None]) -> list[str]:
    """Return the paths of files that no rule of this study makes; empty ones are left out.

    If some are missing, this exits, and names the commands of the bundled studies that make them.
    """
    files = [str(path) for path in paths if path]
    missing = [file for file in files if not os.path.exists(file)]
    if not missing:
        return files
    studies = dict.fromkeys(filter(None, map(study_of, missing)))
    commands = " && ".join(advice.study_command(project_file(study)) for study in studies)
    fix = f"first run `{commands}`" if commands else "correct that path in your config file"
    with one_line_errors():
        raise InputError(
            f"{missing[0]} doesn't exist",
            "a file that your config names as an input, such as a trained model",
            fix,
        )


def study_of(path: str | Path) -> Path | None:
    """Return the file of the bundled study in whose results a path lies, if there is one."""
    match = re.match(r"results/studies/(\w+)/", Path(path).as_posix())
    return study_paths().get(match[1]) if match else None


def config_file(path: str) -> object:
    """Return a file in config as an input that no storage provider replaces."""
    return local(project_file(find_config_file(path).absolute()))


def expand_paths(pattern: str, **values: Iterable[object]) -> list[str]:
    """Return a path for each combination of the wildcards' values. Other wildcards stay open."""
    return list(expand(pattern, allow_missing=True, **values))


def one_of(names: Iterable[str]) -> str:
    """Return a wildcard constraint for exactly these names. Without names, it never matches."""
    return "|".join(re.escape(name) for name in names) or "(?!)"
