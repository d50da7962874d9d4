"""Digest of a script and of everything it imports from this project.

The digest covers the syntax trees without docstrings and comments: an edited comment or a touched
file doesn't change it, but changed code does, and then triggers a rerun of the rule.

Every job computes it, and every start of Snakemake for all rules. So what a file comes to is kept
beside Python's own compiled files, by the file's content.
"""

import ast
import atexit
import contextlib
import functools
import hashlib
import json
import sys
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.files import write_whole

SCRIPTS = Path(__file__).resolve().parents[2]
KEPT = Path(__file__).parent / "__pycache__" / f"code_digest.{sys.implementation.cache_tag}.json"
MOST_KEPT = 5000  # files, in all their versions
DOCUMENTED = (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)


@functools.cache
def code_digest(*names: str) -> str:
    """Return the digest of scripts or modules and everything they import from this project.

    Modules that are loaded by name, such as `quorum.networks.unet3d`, are in no import statement.
    """
    closure = collect_imports([SCRIPTS / f"{name.replace('.', '/')}.py" for name in names])
    total = hashlib.sha256()
    for path in sorted(closure):
        total.update(path.relative_to(SCRIPTS).as_posix().encode())
        total.update(parsed(path)[0].encode())
    return total.hexdigest()[:16]


def collect_imports(paths: list) -> set:
    """Return the existing files among `paths`, and every file of this project that they import."""
    closure, left = set(), [path for path in paths if path.is_file()]
    while left:
        path = left.pop()
        if path not in closure:
            closure.add(path)
            left += imported_files(path)
    return closure


@functools.cache
def imported_files(path: Path) -> tuple:
    """Return the files of this project that a file imports: modules and their packages."""
    found = []
    for module in parsed(path)[1]:
        parts = module.split(".")
        if parts[0] not in top_names():
            continue
        for length in range(1, len(parts) + 1):
            stem = "/".join(parts[:length])
            found += [f"{stem}.py", f"{stem}/__init__.py"]
    return tuple(file for name in dict.fromkeys(found) if (file := SCRIPTS / name).is_file())


@functools.cache
def top_names() -> set:
    """Return the names of this project's scripts and packages."""
    return {path.stem for path in SCRIPTS.iterdir()}


@functools.cache
def parsed(path: Path) -> tuple:
    """Return a file's digest and the dotted names that it imports, anywhere in the file.

    `from a import b` gives both `a` and `a.b`. Names known only at run time (importlib) can't be
    found here: the rule passes them to `code_digest`.
    """
    text, (own, kept) = path.read_bytes(), known()
    key = hashlib.sha256(own + text).hexdigest()
    if key not in kept:
        try:
            tree = ast.parse(text)
        except (SyntaxError, ValueError) as error:
            line = getattr(error, "lineno", None) or 1
            raise InputError(
                f"{path.relative_to(SCRIPTS.parent)} is not valid Python (line {line}: {error})",
                "valid Python",
                "correct that line",
            ) from error
        modules = []
        for node in ast.walk(tree):
            if isinstance(node, DOCUMENTED) and ast.get_docstring(node, clean=False) is not None:
                node.body = node.body[1:]
            elif isinstance(node, ast.Import):
                modules += [alias.name for alias in node.names]
            elif isinstance(node, ast.ImportFrom) and node.module and node.level == 0:
                modules += [node.module] + [f"{node.module}.{alias.name}" for alias in node.names]
        kept[key] = [hashlib.sha256(ast.dump(tree).encode()).hexdigest(), modules]
    return tuple(kept[key])


@functools.cache
def known() -> tuple:
    """Return this file's own digest, and what was kept of earlier processes."""
    try:
        kept = json.loads(KEPT.read_bytes())
    except (OSError, ValueError):
        kept = {}
    kept = kept if len(kept) <= MOST_KEPT else {}
    atexit.register(keep, kept, len(kept))
    return hashlib.sha256(Path(__file__).read_bytes()).digest(), kept


def keep(kept: dict, num_before: int):
    """Keep what this process parsed, if the folder can be written to, like Python itself."""
    if len(kept) > num_before:
        with contextlib.suppress(OSError, InputError), write_whole(KEPT, is_shared=True) as part:
            part.write_text(json.dumps(kept), encoding="utf-8")
