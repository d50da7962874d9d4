"""Digest of the code that a step can run. When it changes, Snakemake reruns the step's rule.

It covers a script's functions, classes and constants, and all that these use of Quorum and its
extensions. It is the same after a new version number, a reworded message, a move to another file,
or a change to a function that the step doesn't use. Where it can't tell what is used, as with an
import by a computed name, it covers the whole package.

Every job computes one, and every start of Snakemake computes those of all rules. What a file
yields is therefore cached by its content, beside Python's own compiled files.
"""

import ast
import atexit
import contextlib
import functools
import hashlib
import importlib.util
import itertools
import json
import os
import sys
from pathlib import Path
from typing import NamedTuple, TypeAlias

from quorum.core import code_summary
from quorum.core.code_summary import ANYTHING, DATA_FILES, ON_IMPORT, FileSummary
from quorum.core.entry_points import ENTRY_POINTS_FILE
from quorum.core.errors import InputError
from quorum.core.extensions import EXTENSIONS_VARIABLE, find_extensions
from quorum.core.files import atomic_file, sha256_file, sha256_text
from quorum.core.paths import PACKAGE

_CACHE_FILE = PACKAGE / "__pycache__" / f"code_summaries.{sys.implementation.cache_tag}.json"
_MAX_CACHED_FILES = 2000
# These only record how an output was made, or report an error.
_BOOKKEEPING = (__name__, "quorum.core.provenance", "quorum.core.errors")
# These import plugins by name, and each rule passes those that it uses to `code_digest`.
_PLUGIN_LOADERS = (
    "quorum.core.registry",
    "quorum.core.user_code",
    "quorum.config.network",
    "quorum.learning.training.task",
)
_DATA_SUFFIXES = (".csv", ".json", ".txt", ".yaml", ".yml")

_unsaved_keys: set[str] = set()

Module: TypeAlias = str | Path
"""A package's module by its dotted name, or a script by its file: its name would be `__main__`."""


class _Definition(NamedTuple):
    module: Module
    name: str


@functools.cache
def code_digest(*modules: Module) -> str:
    """Return 16 hexadecimal digits that change when the code of these modules changes.

    Args:
        modules: Scripts, and dotted names such as `quorum.images.geometry`. No import statement
            names a plugin, so a rule adds the modules of those that it uses.

    Raises:
        InputError: If a module is unknown, or a file isn't valid Python.
    """
    pending = {definition for module in modules for definition in _definitions(module)}
    for module in import_closure(*modules).keys() - set(_BOOKKEEPING):
        pending |= _resolve_in(module, ON_IMPORT)
    descriptions: dict[_Definition, str] = {}
    while pending:
        definition = pending.pop()
        descriptions[definition], used = _describe(definition)
        pending |= used.difference(descriptions)
    return sha256_text("\n".join(sorted(descriptions.values())))[:16]


@functools.cache
def package_digest() -> str:
    """Return 16 hexadecimal digits that change with any edit of Quorum. It parses no file."""
    # Commands also run the code of extensions that have entry points.
    offering = (
        extension.package_folder
        for extension in find_extensions()
        if (extension.folder / ENTRY_POINTS_FILE).is_file()
    )
    files = [path for folder in (PACKAGE, *offering) for path in sorted(folder.rglob("*.py"))]
    sources = b"".join(map(Path.read_bytes, files))
    return hashlib.sha256(sources).hexdigest()[:16]


def file_digest(path: Path, source: bytes | None = None) -> str:
    """Return 8 hexadecimal digits that change with a file's own statements and imports.

    If its `source` is given, the path only names it in errors.

    Raises:
        InputError: If it isn't valid Python.
    """
    return sha256_text(json.dumps(_summarize_file(path, source), sort_keys=True))[:8]


def import_closure(*modules: Module) -> dict[Module, Path]:
    """Return the files of these modules, of their packages, and of all that they import."""
    files: dict[Module, Path] = {}
    pending = list(modules)
    while pending:
        module = pending.pop()
        path = _source_file(module)
        if path is None or module in files:
            continue
        files[module] = path
        pending += _imported_modules(module)
    return files


