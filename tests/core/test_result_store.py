"""Entries of the store are atomic and checked, whoever writes and reads at the same time."""

import errno
import multiprocessing
import os
import random
import time
from pathlib import Path
from unittest.mock import Mock

import pytest

from quorum.core.store import ResultStore

STORE = ResultStore(Path("results/saved_shards"))
FILES = {"shard.h5": Path("shard.h5"), "table.csv": Path("table.csv")}


@pytest.fixture(autouse=True)
def outputs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    FILES["shard.h5"].write_bytes(random.randbytes(10**6))
    FILES["table.csv"].write_text("a\n1\n")
    Path("table.csv-metadata.json").write_text("{}")


def put_for_ever():
    while True:
        STORE.put("label", "key", "shard00", FILES)


def test_large_files_are_linked_and_an_edited_table_harms_no_entry():
    entry = STORE.put("label", "key", "shard00", FILES)
    FILES["table.csv"].write_text("edited")
    assert entry.is_intact()
    entry.restore({name: "new" / path for name, path in FILES.items()})
    assert Path("new/shard.h5").samefile("shard.h5")
    assert Path("new/table.csv").read_text() == "a\n1\n"
    assert Path("new/table.csv-metadata.json").is_file()


def test_without_hard_links_files_are_copied_and_stay_private(monkeypatch):
    monkeypatch.setattr(os, "link", Mock(side_effect=OSError(errno.EXDEV, "another disk")))
    FILES["shard.h5"].chmod(0o600)
    copy = STORE.put("label", "key", "shard00", FILES).files["shard.h5"]
    assert copy.read_bytes() == FILES["shard.h5"].read_bytes()
    assert copy.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_text("a\n2\n")])
def test_a_damaged_entry_is_noticed(damage):
    entry = STORE.put("label", "key", "shard00", FILES)
    damage(entry.files["table.csv"])
    assert not entry.is_intact()


def test_a_study_finds_the_entries_of_the_others_after_its_own():
    other = ResultStore(Path("results/studies/other/saved_shards"))
    theirs = other.put("label", "key", "shard00", FILES)
    (other.root.parent / "source.json").touch()
    ours = STORE.put("label", "key", "shard00", FILES)
    assert STORE.find("shard00") == [ours, theirs]
    assert STORE.find("shard01") == []


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_jobs_that_are_killed_while_they_write_the_same_entry_leave_only_whole_ones():
    num_interrupted = 0
    for _ in range(200):
        jobs = [multiprocessing.get_context("fork").Process(target=put_for_ever) for _ in range(2)]
        for job in jobs:
            job.start()
        time.sleep(random.uniform(0.01, 0.03))
        for job in jobs:
            assert job.is_alive()
            job.kill()
            job.join()
        num_interrupted += len(list(STORE.root.glob("*/.*.tmp")))
        STORE.remove_unfinished()
        if num_interrupted >= 10 and len(STORE.own()) >= 10:
            break

    assert num_interrupted >= 10
    assert {entry.folder for entry in STORE.own()} == set(STORE.root.glob("*/*"))
    for entry in STORE.own():
        assert entry.is_intact()
        assert entry.files.keys() >= FILES.keys()
