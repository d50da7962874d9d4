"""Fixtures for all tests: the repository's root, and the optional folder of real files."""

import compileall
import gc
import os
import shutil
import signal
import tempfile
from pathlib import Path

import hypothesis
import pytest
from needs import ROOT, require
from terminations import sigterm_kept

# Tests run in the background ignore interrupts, and so would their child processes.
signal.signal(signal.SIGINT, signal.default_int_handler)
gc.disable()  # until everything is imported
# No test cuts the power, so none has to wait for the disk: that took an eighth of their time.
os.fsync = os.fstat
# A busy machine is not a defect.
hypothesis.settings.register_profile("patient", deadline=None)
hypothesis.settings.load_profile("patient")


def pytest_configure(config):
    """Make the folder of `made_once`, before the parallel workers start."""
    if not hasattr(config, "workerinput"):
        os.environ["QUORUM_TESTS_SHARE"] = tempfile.mkdtemp(prefix="quorum-tests-")
        # Copies of the project then don't compile its code again.
        compileall.compile_dir(ROOT / "scripts", quiet=2)


def pytest_collection_modifyitems(items):
    """Run the slowest tests first, so that they aren't left to a single worker at the end.

    One worker makes the tiny run; tests that need it come later, so that no other worker waits.
    """
    folders = ("workflow", "slurm", "faults", "browser")
    waiting = {item.path for item in items if "tiny_run" in item.fixturenames}

    def rank(item):
        if item.path in waiting:
            return -1 if item.path.stem == "test_tiny_run" else folders.index("browser")
        folder = item.path.parent.name
        return folders.index(folder) if folder in folders else len(folders)

    real = {item.path for item in items if "real_data" in item.fixturenames}
    items.sort(key=lambda item: (rank(item), item.path not in real, -item.path.stat().st_size))


def pytest_collection_finish():
    """Let garbage collections skip a million objects of imported packages, 0.3 s each time."""
    gc.freeze()
    gc.enable()
    gc.set_threshold(50_000)


def pytest_unconfigure(config):
    """Remove it when all workers have finished."""
    if not hasattr(config, "workerinput"):
        shutil.rmtree(os.environ["QUORUM_TESTS_SHARE"], ignore_errors=True)


@pytest.fixture(scope="session")
def root() -> Path:
    """The repository's root."""
    return ROOT


@pytest.fixture(scope="session")
def real_data() -> Path:
    """The folder of real LIDC-IDRI files in QUORUM_REAL_DATA."""
    folder = os.environ.get("QUORUM_REAL_DATA", "")
    require(bool(folder) and Path(folder).is_dir(), "QUORUM_REAL_DATA names no folder")
    return Path(folder)


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """Two small shards and a split."""
    from model_factory import make_cohort

    return make_cohort(tmp_path_factory.mktemp("cohort"))


@pytest.fixture(autouse=True, scope="module")
def keep_sigterm_of_the_module():
    """Restore SIGTERM's handler after trainings in a module's own fixtures."""
    with sigterm_kept():
        yield


@pytest.fixture(autouse=True)
def keep_sigterm():
    """Restore SIGTERM's handler after each test."""
    with sigterm_kept():
        yield
