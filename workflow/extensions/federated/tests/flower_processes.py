"""Start servers and sites as their users do: as processes in Flower's own environment."""

import contextlib
import os
import socket
import subprocess
from pathlib import Path

from needs import ROOT, require

EXTENSION = Path(__file__).resolve().parents[1]
FLOWER_PYTHON = ROOT / ".venv-federated" / "bin" / "python"
TIMEOUT_S = 300


def require_flower():
    require(FLOWER_PYTHON.is_file(), "Flower: run `make env-federated`")


def free_address() -> str:
    """Return an address of this machine that nobody listens at."""
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{free.getsockname()[1]}"


def flower_variables() -> dict[str, str]:
    """Return the environment variables with which scripts find this clone's code."""
    return os.environ | {"PYTHONPATH": os.pathsep.join([str(ROOT / "scripts"), str(EXTENSION)])}


@contextlib.contextmanager
def running(script: Path, *flags):
    """Run a script during a block. `outcome` waits for it."""
    process = subprocess.Popen(
        [FLOWER_PYTHON, script, *map(str, flags)],
        env=flower_variables(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    with process:
        try:
            yield process
        finally:
            process.kill()


def outcome(process: subprocess.Popen) -> subprocess.CompletedProcess:
    """Wait for a process, which must not end in a traceback."""
    stdout, stderr = process.communicate(timeout=TIMEOUT_S)
    assert "Traceback" not in stderr, stderr
    return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)