def imported_names(module: str, path: Path) -> list[str]:
    """Return the full dotted names that any module's file imports, also inside its functions."""
    package = module if path.stem == "__init__" else module.rpartition(".")[0]
    names = []
    for name in itertools.chain(*_summarize_file(path).imports.values()):
        # A file may try a relative import, in case that it is part of a package.
        with contextlib.suppress(ImportError):
            names.append(importlib.util.resolve_name(name, package))
    return names


def save_code_summaries() -> None:
    """Write the cache if it has grown, so that other processes don't parse the same files."""
    if not _unsaved_keys:
        return
    _unsaved_keys.clear()
    # Like Python itself, do without a cache where the package is read-only.
    with (
        contextlib.suppress(OSError, InputError),
        atomic_file(_CACHE_FILE, is_shared=True) as temporary,
    ):
        temporary.write_text(json.dumps(_load_cache()), encoding="utf-8")


@functools.cache
def _imported_modules(module: Module) -> list[str]:
    """Return those of our modules that a module imports, including its package."""
    names = {_parent(module)}
    for name in itertools.chain(*_summarize(module).imports.values()):
        # In `from a import b`, b may be a module or a name in the module a.
        names |= {name, name.rpartition(".")[0]}
    return sorted(filter(_source_file, names))


@functools.cache
def _describe(definition: _Definition) -> tuple[str, set[_Definition]]:
    """Return a text that stands for a definition's code, and the definitions that it uses.

    The text also tells what each name in the code means, but not in which of our files that is.
    """
    summary = _summarize(definition.module)
    parts = [_digest_of(definition)]
    used: set[_Definition] = set()
    for name in summary.uses[definition.name]:
        if name == DATA_FILES:
            parts += map(sha256_file, _data_files(definition.module))
        targets = _resolve_in(definition.module, name)
        parts += sorted(map(_digest_of, targets))
        used |= targets
        for full_name in _imported_as(summary, name):
            if full_name.partition(".")[0] not in _package_folders():
                parts.append(full_name)
    return " ".join(parts), used


def _definitions(module: Module) -> set[_Definition]:
    if _source_file(module) is None:
        raise InputError(
            f"Quorum looked for the Python file of the script or module {module}, but it can't be "
            "found",
            "the path of an existing script, or the name of a module of Quorum or of an extension",
            "correct that name in the Snakemake rule or the Python code that refers to it",
        )
    return {_Definition(module, name) for name in _summarize(module).digests}


def _parent(module: Module) -> str:
    """Return the package that contains a module; a script is in none."""
    return "" if isinstance(module, Path) else module.rpartition(".")[0]


def _digest_of(definition: _Definition) -> str:
    return _summarize(definition.module).digests[definition.name]


@functools.cache
def _resolve(full_name: str) -> set[_Definition]:
    """Return our definitions that a full dotted name stands for; of a module, all of them."""
    module = full_name
    while module and _source_file(module) is None:
        module = module.rpartition(".")[0]
    if not module or module in _BOOKKEEPING:
        return set()
    if module == full_name:
        return _definitions(module)
    summary = _summarize(module)
    name = full_name.removeprefix(f"{module}.")
    if name.partition(".")[0] in summary.digests or _imported_as(summary, name):
        return _resolve_in(module, name)
    # A name that the module doesn't spell out may come from `import *` or from `__getattr__`.
    return _resolve_in(module, ANYTHING if "*" in summary.imports else "__getattr__")


@functools.cache
def _resolve_in(module: Module, name: str) -> set[_Definition]:
    """Return our definitions that a dotted name stands for in a module's code."""
    if name == ANYTHING:
        return set() if module in _PLUGIN_LOADERS else _whole_package(module)
    summary = _summarize(module)
    first_part = name.partition(".")[0]
    definitions = {_Definition(module, first_part)} if first_part in summary.digests else set()
    return definitions.union(*map(_resolve, _imported_as(summary, name)))


def _whole_package(module: Module) -> set[_Definition]:
    """Return all definitions in a module's top-level package; for a script, in Quorum."""
    package = "quorum" if isinstance(module, Path) else module.partition(".")[0]
    folder = _package_folders()[package]
    paths = (path.relative_to(folder.parent).with_suffix("") for path in folder.rglob("*.py"))
    modules = (".".join(path.parts).removesuffix(".__init__") for path in paths)
    return set().union(*map(_resolve, modules))


