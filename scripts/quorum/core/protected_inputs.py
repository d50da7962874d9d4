"""Keep a command from overwriting or deleting what it reads.

A command's inputs are its arguments of type `Path` that aren't named `out_*`, and the files that
`protect` adds. `OutputFolder` asks here before it replaces a file of an earlier output.
"""

import functools
import inspect
import os
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from pathlib import Path

from quorum.core.errors import InputError

_Identity = tuple[int, int]
"""A file's device and inode, which are the same through any link, mount or letter case."""

_inputs: ContextVar[set[_Identity] | None] = ContextVar("protected_inputs", default=None)


def protects_inputs[**ParametersT, ResultT](
    function: Callable[ParametersT, ResultT],
) -> Callable[ParametersT, ResultT]:
    """Mark a function as one that must leave its inputs as they are."""

    @functools.wraps(function)
    def protected(*args: ParametersT.args, **kwargs: ParametersT.kwargs) -> ResultT:
        bound = inspect.signature(function).bind(*args, **kwargs)
        bound.apply_defaults()
        paths = {name: _paths_in(value) for name, value in bound.arguments.items()}
        outputs = [paths.pop(name) for name in list(paths) if name.startswith("out_")]
        token = _inputs.set(set(_inputs.get() or ()))
        try:
            protect(path for each in paths.values() for path in each)
            check_not_inputs(path for each in outputs for path in each if os.path.isfile(path))
            return function(*args, **kwargs)
        finally:
            _inputs.reset(token)

    return protected


def protect(paths: Iterable[str | Path]) -> None:
    """Add files or folders to the inputs of the running command, if there is one."""
    if (inputs := _inputs.get()) is not None:
        inputs.update(filter(None, map(_identity, paths)))


def check_not_inputs(paths: Iterable[Path]) -> None:
    """Check that the running command may change some files or folders.

    Raises:
        InputError: If one is among its inputs.
    """
    if not (inputs := _inputs.get()):
        return
    for path in paths:
        if _identity(path) in inputs:
            raise InputError(
                f"{path} is an input of this command, but its outputs would overwrite it",
                "separate places for the inputs and the outputs",
                "choose another output folder or file",
            )


def _paths_in(argument: object) -> list[Path]:
    if isinstance(argument, Mapping):
        argument = list(argument.values())
    values = argument if isinstance(argument, list | tuple) else [argument]
    return [value for value in values if isinstance(value, Path)]


def _identity(path: str | Path) -> _Identity | None:
    try:
        status = os.stat(path)
    except OSError, ValueError:
        return None
    # Some network drives number no files.
    return (status.st_dev, status.st_ino) if status.st_ino else None
