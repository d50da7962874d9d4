"""Provenance: which code, settings and inputs made an output."""

import dataclasses
import functools
import importlib.metadata
import inspect
import json
import os
import platform
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path
from typing import TypedDict

from pydantic import JsonValue
from pydantic_core import to_jsonable_python

from quorum import __version__
from quorum.core.code_digest import code_digest, package_digest
from quorum.core.content_digests import DigestCache
from quorum.core.extensions import extension_files
from quorum.core.files import sha256_file, sha256_text
from quorum.core.paths import PACKAGE
from quorum.core.protected_inputs import protects_inputs
from quorum.core.settings import Settings

_PACKAGES = (
    "numpy",
    "scipy",
    "pandas",
    "pyarrow",
    "h5py",
    "pydicom",
    "SimpleITK",
    "onnxruntime",
    "torch",
    "monai",
    "pylidc",
)
# Larger inputs are the images themselves. They have their own manifest, and hashing them would
# read the whole collection again.
_MAX_HASHED_BYTES = 2 << 30
# Most jobs get all shards. So the first job that hashes a file of this size saves its digest.
_MIN_CACHED_BYTES = 1 << 20


class Provenance(TypedDict, total=False):
    """What made an output, as JSON. It is the same on any machine for the same inputs."""

    script: str
    """The step's name."""
    code_digest: str
    """Digest of the step's script and of all that it uses of Quorum; for a `command`, of all."""
    config_digest: str
    """Digest of `flags`."""
    flags: dict[str, JsonValue]
    """The step's arguments, except files, outputs, threads and hardware."""
    input_sha256: dict[str, str]
    """SHA-256 of each input file, by `<argument>:<file name>`."""
    versions: dict[str, str | None]
    """See `installed_versions`."""


def step[**ParametersT, ResultT](
    function: Callable[ParametersT, ResultT],
) -> Callable[ParametersT, ResultT]:
    """Mark a function as a step, so that the outputs that it writes record its arguments.

    A step's inputs are arguments of type `Path`, and its outputs are named `out_*`.
    """
    return _recording(function, is_command=False)


def command[**ParametersT, ResultT](
    function: Callable[ParametersT, ResultT],
) -> Callable[ParametersT, ResultT]:
    """Mark a function like a `step`, if no rule runs it, and users wait for its start.

    Its outputs record the digest of the whole package. Finding what it uses would take seconds.
    """
    return _recording(function, is_command=True)


def current_provenance() -> Provenance:
    """Return the provenance of the `step` that is running; outside a step, it is empty."""
    call = _running_step.get()
    return call.provenance if call else {}


def record_inputs(**files: Path) -> None:
    """Add input files to the running step's provenance that aren't among its arguments.

    These are files that the step finds by itself, such as those of an installed package.
    """
    if call := _running_step.get():
        _running_step.set(dataclasses.replace(call, arguments={**call.arguments, **files}))


def record_plugin(module: str) -> None:
    """Add the code of a plugin that the running step loads by name to its provenance."""
    if call := _running_step.get():
        _running_step.set(dataclasses.replace(call, plugins=(*call.plugins, module)))


@functools.cache
def installed_versions() -> dict[str, str | None]:
    """Return the versions of Quorum, Python and the packages that affect results, if installed."""
    versions: dict[str, str | None] = {"quorum": __version__, "python": platform.python_version()}
    for package in _PACKAGES:
        try:
            versions[package] = importlib.metadata.version(package)
        except importlib.metadata.PackageNotFoundError:
            versions[package] = None
    return versions


def _recording[**ParametersT, ResultT](
    function: Callable[ParametersT, ResultT], *, is_command: bool
) -> Callable[ParametersT, ResultT]:
    @functools.wraps(function)
    def recorded(*args: ParametersT.args, **kwargs: ParametersT.kwargs) -> ResultT:
        bound = inspect.signature(function).bind(*args, **kwargs)
        bound.apply_defaults()
        script = Path(inspect.getfile(function)).resolve()
        call = _Call(function.__name__, script, bound.arguments, is_command)
        token = _running_step.set(call)
        try:
            return function(*args, **kwargs)
        finally:
            _running_step.reset(token)

    # Snakemake keeps a rule's inputs and outputs apart; its script is in no package.
    return protects_inputs(recorded) if function.__module__.startswith("quorum") else recorded


@dataclass
class _Call:
    """A running step: its function's name and file, and its arguments by name."""

    name: str
    script: Path
    arguments: Mapping[str, object]
    is_command: bool
    plugins: tuple[str, ...] = ()

    @functools.cached_property
    def provenance(self) -> Provenance:
        """What the step's outputs record: its input files' digests, and its other arguments."""
        flags: dict[str, JsonValue] = {}
        input_sha256: dict[str, str] = {}
        packages = [PACKAGE, *extension_files("quorum_*")]
        is_job = not any(self.script.is_relative_to(package) for package in packages)
        for name, value in sorted(self.arguments.items()):
            # A cluster's profile sets threads and hardware, and they don't change the result.
            if name.startswith("out_") or name in ("threads", "hardware"):
                continue
            if files := _existing_files(value):
                input_sha256 |= _hash_files(name, files, is_job=is_job)
            elif name == "config" and isinstance(value, Settings):
                flags |= value.to_dict()
            else:
                flags[name] = to_jsonable_python(value, fallback=str)
        digest = package_digest() if self.is_command else code_digest(self.script, *self.plugins)
        return Provenance(
            script=self.name,
            code_digest=digest,
            config_digest=sha256_text(json.dumps(flags, sort_keys=True))[:16],
            flags=flags,
            input_sha256=input_sha256,
            versions=installed_versions(),
        )


_running_step: ContextVar[_Call | None] = ContextVar("running_step", default=None)


def _existing_files(argument: object) -> list[Path]:
    """Return the absolute paths of the files that a step's argument, or list of them, names."""
    values = argument if isinstance(argument, list | tuple) else [argument]
    return [value.absolute() for value in values if isinstance(value, Path) and value.is_file()]


def _hash_files(argument_name: str, files: list[Path], *, is_job: bool) -> dict[str, str]:
    """Return the files' digests, under names that don't depend on where the results are.

    Files larger than `_MAX_HASHED_BYTES` are left out.
    """
    common_folder = os.path.commonpath([path.parent for path in files])
    digest = _cached_digest if is_job else sha256_file
    return {
        f"{argument_name}:{path.relative_to(common_folder).as_posix()}": digest(path)
        for path in files
        if path.stat().st_size <= _MAX_HASHED_BYTES
    }


def _cached_digest(path: Path) -> str:
    if path.stat().st_size < _MIN_CACHED_BYTES:
        return sha256_file(path)
    with DigestCache(path) as cache:
        return cache.digest(path)
