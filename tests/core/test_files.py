"""Files are written completely or not at all."""

import errno
import hashlib
import os
import shutil
import signal
import subprocess
import sys

import pytest
from needs import require_dev_full

from quorum.core import files
from quorum.core.errors import InputError
from quorum.core.walking import list_data_files


def test_the_file_appears_only_at_the_end(tmp_path):
    path = tmp_path / "folder" / "table.csv"
    with files.atomic_file(path) as temporary:
        temporary.write_text("whole")
        assert not path.exists()
        assert temporary.parent == path.parent
    assert path.read_text() == "whole"
    assert os.listdir(path.parent) == ["table.csv"]


def test_an_error_leaves_the_old_file_and_nothing_else(tmp_path):
    path = tmp_path / "table.csv"
    path.write_text("old")
    with pytest.raises(RuntimeError, match="in the middle"), files.atomic_file(path) as temporary:
        temporary.write_text("half")
        raise RuntimeError("in the middle")
    assert path.read_text() == "old"
    assert os.listdir(tmp_path) == ["table.csv"]


def test_a_killed_jobs_temporary_file_is_removed_but_not_that_of_another_output(tmp_path):
    # A temporary file is named .<output>.<process id>.tmp<suffix>.
    (tmp_path / ".shard0.h5.123.tmp.h5").write_text("half")
    (tmp_path / ".shard01.h5.123.tmp.h5").write_text("another output's")
    with files.atomic_file(tmp_path / "shard0.h5") as temporary:
        temporary.write_text("whole")
    assert sorted(os.listdir(tmp_path)) == [".shard01.h5.123.tmp.h5", "shard0.h5"]


def test_two_processes_may_write_a_shared_file_at_once(tmp_path, monkeypatch):
    """As the processes of one training do with the key of its checkpoints."""
    path = tmp_path / "key.json"
    with files.atomic_file(path, is_shared=True) as first:
        first.write_text("same")
        monkeypatch.setattr("os.getpid", lambda: 0)  # the second writer is another process
        with files.atomic_file(path, is_shared=True) as second:
            second.write_text("same")
    assert path.read_text() == "same"
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize(
    ("error_number", "phrase"),
    [
        (errno.ENOSPC, "the disk filled up"),
        (errno.EDQUOT, "the disk filled up"),
        (errno.EACCES, "can't be read or written"),
        (errno.EROFS, "can't be read or written"),
    ],
)
def test_disk_trouble_becomes_one_sentence(tmp_path, error_number, phrase):
    path = tmp_path / "table.csv"
    with pytest.raises(InputError, match=phrase), files.atomic_file(path) as temporary:
        temporary.write_text("half")
        raise OSError(error_number, os.strerror(error_number))
    assert os.listdir(tmp_path) == []


def test_a_really_full_disk_is_reported_and_leaves_no_file(tmp_path):
    require_dev_full()
    path = tmp_path / "table.csv"
    with pytest.raises(InputError, match="filled up"), files.atomic_file(path) as temporary:
        os.symlink("/dev/full", temporary)
        with open(temporary, "w") as stream:
            stream.write("x" * 100)
    assert os.listdir(tmp_path) == []


def test_an_obscure_error_on_a_full_disk_is_reported_as_a_full_disk(tmp_path, monkeypatch):
    """torch.save only says `unexpected pos 576 vs 534`."""
    full_disk = shutil._ntuple_diskusage(total=9, used=9, free=0)
    monkeypatch.setattr(files.shutil, "disk_usage", lambda path: full_disk)
    with pytest.raises(InputError, match="filled up"), files.atomic_file(tmp_path / "model.pt"):
        raise RuntimeError("unexpected pos 576 vs 534")


def test_another_error_of_the_system_passes_through(tmp_path):
    with pytest.raises(FileNotFoundError), files.atomic_file(tmp_path / "table.csv"):
        pass  # Nothing is written, so there is no temporary file to rename.


def test_a_killed_writer_leaves_no_file_of_the_final_name(tmp_path, root):
    path = tmp_path / "table.csv"
    program = (
        "import sys, time\n"
        "from quorum.core.files import atomic_file\n"
        "with atomic_file(sys.argv[1]) as temporary:\n"
        "    temporary.write_text('half')\n"
        "    print('ready', flush=True)\n"
        "    time.sleep(60)\n"
    )
    child = subprocess.Popen(
        [sys.executable, "-c", program, str(path)],
        stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": str(root / "scripts")},
    )
    assert child.stdout.readline() == b"ready\n"
    child.send_signal(signal.SIGKILL)
    child.wait()
    assert not path.exists()


def test_digests_are_those_of_sha256(tmp_path):
    path = tmp_path / "file"
    content = b"abc" * 700_000  # 2 MB, so that the file is read in several blocks
    path.write_bytes(content)
    assert files.sha256_file(path) == hashlib.sha256(content).hexdigest()
    # FIPS 180-4, appendix B.1.
    assert files.sha256_text("abc").startswith("ba7816bf8f01cfea")


def test_a_file_browser_does_not_change_a_folders_digest(tmp_path):
    files.write_text(tmp_path / "images/a.png", "an image")
    digest = list_data_files(tmp_path)
    for name in (".DS_Store", "images/._a.png", "images/Thumbs.db"):
        (tmp_path / name).touch()
    assert list_data_files(tmp_path) == digest
    (tmp_path / "images/b.png").touch()
    assert list_data_files(tmp_path) != digest
