"""Fixtures for all tests: the repository's root, and the optional folder of real files."""

import compileall
import gc
import json
import os
import shutil
import signal
import tempfile
from pathlib import Path

import hypothesis
import pytest
from needs import ROOT, require
from warm_python import warm_variables

from quorum.core import code_digest, lean_monai
from quorum.core.command import COLLECT_EVERY

# Tests run in the background ignore interrupts, and so would their child processes.
signal.signal(signal.SIGINT, signal.default_int_handler)
lean_monai.install()  # as in every script; saves each worker 3 s
gc.disable()  # until everything is imported
# No test cuts the power, so none has to wait for the disk: that took an eighth of their time.
os.fsync = os.fstat
# A busy machine is not a defect.
hypothesis.settings.register_profile("patient", deadline=None)
hypothesis.settings.load_profile("patient")


def pytest_configure(config):
    """Make the folder of `made_once` and one warm Python, before the parallel workers start."""
    if not hasattr(config, "workerinput"):
        os.environ["QUORUM_TESTS_SHARE"] = tempfile.mkdtemp(prefix="quorum-tests-")
        if config.option.numprocesses:
            os.environ["QUORUM_TESTS_WARM"] = json.dumps(warm_variables())
        # Copies of the project then neither compile nor parse its code again.
        compileall.compile_dir(ROOT / "scripts", quiet=2)
        code_digest.collect_imports([*(ROOT / "scripts").rglob("*.py")])
        code_digest.keep(code_digest.known()[1], 0)


def pytest_collection_modifyitems(items):
    """Run the slowest tests first, so that they aren't left to a single worker at the end.

    One worker makes the tiny run; tests that need it come later, so that no other worker waits.
    """
    folders = ("workflow", "slurm", "faults", "browser", "unit")
    waiting = {item.path for item in items if "tiny_run" in item.fixturenames}

    def rank(item):
        if item.path in waiting:
            return -1 if item.path.stem == "test_tiny_run" else folders.index("browser")
        return folders.index(item.path.parent.name)

    real = {item.path for item in items if "real_data" in item.fixturenames}
    items.sort(key=lambda item: (rank(item), item.path not in real, -item.path.stat().st_size))


def pytest_collection_finish():
    """Let garbage collections skip a million objects of imported packages, 0.3 s each time."""
    gc.freeze()
    gc.enable()
    gc.set_threshold(COLLECT_EVERY)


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
