"""Extensions: folders that add plugins, rules, studies and tables without changing the core.

Each folder in `workflow/extensions` is one, and so is each folder that the environment variable
`QUORUM_EXTENSIONS` lists (separated as in `PATH`). All parts of an extension are optional:

    my_topic/
        README.md
        quorum_my_topic/     a Python package, with plugins in networks/, tasks/, datasets/, ...
        entry_points.toml    its commands; see `quorum.core.entry_points`
        rules.smk            included by the Snakefile
        scripts/             one script per rule, or per command of its own
        config/              studies/, experiments/ and papers/
        schemas/tables/      the schemas of its tables
        tests/
"""

import functools
import os
import sys
from dataclasses import dataclass
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.paths import SCRIPTS, WORKFLOW

EXTENSIONS_VARIABLE = "QUORUM_EXTENSIONS"


@dataclass(frozen=True)
class Extension:
    """An extension's folder."""

    folder: Path

    @property
    def package(self) -> str:
        """The name of its Python package."""
        return f"quorum_{self.folder.name}"

    @property
    def package_folder(self) -> Path:
        """The folder of its Python package."""
        return self.folder / self.package

    def make_importable(self) -> None:
        """Put the extension on `sys.path`, so that it needn't be installed."""
        if str(self.folder) not in sys.path:
            sys.path.insert(0, str(self.folder))


def find_extensions() -> list[Extension]:
    """Return the bundled extensions, then the user's.

    Raises:
        InputError: If `QUORUM_EXTENSIONS` names a folder that doesn't exist.
    """
    return [Extension(folder) for folder in [*_bundled_folders(), *user_folders()]]


def extension_files(pattern: str) -> list[Path]:
    """Return the files of all extensions that match a glob pattern, such as `scripts/*.py`."""
    return [
        path for extension in find_extensions() for path in sorted(extension.folder.glob(pattern))
    ]


def extension_rule_names() -> list[str]:
    """Return the names of all extensions' rules, which are those of their scripts."""
    return [script.stem for script in extension_files("scripts/*.py")]


def find_script(rule: str) -> Path:
    """Return a rule's script, such as scripts/train/train_model.py, or one of an extension.

    Raises:
        InputError: If there is none of this name, or several.
    """
    scripts = [*SCRIPTS.glob(f"*/{rule}.py"), *extension_files(f"scripts/{rule}.py")]
    if len(scripts) != 1:
        raise InputError(
            f"Quorum looked for the script of the Snakemake rule {rule}, and found that "
            f"{len(scripts)} scripts are named {rule}.py",
            "exactly one script of this name, in a subfolder of scripts/ or in an extension's "
            "scripts/",
            "name the script file after its rule; if another script has that name already, rename "
            "both your rule and your script",
        )
    return scripts[0]


def user_folders() -> list[Path]:
    """Return the folders of the user's own extensions."""
    entries = os.environ.get(EXTENSIONS_VARIABLE, "").split(os.pathsep)
    folders = [Path(entry).expanduser().resolve() for entry in entries if entry]
    for folder in folders:
        if not folder.is_dir():
            raise InputError(
                f"the environment variable {EXTENSIONS_VARIABLE} names {folder}, which isn't a "
                "folder",
                "a list of the folders that contain your own extensions of Quorum",
                f"correct that path in {EXTENSIONS_VARIABLE}, or run `unset {EXTENSIONS_VARIABLE}`",
            )
    return folders


@functools.cache
def _bundled_folders() -> list[Path]:
    return sorted(readme.parent for readme in WORKFLOW.glob("extensions/*/README.md"))
