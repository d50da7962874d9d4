"""A user's own Python modules: finding them without running them, and importing the allowed ones.

Plans, records and models name classes too, and they may come from anyone. So a class is only
imported once the user's configuration or command has allowed it.
"""

import functools
import importlib.util
import itertools
import os
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import NamedTuple

from quorum.core.code_digest import file_digest, imported_names
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.paths import PACKAGE, WORKFLOW

CLASSES_VARIABLE = "QUORUM_CLASSES"
"""Lists the allowed classes, separated by commas. Jobs and their processes inherit it."""
CHANGED_CODE_VARIABLE = "QUORUM_ALLOW_CHANGED_CODE"
"""If it is 1, a model may run in a network whose code has changed since its training."""

_LIBRARY_FOLDERS = {"site-packages", "dist-packages"}


class UserCode(NamedTuple):
    """Modules that are neither Quorum's nor an installed library's."""

    sources: dict[str, str]
    """Their text, by their dotted names."""
    digests: dict[str, str]
    """Their digests, which ignore comments and layout."""

    @property
    def digest(self) -> str:
        """One digest of them all; empty if there is no module."""
        text = " ".join(f"{name}:{digest}" for name, digest in self.digests.items())
        return sha256_text(text)[:16] if text else ""


def allow_classes(class_paths: Iterable[str], *, allow_changed_code: bool = False) -> None:
    """Let this process and its children import classes that the user has named."""
    if allow_changed_code:
        os.environ[CHANGED_CODE_VARIABLE] = "1"
    if added := set(class_paths):
        os.environ[CLASSES_VARIABLE] = ",".join(sorted(_allowed_classes() | added))


def import_class(class_path: str) -> object:
    """Return what a dotted name stands for. Its module is installed, or in the working directory.

    Raises:
        InputError: If it isn't allowed, or can't be found.
    """
    if class_path not in _allowed_classes():
        raise InputError(
            f"this model or its settings use the custom Python class {class_path}, which Quorum "
            "won't import without your permission, because importing runs its code",
            "your permission to import that class",
            f"allow it if you trust its code: add --class-path {class_path} to `quorum predict`, "
            "`quorum evaluate` or `quorum export onnx`; for other commands, set the environment "
            f"variable {CLASSES_VARIABLE}={class_path}",
        )
    module, _, name = class_path.rpartition(".")
    finder = _LocalFinder(_find_modules([module], Path.cwd()))
    if finder not in sys.meta_path:
        sys.meta_path.insert(0, finder)
    try:
        return getattr(importlib.import_module(module), name)
    except (ImportError, AttributeError) as error:
        raise InputError(
            f"the class {class_path} can't be imported ({error})",
            "a name such as my_net.MyNet, where my_net is an installed package or a Python file in "
            f"{Path.cwd()}",
            "correct the setting class_path, or install the missing package with pip",
        ) from error


@functools.cache
def read_user_code(modules: tuple[str, ...], folder: Path) -> UserCode:
    """Return the user's code among some modules and all that these import. None of it is run.

    A process reads it only once, so an edit during a training isn't credited to that training.

    Args:
        modules: Dotted names.
        folder: The working directory.

    Raises:
        InputError: If a file isn't valid Python.
    """
    specs = sorted(_find_modules(modules, folder).items())
    files = {name: path for name, spec in specs if (path := _source_file(spec))}
    digests = {name: file_digest(path) for name, path in files.items()}
    sources = {
        name: importlib.util.decode_source(path.read_bytes()) for name, path in files.items()
    }
    return UserCode(sources, digests)


def find_changed(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Return the names whose digests differ, among those that were watched both times."""
    return sorted(name for name in before.keys() & now.keys() if before[name] != now[name])


@dataclass
class _LocalFinder:
    """Lets Python import only these modules from the working directory.

    With that directory on `sys.path`, a library's optional imports would find any file in it.
    """

    specs: dict[str, ModuleSpec]

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        # A package finds its own modules.
        return None if "." in name else self.specs.get(name)


def _allowed_classes() -> set[str]:
    return set(os.environ.get(CLASSES_VARIABLE, "").replace(",", " ").split())


def _find_modules(modules: Iterable[str], folder: Path) -> dict[str, ModuleSpec]:
    """Return the user's modules among these, their packages, and all that they import.

    What an installed module imports is never looked for in the folder.
    """
    specs: dict[str, ModuleSpec] = {}
    pending = [(module, [str(folder)]) for module in modules]
    while pending:
        module, search_path = pending.pop()
        package = None
        # Of a.b.c, Python imports a, a.b, and a.b.c if that is a module.
        for name in itertools.accumulate(module.split("."), "{}.{}".format):
            spec = _find_in(package, name) if package else _find_top_level(module, search_path)
            if spec is None:
                break
            if package is None and not _is_directly_in(spec, folder):
                search_path = []
            if name not in specs and (path := _source_file(spec)):
                pending += [(imported, search_path) for imported in imported_names(name, path)]
            package = specs[name] = spec
    return specs


def _find_in(package: ModuleSpec, name: str) -> ModuleSpec | None:
    folders = list(package.submodule_search_locations or ())
    return PathFinder.find_spec(name.rpartition(".")[2], folders)


def _find_top_level(module: str, search_path: list[str]) -> ModuleSpec | None:
    """Return a dotted name's first module if it is the user's. An installed one comes first."""
    name, *inner_names = module.split(".")
    if name in sys.stdlib_module_names or name == "__main__":
        return None
    spec = importlib.util.find_spec(name)
    if spec and spec.origin:
        path = Path(spec.origin).resolve()
        is_ours = path.is_relative_to(PACKAGE) or path.is_relative_to(WORKFLOW)
        return None if is_ours or _is_in_library(spec.origin) else spec
    # Any folder on `sys.path` passes for a namespace package, such as an extension's `config`.
    if spec and any(map(_is_in_library, spec.submodule_search_locations or ())):
        return None
    if spec and inner_names and _find_in(spec, inner_names[0]):
        return spec
    return PathFinder.find_spec(name, search_path) or spec


def _is_directly_in(spec: ModuleSpec, folder: Path) -> bool:
    locations = spec.submodule_search_locations or [str(spec.origin)]
    return all(Path(location).parent == folder for location in locations)


def _is_in_library(path: str) -> bool:
    return not _LIBRARY_FOLDERS.isdisjoint(Path(path).parts)


def _source_file(spec: ModuleSpec) -> Path | None:
    return Path(spec.origin) if spec.origin and spec.origin.endswith(".py") else None
