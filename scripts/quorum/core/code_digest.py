"""Digest of a module and of everything that it imports from Quorum and its extensions.

The digest covers syntax trees without docstrings. So an edited comment or a touched file doesn't
change it, but changed code does, and then Snakemake reruns the rule.

Every job computes one, and every start of Snakemake computes those of all rules. What a file
yields is therefore cached by its content, beside Python's own compiled files.
"""

import ast
import atexit
import contextlib
import functools
import hashlib
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError
from quorum.core.extensions import find_extensions
from quorum.core.files import write_whole
from quorum.core.paths import PACKAGE

_CACHE_FILE = PACKAGE / "__pycache__" / f"code_digest.{sys.implementation.cache_tag}.json"
_MAX_CACHED_FILES = 5000
_NODES_WITH_DOCSTRINGS = (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)


class _FileSummary(NamedTuple):
    digest: str
    imports: list[str]
    """Dotted names. `from a import b` gives both `a` and `a.b`, since `b` may be a module."""


@functools.cache
def code_digest(*modules: str) -> str:
    """Return 16 hexadecimal digits that change when the code of these modules changes.

    Args:
        modules: Dotted names, such as `quorum.steps.train_model`. No import statement names a
            plugin, so a rule adds the modules of those that it uses.

    Raises:
        InputError: If a file isn't valid Python.
    """
    digest = hashlib.sha256()
    for module, path in sorted(import_closure(*modules).items()):
        digest.update(module.encode())
        digest.update(_summarize(path).digest.encode())
    return digest.hexdigest()[:16]


def import_closure(*modules: str) -> dict[str, Path]:
    """Return the files of these modules, of their packages, and of all that they import."""
    files: dict[str, Path] = {}
    pending = list(modules)
    while pending:
        module = pending.pop()
        path = _source_file(module)
        if path is None or module in files:
            continue
        files[module] = path
        parent_package = module.rpartition(".")[0]
        pending += [parent_package, *_summarize(path).imports]
    return files


@functools.cache
def _source_file(module: str) -> Path | None:
    """Return the file of one of our modules; None for other packages and for names in a module."""
    package, *inner_names = module.split(".")
    package_folder = _package_folders().get(package)
    if package_folder is None:
        return None
    stem = package_folder.joinpath(*inner_names)
    possible_files = (stem.with_suffix(".py"), stem / "__init__.py")
    return next((path for path in possible_files if path.is_file()), None)


@functools.cache
def _package_folders() -> dict[str, Path]:
    """Return the folder of `quorum` and of each extension's package, by the package's name."""
    folders = {extension.package: extension.package_folder for extension in find_extensions()}
    return {"quorum": PACKAGE, **folders}


@functools.cache
def _summarize(path: Path) -> _FileSummary:
    """Return the digest of a Python file's syntax tree without docstrings, and what it imports.

    A file with the same content as in an earlier process is looked up in the cache, not parsed.
    """
    source = path.read_bytes()
    key = hashlib.sha256(_own_digest() + source).hexdigest()
    cache = _load_cache()
    if key not in cache:
        tree = _parse(source, path)
        _strip_docstrings(tree)
        digest = hashlib.sha256(ast.dump(tree).encode()).hexdigest()
        cache[key] = _FileSummary(digest, list(_imported_names(tree)))
    return cache[key]


def _parse(source: bytes, path: Path) -> ast.Module:
    try:
        return ast.parse(source)
    except (SyntaxError, ValueError) as error:
        line = getattr(error, "lineno", None) or 1
        what = f"{path} is not valid Python (line {line}: {error})"
        raise InputError(what, "valid Python", "correct that line") from error


def _strip_docstrings(tree: ast.Module) -> None:
    """Remove the docstrings of modules, classes, functions and attributes."""
    for node in ast.walk(tree):
        if isinstance(node, _NODES_WITH_DOCSTRINGS):
            node.body = [statement for statement in node.body if not _is_docstring(statement)]


def _is_docstring(statement: ast.stmt) -> bool:
    if not isinstance(statement, ast.Expr):
        return False
    return isinstance(statement.value, ast.Constant) and isinstance(statement.value.value, str)


def _imported_names(node: ast.AST) -> Iterator[str]:
    """Yield what is imported at run time, also inside functions."""
    if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
        return
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom) and node.module:
        yield node.module
        # In `from a import b`, b may be a module too. `import_closure` skips it if it isn't.
        yield from (f"{node.module}.{alias.name}" for alias in node.names)
    for child in ast.iter_child_nodes(node):
        yield from _imported_names(child)


@functools.cache
def _own_digest() -> bytes:
    """Return the digest of this module's source, so that editing it invalidates the cache."""
    return hashlib.sha256(Path(__file__).read_bytes()).digest()


@functools.cache
def _load_cache() -> dict[str, _FileSummary]:
    """Return the cached summaries of files, by a digest of their content.

    Every call returns the same dict. What callers add to it is saved when the process exits.
    """
    try:
        entries = json.loads(_CACHE_FILE.read_bytes())
    except (OSError, ValueError):
        entries = {}
    if len(entries) > _MAX_CACHED_FILES:
        entries = {}
    cache = {key: _FileSummary(*entry) for key, entry in entries.items()}
    atexit.register(_save_cache, cache, num_loaded=len(cache))
    return cache


def _save_cache(cache: dict[str, _FileSummary], num_loaded: int) -> None:
    """Write the cache to its file, if it has grown since it was loaded."""
    if len(cache) == num_loaded:
        return
    # Like Python itself, do without a cache where the package is read-only.
    with (
        contextlib.suppress(OSError, InputError),
        write_whole(_CACHE_FILE, is_shared=True) as temporary,
    ):
        temporary.write_text(json.dumps(cache), encoding="utf-8")
