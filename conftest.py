"""Fixtures for all tests: the repository's root, real files if there are any, and one tiny run."""

import gc
import os
import random
import re
import shutil
import signal
import sys
import tempfile
import uuid
import zlib
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import hypothesis
import numpy as np
import pytest
from made_once import in_turn, made_once
from needs import ROOT, RealData, require
from side_topics import is_side_topic
from terminations import sigterm_kept
from workflow_copy import copy_folder, copy_project, fill_code_caches, run_tiny

from quorum.core.stand_ins import forget_identifiers

if TYPE_CHECKING:
    from model_factory import Cohort

# `make test`: the tiny run, the pipeline's steps, the measures and the geometry.
QUICK_TESTS = [
    path
    for pattern in (
        "workflow/test_tiny_run.py",
        "steps/*/",
        "data/samples",
        "agreement/test_consensus.py",
        "agreement/test_measures.py",
        "agreement/test_*scor*.py",
        "metrics",
        "images",
    )
    for path in (ROOT / "tests").glob(pattern)
]
# The slowest comes first.
INTEGRATION_FOLDERS = ("slurm", "whole_runs", "workflow", "docs", "faults", "browser")
EXTENSIONS = ROOT / "workflow" / "extensions"
CT_READER = EXTENSIONS / "ct_reader"
MARK_OF_WHOLE_FILE = re.compile(
    r"^pytestmark = \[?pytest\.mark\.(integration|slow)\b", re.MULTILINE
)

# Tests run in the background ignore interrupts, and so would their child processes.
signal.signal(signal.SIGINT, signal.default_int_handler)
# A GPU gives other digits and records; `make check-gpu` tests it. `simulated_gpu` undoes this.
os.environ["QUORUM_DEVICE"] = "cpu"
gc.disable()  # until everything is imported
# No test cuts the power, so none has to wait for the disk: that took an eighth of their time.
os.fsync = os.fstat
# A busy machine is not a defect.
hypothesis.settings.register_profile("patient", deadline=None)
hypothesis.settings.load_profile("patient")


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the flag of `make test`."""
    parser.addoption(
        "--only-quick-files",
        action="store_true",
        help="import only the files that have quick tests, which need few packages",
    )


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Apply `--only-quick-files`. None leaves the decision to pytest."""
    if not config.getoption("--only-quick-files"):
        return None
    if collection_path.is_dir():
        has_any = any(path.is_relative_to(collection_path) for path in QUICK_TESTS)
        return None if has_any or may_be_quick(collection_path) else True
    if not collection_path.match("test_*.py"):
        return None
    is_marked = MARK_OF_WHOLE_FILE.search(collection_path.read_text(encoding="utf-8"))
    return True if is_marked or not may_be_quick(collection_path) else None


def may_be_quick(path: Path) -> bool:
    """Return whether the unmarked tests in a file or a folder belong to `make test`."""
    return any(path.is_relative_to(quick) for quick in QUICK_TESTS)


def is_integration(path: Path) -> bool:
    """Return whether all tests of a file are integration tests."""
    is_in_folder = path.parent.name in INTEGRATION_FOLDERS
    # The CT reader's tests carry their own marks, so that CI runs its fast ones.
    is_of_extension = path.is_relative_to(EXTENSIONS) and not path.is_relative_to(CT_READER)
    return (is_in_folder or is_of_extension) and path.stem != "test_tiny_run"


def pytest_configure(config: pytest.Config) -> None:
    """Make the folder of `made_once` before the parallel workers start, unless one is given."""
    is_worker = hasattr(config, "workerinput")
    if is_worker:
        return
    if "QUORUM_TESTS_SHARE" not in os.environ:
        folder = tempfile.mkdtemp(prefix="quorum-tests-")
        config.add_cleanup(lambda: shutil.rmtree(folder, ignore_errors=True))
        os.environ["QUORUM_TESTS_SHARE"] = folder
    os.environ["QUORUM_CACHE"] = os.path.join(os.environ["QUORUM_TESTS_SHARE"], "downloads")
    fill_code_caches()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Import each file in one worker after the other, so that only the first has to compile it."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with in_turn(collector.path.name):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Generator[None]:
    """Mark the quick tests, integration tests and side topics, and run the slowest tests first.

    One worker makes the tiny run. Tests that need it come later, so that no other worker waits,
    and so do those that can take LIDC-IDRI's tables from it.
    """
    for item in items:
        if is_integration(item.path) or "real_data" in item.fixturenames:
            item.add_marker(pytest.mark.integration)
        if is_side_topic(item):
            item.add_marker(pytest.mark.side_topic)
        marks = {mark.name for mark in item.iter_markers()}
        if may_be_quick(item.path) and marks.isdisjoint({"slow", "integration", "release"}):
            item.add_marker(pytest.mark.quick)

    files_with_tiny_run = {item.path for item in items if "tiny_run" in item.fixturenames}
    files_with_real_data = {item.path for item in items if "real_data" in item.fixturenames}
    files_with_real_tables = {item.path for item in items if hasattr(item.module, "real_tables")}

    def rank(path: Path) -> int:
        """Return a file's turn; the lowest comes first."""
        if path in files_with_tiny_run:
            # test_tiny_run makes the run, before all else. Its users go with the last slow folder.
            return -1 if path.stem == "test_tiny_run" else INTEGRATION_FOLDERS.index("browser")
        if path.parent.name in INTEGRATION_FOLDERS:
            return INTEGRATION_FOLDERS.index(path.parent.name)
        return len(INTEGRATION_FOLDERS) + (path in files_with_real_tables)

    def sort_key(item: pytest.Item) -> tuple[int, bool, int]:
        """Within a rank, files that read real data come first, and then the largest."""
        return rank(item.path), item.path not in files_with_real_data, -item.path.stat().st_size

    items.sort(key=sort_key)
    # Here Hypothesis searches our modules for constants. The first worker caches them for all.
    with in_turn("constants"):
        yield


