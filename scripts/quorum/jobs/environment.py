"""The software of jobs: their environment variables, and the packages that they need."""

import contextlib
import importlib.metadata
import importlib.util
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from packaging.requirements import Requirement

from quorum.core.advice import STARTED_BY, install_extra
from quorum.core.cpus import LIBRARY_VARIABLES
from quorum.core.errors import InputError
from quorum.core.extensions import find_extensions
from quorum.core.paths import PACKAGE, PROJECT

JOB_VARIABLES = {
    STARTED_BY: "snakemake",
    **LIBRARY_VARIABLES,
    # By default, glibc hands each large array back to the system, which clears it for the next.
    "MALLOC_MMAP_THRESHOLD_": str(32 << 20),
    "MALLOC_TRIM_THRESHOLD_": str(256 << 20),
    # By default, pydantic searches all installed packages for plugins as each job starts.
    "PYDANTIC_DISABLE_PLUGINS": "__all__",
}

CONDA_SHELL_PREFIX = (
    'set -euo pipefail; export PYTHONPATH="$QUORUM_PYTHONPATH"; '
    # Activating an environment doesn't put it ahead of a virtual one that the user has activated.
    'if printenv CONDA_PREFIX > /dev/null; then PATH="$CONDA_PREFIX/bin:$PATH"; fi; '
)
"""Starts each command under `--sdm conda`, where Snakemake clears PYTHONPATH."""

_REQUIREMENTS = ("envs/requirements-read.txt", "envs/requirements.txt")
_MAX_NAMED = 3
_IS_CLONE = PACKAGE.is_relative_to(PROJECT)


def set_job_environment() -> None:
    """Set the environment variables that jobs inherit: `JOB_VARIABLES`, PATH and PYTHONPATH."""
    for name, value in JOB_VARIABLES.items():
        os.environ.setdefault(name, value)
    # Jobs use the Python that runs Snakemake, even if its environment isn't activated.
    _prepend_to("PATH", [Path(sys.executable).parent])
    folders = [PACKAGE.parent] if _IS_CLONE else []
    for extension in find_extensions():
        extension.make_importable()
        folders.append(extension.folder)
    _prepend_to("PYTHONPATH", folders)
    _prepend_to("QUORUM_PYTHONPATH", folders)


def link_installed_package() -> None:
    """Let the jobs in conda's environment import an installed Quorum, but nothing next to it."""
    if _IS_CLONE:
        return
    # A folder per installation, so that a link never changes under a running job.
    folder = Path(".snakemake", "installed", *PACKAGE.parent.parts[1:]).absolute()
    folder.mkdir(parents=True, exist_ok=True)
    with contextlib.suppress(FileExistsError):
        (folder / PACKAGE.name).symlink_to(PACKAGE, target_is_directory=True)
    _prepend_to("QUORUM_PYTHONPATH", [folder])


def check_job_packages() -> None:
    """Check that this Python has the packages that jobs import.

    Raises:
        InputError: If it lacks any.
    """
    if missing := [name for name in _job_packages() if not _is_installed(name)]:
        raise InputError(
            f"the Python at {sys.executable} lacks {len(missing)} of the packages that the jobs "
            f"need, such as {', '.join(missing[:_MAX_NAMED])}",
            "an environment that has them",
            "add --sdm conda to your snakemake command, so that conda installs them, or install "
            f'them yourself with: pip install "{PROJECT}[train]"',
        )


def check_extension_packages(packages: Sequence[str]) -> None:
    """Check that this Python has the packages that a study needs for its extensions.

    Raises:
        InputError: If it lacks any.
    """
    if missing := [name for name in packages if not _is_installed(name)]:
        raise InputError(
            f"the config that you are running needs {' and '.join(missing)}, which the default "
            "installation leaves out",
            "an installation of Quorum with the optional packages for its extensions",
            f"go to your clone of Quorum's repository, and run: {install_extra('extensions')}",
        )


@contextlib.contextmanager
def explaining_missing_packages() -> Iterator[None]:
    """Turn a failed import into an `InputError`. Some studies need more to plan their jobs."""
    try:
        yield
    except ModuleNotFoundError as error:
        raise InputError(
            "Snakemake can't work out which jobs to run, because that needs the module "
            f"{error.name}, which {sys.executable} lacks",
            "Quorum's basic packages in the same Python environment as Snakemake, even if the "
            "jobs use conda (--sdm conda)",
            f'run: pip install "{PROJECT}"',
        ) from error


def _job_packages() -> Iterator[str]:
    for path in _REQUIREMENTS:
        for line in (PROJECT / path).read_text(encoding="utf-8").splitlines():
            if line and not line.startswith(("#", "snakemake")):
                requirement = Requirement(line)
                if requirement.marker is None or requirement.marker.evaluate():
                    yield requirement.name


def _is_installed(package: str) -> bool:
    # A module may come from a package of another name, such as onnxruntime-gpu.
    has_module = importlib.util.find_spec(package.replace("-", "_")) is not None
    return has_module or any(importlib.metadata.distributions(name=package))


def _prepend_to(variable: str, folders: Sequence[Path]) -> None:
    entries = [*map(str, folders), *os.environ.get(variable, "").split(os.pathsep)]
    os.environ[variable] = os.pathsep.join(filter(None, dict.fromkeys(entries)))
