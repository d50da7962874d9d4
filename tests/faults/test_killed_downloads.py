"""A run over three shards, killed at random times, ends with the same cubes and nothing else.

Synthetic series are stored under the index's keys on a local S3 server. Either Snakemake is killed,
whose job continues, or a job. The next run is started as by `make run`.
"""

import contextlib
import random
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import NamedTuple

import fake_series
import h5py
import numpy as np
import psutil
import pytest
from annotation_factory import real_tables
from s3_server import s3_server
from workflow_copy import copy_project, environment_of

from quorum.core.store import SAVED_SHARDS
from quorum.core.tables import read_table
from quorum.jobs.edited_files import EDITED

# One patient per shard, with thin slabs.
PATIENTS = ["LIDC-IDRI-0037", "LIDC-IDRI-0504", "LIDC-IDRI-0507"]
TARGETS = [f"results/make_samples/shard0{number}.h5" for number in range(3)]
SHARD_RULES = ("download_images", "check_images", "make_samples")
CONFIG = """\
source: {{kind: idc, endpoint: "{endpoint}", index: "{index}", concurrent_shards: 1}}
select_nodules: {{num_patients: null, patients: {patients}}}
plan_shards: {{num_shards: 3}}
"""


class FinishedRun(NamedTuple):
    project: Path
    duration_s: float
    cubes: dict[tuple[str, str], np.ndarray]
    names: set[str]
    shards_on_disk: list[int]


@pytest.fixture(scope="module")
def finished(tmp_path_factory):
    """A project whose three shards were made without interruption, its duration and its content."""
    folder = tmp_path_factory.mktemp("killed")
    tables = real_tables()
    series = read_table(tables["series"], "series")
    series = series[series["patient_id"].isin(PATIENTS)]
    folders = fake_series.write_slabs(folder / "drawn", series, tables)
    fake_series.write_index(folder / "index.parquet", folders)
    project = copy_project(folder / "project")
    with s3_server() as endpoint:
        fake_series.move_to_server(endpoint, folders)
        text = CONFIG.format(endpoint=endpoint, index=folder / "index.parquet", patients=PATIENTS)
        (project / "config" / "three.yaml").write_text(text)
        finish(project, ["results/plan_shards/shards.csv"])
        started = time.monotonic()
        on_disk = []
        is_over = threading.Event()
        watcher = threading.Thread(target=watch_shards, args=(project, on_disk, is_over))
        watcher.start()
        finish(project)
        seconds = time.monotonic() - started
        is_over.set()
        watcher.join()
        yield FinishedRun(project, seconds, cubes_of(project), names_in(project), on_disk)


def watch_shards(project, on_disk: list[int], is_over: threading.Event):
    """Append to `on_disk` how many shards have images on the disk, every 5 ms until `is_over`."""
    results = project / "results"
    while not is_over.wait(0.005):
        published = {path.name for path in results.glob("download_images/shard0?")}
        coming = {path.name for path in results.glob(".partial/shard0?")}
        on_disk.append(len(published | coming))


def start(project, targets=TARGETS) -> subprocess.Popen:
    """Start the same command as `make run`."""
    return subprocess.Popen(
        [sys.executable, "-m", "quorum", "train", *targets, "--configfile", "config/three.yaml"],
        cwd=project,
        env=environment_of({"PYTHONPATH": str(project / "scripts")}),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def finish(project, targets=TARGETS) -> str:
    """Run the workflow to its end, which must succeed; return its output."""
    process = start(project, targets)
    output, _ = process.communicate(timeout=600)
    assert process.returncode == 0, output[-4000:]
    return output


def kill_something(process, generator: random.Random) -> str:
    """Kill Snakemake or one of its jobs, at random; return its name, or "" if none was left."""
    victims = []
    with contextlib.suppress(psutil.Error):
        for child in psutil.Process(process.pid).children(recursive=True):
            argv = child.cmdline()
            if "snakemake" in argv[:3]:
                victims.append(("snakemake", child))
            elif len(argv) > 1 and argv[1].startswith("scripts/"):
                victims.append((argv[1], child))
    if not victims:
        return ""
    name, victim = generator.choice(victims)
    with contextlib.suppress(psutil.Error):
        victim.send_signal(signal.SIGKILL)
        return name
    return ""


def cubes_of(project) -> dict[tuple[str, str], np.ndarray]:
    """Return all arrays of the three shards, by shard and name."""
    cubes = {}
    for target in TARGETS:
        with h5py.File(project / target) as shard:
            for name, data in shard.items():
                cubes[target, name] = data[()]
    return cubes


def names_in(project) -> set[str]:
    """Return the names below the results folder, except logs, timings and copies of edits."""
    results = project / "results"
    names = {str(path.relative_to(results)) for path in results.rglob("*")}
    # A killed Snakemake doesn't record a job's end, so that job's tables are kept as if edited.
    return {name for name in names if not name.startswith(("logs", "benchmarks", EDITED))}


def kill_and_compare(finished, folder, *, num_kills: int, seed: int):
    """Kill runs at random times; after every third kill and the last, let one finish.

    Its files and cubes must be those of `finished`. Then the shards are removed, to start over.
    """
    copy = folder / "project"
    generator = random.Random(seed)
    killed = []
    shutil.copytree(finished.project, copy, symlinks=True)
    remove_shards(copy)
    while len(killed) < num_kills:
        process = start(copy)
        time.sleep(generator.uniform(0.1, 0.9) * finished.duration_s)
        if name := kill_something(process, generator):
            killed.append(name)
        process.communicate(timeout=600)
        has_ended_by_itself = not name
        if has_ended_by_itself or len(killed) % 3 == 0 or len(killed) == num_kills:
            output = finish(copy)
            assert names_in(copy) == finished.names, f"{killed}\n{output[-4000:]}"
            cubes = cubes_of(copy)
            assert cubes.keys() == finished.cubes.keys()
            for key, values in finished.cubes.items():
                equal_nan = values.dtype.kind == "f"
                assert np.array_equal(cubes[key], values, equal_nan=equal_nan), (key, killed)
            remove_shards(copy)
    print(f"{num_kills} kills: {killed}")


def remove_shards(copy):
    """Remove everything made for the three shards."""
    for name in (*SHARD_RULES, SAVED_SHARDS):
        shutil.rmtree(copy / "results" / name)


@pytest.mark.release
def test_random_kills_end_with_the_same_cubes(finished, tmp_path):
    kill_and_compare(finished, tmp_path, num_kills=4, seed=30)


@pytest.mark.release
def test_only_one_shards_images_are_on_the_disk_at_a_time_and_none_at_the_end(finished):
    assert not list((finished.project / "results").rglob("*.dcm"))
    assert max(finished.shards_on_disk) == 1


@pytest.mark.release
def test_planning_the_same_shards_again_downloads_none_of_them(finished, tmp_path):
    shutil.copytree(finished.project, tmp_path / "project", symlinks=True)
    estimate = tmp_path / "project" / "results" / "plan_shards" / "shards.csv"
    before = estimate.stat().st_mtime_ns
    finish(tmp_path / "project", [*TARGETS, "--forcerun", "plan_shards"])
    assert estimate.stat().st_mtime_ns > before
    logs = tmp_path.glob("project/results/logs/download_images/*.log")
    assert ["nothing is downloaded" in log.read_text() for log in logs] == [True] * len(TARGETS)