def pytest_collection_finish() -> None:
    """Let garbage collections skip a million objects of imported packages, 0.3 s each time."""
    gc.freeze()
    gc.enable()
    gc.set_threshold(50_000)


def pytest_unconfigure() -> None:
    """Let Python collect Triton's objects as it exits, which would be reported as leaked."""
    gc.unfreeze()


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Seed the fixtures that a test sets up."""
    seed_global_generators(item, "setup")


def pytest_runtest_call(item: pytest.Item) -> None:
    """Seed a test, so that its random numbers don't depend on the tests before it."""
    seed_global_generators(item, "call")


def seed_global_generators(item: pytest.Item, phase: str) -> None:
    """Seed Python, NumPy and torch from `--hypothesis-seed`.

    Each test and phase gets its own seed. With one for all, a fixture's training would equal a
    test's even if Quorum forgot to seed it.
    """
    session_seed = item.config.getoption("--hypothesis-seed")
    seed = zlib.crc32(f"{session_seed} {item.nodeid} {phase}".encode())
    random.seed(seed)
    np.random.seed(seed)
    # Importing torch takes seconds, which tests that don't use it shouldn't wait for.
    if torch := sys.modules.get("torch"):
        torch.default_generator.manual_seed(seed)


@pytest.fixture(scope="session")
def root() -> Path:
    """The repository's root."""
    return ROOT


@pytest.fixture(scope="session")
def real_data() -> RealData:
    """The folder of real files in QUORUM_REAL_DATA."""
    folder = os.environ.get("QUORUM_REAL_DATA", "")
    require(
        bool(folder) and Path(folder).is_dir(), "QUORUM_REAL_DATA names no folder: make test-data"
    )
    return RealData(Path(folder))


@pytest.fixture(scope="session")
def real_cubes(real_data: RealData) -> Path:
    """The folder of NODE21's cubes in QUORUM_REAL_DATA. It may hold only some patients."""
    return real_data.optional("node21")


@pytest.fixture(scope="session")
def tiny_run() -> Path:
    """A copy of the project in which the tiny configuration has run; treat it as read-only."""
    return made_once("tiny_run", run_tiny)


@pytest.fixture
def tiny_copy(tiny_run: Path, tmp_path: Path) -> Path:
    """A copy of the tiny run, including results, that may be changed."""
    return copy_folder(tiny_run, tmp_path / "project")


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A fresh copy of the project without results."""
    return copy_project(tmp_path / "project")


@pytest.fixture(scope="module")
def cohort(tmp_path_factory: pytest.TempPathFactory) -> Cohort:
    """Two small shards and a split."""
    from model_factory import make_cohort

    return make_cohort(tmp_path_factory.mktemp("cohort"))


@pytest.fixture(autouse=True, scope="module")
def keep_sigterm_of_the_module() -> Iterator[None]:
    """Restore SIGTERM's handler after trainings in a module's own fixtures."""
    with sigterm_kept():
        yield


@pytest.fixture(autouse=True)
def keep_sigterm() -> Iterator[None]:
    """Restore SIGTERM's handler after each test."""
    with sigterm_kept():
        yield


@pytest.fixture(autouse=True)
def download_cache() -> Iterator[Path]:
    """An empty cache of downloads for each test, instead of the user's."""
    folder = Path(os.environ["QUORUM_TESTS_SHARE"], "downloads", uuid.uuid4().hex)
    # The fixture `monkeypatch` would let a test undo this.
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("QUORUM_CACHE", str(folder))
        yield folder


@pytest.fixture(autouse=True)
def own_identifiers() -> Iterator[None]:
    """Let no test's DICOM identifiers be concealed in the messages of a later one."""
    yield
    forget_identifiers()
