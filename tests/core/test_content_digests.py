"""Only contents change a digest, and an unchanged file isn't read twice."""

import os
import shutil
import time
from pathlib import Path

import pytest

from quorum.core import content_digests
from quorum.core.content_digests import content_digest
from quorum.core.files import write_text


@pytest.fixture
def data(tmp_path, monkeypatch) -> Path:
    """A folder whose files count as old enough for the cache."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(content_digests, "_TIME_RESOLUTION_S", 0)
    write_text("data/images/a.png", "image")
    write_text("data/labels.csv", "a,1")
    time.sleep(0.02)
    return Path("data")


def test_a_copy_has_the_same_digest_until_a_file_is_renamed(data):
    copy = shutil.copytree(data, Path("backup"), copy_function=shutil.copy)
    (copy / ".DS_Store").touch()
    assert content_digest([copy]) == content_digest([data])
    (copy / "images/a.png").rename(copy / "images/b.png")
    assert content_digest([copy]) != content_digest([data])


def test_an_edit_that_keeps_size_and_modification_time_is_noticed(data):
    before = content_digest([data])
    status = (data / "labels.csv").stat()
    (data / "labels.csv").write_text("a,0")
    os.utime(data / "labels.csv", ns=(status.st_atime_ns, status.st_mtime_ns))
    assert content_digest([data]) != before


def test_only_a_touched_file_is_read_again(data, monkeypatch):
    content_digest([data])
    read_paths = []
    monkeypatch.setattr(content_digests, "sha256_file", read_paths.append)
    (data / "labels.csv").touch()
    content_digest([data])
    assert set(read_paths) == {data / "labels.csv"}


def test_a_pipe_a_broken_link_and_a_damaged_cache_do_no_harm(data):
    os.mkfifo(data / "pipe")
    (data / "link").symlink_to("nowhere")
    before = content_digest([data])
    (cache,) = Path(".snakemake/content_digests").iterdir()
    cache.write_text("[1]")
    assert content_digest([data]) == before