def _data_files(module: Module) -> list[Path]:
    """Return the tables and settings in the folder of one of our modules."""
    path = _source_file(module)
    assert path is not None
    return sorted(file for file in path.parent.iterdir() if file.suffix in _DATA_SUFFIXES)


def _imported_as(summary: FileSummary, name: str) -> list[str]:
    """Return the full names of a dotted name that starts with an imported one."""
    start = name
    while start and start not in summary.imports:
        start = start.rpartition(".")[0]
    if not start:
        return []
    return sorted({origin + name.removeprefix(start) for origin in summary.imports[start]})


@functools.cache
def _source_file(module: Module) -> Path | None:
    """Return the file of one of our modules; None for other packages and for names in a module."""
    if isinstance(module, Path):
        return module if module.is_file() else None
    package, *inner_names = module.split(".")
    package_folder = _package_folders().get(package)
    if package_folder is None:
        return None
    # Most names are those of a module's functions and classes, and need no look at the disk.
    parent_file = _source_file(_parent(module))
    if parent_file and parent_file.name != "__init__.py":
        return None
    stem = package_folder.joinpath(*inner_names)
    possible_files = (stem.with_suffix(".py"), stem / "__init__.py")
    file = next((path for path in possible_files if path.is_file()), None)
    # On macOS, the class `tasks.Rating` would also match the file rating.py.
    if file and module != module.lower() and not _has_exact_name(stem):
        return None
    return file


def _has_exact_name(stem: Path) -> bool:
    return any(path.stem == stem.name for path in stem.parent.iterdir())


def _package_folders() -> dict[str, Path]:
    """Return the folder of `quorum` and of each extension's package, by the package's name."""
    # A notebook may name its extension after a first step has run.
    return _find_package_folders(os.environ.get(EXTENSIONS_VARIABLE))


@functools.cache
def _find_package_folders(user_extensions: str | None) -> dict[str, Path]:
    folders = {extension.package: extension.package_folder for extension in find_extensions()}
    return {"quorum": PACKAGE, **folders}


@functools.cache
def _summarize(module: Module) -> FileSummary:
    """Return the summary of one of our modules, with its relative imports made absolute."""
    path = _source_file(module)
    assert path is not None
    package = str(module) if path.stem == "__init__" else _parent(module)
    summary = _summarize_file(path)
    imports = {
        name: [importlib.util.resolve_name(origin, package) for origin in origins]
        for name, origins in summary.imports.items()
    }
    return summary._replace(imports=imports)


def _summarize_file(path: Path, source: bytes | None = None) -> FileSummary:
    """Return a file's summary; from the cache, if an earlier process has seen the same content."""
    source = path.read_bytes() if source is None else source
    key = hashlib.sha256(_own_digest() + source).hexdigest()
    cache = _load_cache()
    if key not in cache:
        cache[key] = code_summary.summarize(_parse(source, path))
        _unsaved_keys.add(key)
    return cache[key]


def _parse(source: bytes, path: Path) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError) as error:
        line = getattr(error, "lineno", None) or 1
        what = f"{path} is not valid Python (line {line}: {error})"
        raise InputError(
            what,
            "a Python file without syntax errors",
            "open the file in an editor, and correct that line",
        ) from error


@functools.cache
def _own_digest() -> bytes:
    """Return the digest of the code that summarizes, so that editing it invalidates the cache."""
    return hashlib.sha256(Path(code_summary.__file__).read_bytes()).digest()


@functools.cache
def _load_cache() -> dict[str, FileSummary]:
    """Return the cached summaries of files, by a digest of their content.

    Every call returns the same dict. What callers add to it is saved when the process exits.
    """
    try:
        entries = json.loads(_CACHE_FILE.read_bytes())
    except OSError, ValueError:
        entries = {}
    if len(entries) > _MAX_CACHED_FILES:
        entries = {}
    atexit.register(save_code_summaries)
    return {key: FileSummary(*entry) for key, entry in entries.items()}
