"""Start Snakemake in a fork of a process that has already imported its libraries.

These imports take half of a dry run's time. Quorum isn't among them, so each fork reads the code of
the copy of the project that it starts in. Runs with jobs need a new process: Quorum's locks
recognize them by their command line.
"""

import atexit
import functools
import gc
import multiprocessing
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

_FORKS = multiprocessing.get_context("forkserver")
_FORKS.set_forkserver_preload(
    [
        "snakemake.cli",
        # Snakemake imports these later.
        "snakemake.report.html_reporter",
        "snakemake_executor_plugin_slurm",
        "boto3",
        "requests",
        # Quorum's settings need these.
        "pydantic.main",
        "pydantic.type_adapter",
    ]
)


def fork_snakemake(
    folder: Path, flags: Sequence[object], environment: Mapping[str, str]
) -> subprocess.CompletedProcess:
    """Run Snakemake in `folder`, with exactly these variables; stdout includes stderr.

    Python doesn't start anew, so a `sitecustomize` in PYTHONPATH has no effect.
    """
    argv = ["snakemake", *map(str, flags)]
    first_folders = filter(None, environment.get("PYTHONPATH", "").split(os.pathsep))
    import_path = [*(os.path.abspath(folder / path) for path in first_folders), *_installed_path()]
    with tempfile.NamedTemporaryFile("r") as output:
        arguments = (folder, argv, dict(environment), import_path, output.name)
        fork = _FORKS.Process(target=_become_snakemake, args=arguments)
        fork.start()
        try:
            fork.join()
        finally:
            fork.kill()  # in case the test has timed out
        return subprocess.CompletedProcess(argv, fork.exitcode, output.read())


@functools.cache
def _installed_path() -> list[str]:
    """Return the import path of a new Python, without the folders that pytest adds."""
    code = "import sys; print(*sys.path, sep='\\n')"
    return subprocess.check_output([sys.executable, "-I", "-c", code], text=True).splitlines()


def _become_snakemake(
    folder: Path, argv: list[str], environment: dict[str, str], import_path: list[str], output: str
) -> None:
    """Give this fork the state of a new process, and run Snakemake."""
    from snakemake.cli import main

    # The fork lives for seconds, and a garbage collection would copy all the memory that it shares.
    gc.disable()
    descriptor = os.open(output, os.O_WRONLY | os.O_APPEND)
    os.dup2(descriptor, sys.stdout.fileno())
    os.dup2(descriptor, sys.stderr.fileno())
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    sys.argv = argv
    sys.path[:] = import_path
    # multiprocessing has imported the caller's script again, and with it perhaps another Quorum.
    for module in [name for name in sys.modules if name.startswith("quorum")]:
        del sys.modules[module]
    try:
        main()
    finally:
        # A fork skips these, and would leave Snakemake's temporary folders behind.
        atexit._run_exitfuncs()
