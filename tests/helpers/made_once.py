"""Things that take long to make, made by only one of pytest's parallel workers."""

import atexit
import contextlib
import fcntl
import os
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path


def made_once(name: str, make: Callable[[Path], object]) -> Path:
    """Return a folder for which `make` was called once, by whichever worker came first."""
    shared = _shared_folder()
    folder = shared / name
    with in_turn(name):
        if not (shared / f"{name}.done").is_file():
            folder.mkdir()
            make(folder)
            (shared / f"{name}.done").touch()
    return folder


def made_before(name: str) -> Path | None:
    """Return the folder that `made_once` has made under this name, or None."""
    shared = Path(os.environ.get("QUORUM_TESTS_SHARE", "nowhere"))
    return shared / name if (shared / f"{name}.done").is_file() else None


def in_turn(name: str) -> contextlib.AbstractContextManager[None]:
    """Let one worker at a time into the blocks of this name."""
    return only_worker(_shared_folder() / f"{name}.lock")


@contextlib.contextmanager
def only_worker(path: Path):
    """Let one of pytest's parallel workers at a time into the block; `path` is the lock file."""
    with open(path, "w") as stream:
        fcntl.flock(stream, fcntl.LOCK_EX)
        yield


def _shared_folder() -> Path:
    """Return the folder of all workers. conftest.py makes and removes it, but only under pytest."""
    if "QUORUM_TESTS_SHARE" not in os.environ:
        folder = tempfile.mkdtemp(prefix="quorum-tests-")
        atexit.register(shutil.rmtree, folder, ignore_errors=True)
        os.environ["QUORUM_TESTS_SHARE"] = folder
    return Path(os.environ["QUORUM_TESTS_SHARE"])
