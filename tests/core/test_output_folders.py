"""An output folder belongs to its user."""

import errno
import itertools
import json
import os
import shutil
import stat

import pytest
from failing_disk import content_of

from quorum.core.errors import InputError
from quorum.core.files import sha256_text, write_text
from quorum.core.output_folders import (
    MANIFEST_NAME,
    UNFINISHED_NAME,
    atomic_folder,
    check_output_folder,
    fill_folder,
    find_users_files,
)


def fill(folder, text="new", names=("index.html", "masks/a.nii")):
    with fill_folder(folder) as staging:
        for name in names:
            write_text(staging / name, text)


@pytest.fixture
def earlier_output(tmp_path):
    """A folder that Quorum wrote, with old.txt and index.html."""
    with fill_folder(tmp_path / "assets") as temporary:
        (temporary / "old.txt").write_text("old")
        (temporary / "index.html").write_text("old")
    return tmp_path / "assets"


def test_the_folder_keeps_its_permissions_and_the_users_files_but_no_stale_one(earlier_output):
    fill(earlier_output, names=["index.html", "maps/a/left.nii"])
    earlier_output.chmod(0o750)
    (earlier_output / "index.html").chmod(0o600)
    write_text(earlier_output / "masks/mine.nii", "own")
    before = earlier_output.stat()
    fill(earlier_output)
    after = earlier_output.stat()
    assert (after.st_ino, after.st_mode) == (before.st_ino, before.st_mode)
    assert stat.S_IMODE((earlier_output / "index.html").stat().st_mode) == 0o600
    assert set(os.listdir(earlier_output)) == {"index.html", "masks", MANIFEST_NAME}
    assert content_of(earlier_output / "masks") == {"a.nii": b"new", "mine.nii": b"own"}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may choose any group")
def test_a_replaced_file_keeps_its_group_and_a_new_one_inherits_the_folders(earlier_output):
    os.chown(earlier_output / "index.html", -1, 77)
    os.chown(earlier_output, -1, 78)
    earlier_output.chmod(0o2770)
    fill(earlier_output)
    assert (earlier_output / "index.html").stat().st_gid == 77
    assert (earlier_output / "masks/a.nii").stat().st_gid == 78


def test_the_working_directory_is_filled_and_nothing_is_written_beside_it(tmp_path, monkeypatch):
    (tmp_path / "out").mkdir()
    monkeypatch.chdir(tmp_path / "out")
    os.utime(tmp_path, ns=(0, 0))
    fill(".")
    assert "index.html" in os.listdir()
    assert tmp_path.stat().st_mtime_ns == 0


def test_a_rules_folder_appears_only_when_it_is_complete(tmp_path):
    with atomic_folder(tmp_path / "out") as staging:
        (staging / "a.csv").touch()
        assert not (tmp_path / "out").exists()
    assert set(content_of(tmp_path)) == {"out", "out/a.csv", f"out/{MANIFEST_NAME}"}


def test_a_check_leaves_no_folder_and_refuses_that_of_the_inputs(tmp_path):
    check_output_folder(tmp_path / "new/out", source=tmp_path)
    assert not os.listdir(tmp_path)
    with pytest.raises(InputError, match="both the inputs and the outputs"):
        check_output_folder(tmp_path, source=tmp_path)


@pytest.mark.parametrize("lock_error", [None, errno.ENOLCK])
def test_a_second_command_stops_and_leaves_the_first_alone(tmp_path, monkeypatch, lock_error):
    def fail(*_):
        raise OSError(lock_error, "this file system has no locks")

    if lock_error:
        monkeypatch.setattr("fcntl.flock", fail)
    with fill_folder(tmp_path / "out") as staging:
        (staging / "first.csv").touch()
        for _ in range(2):
            with pytest.raises(InputError, match="another command is writing"):
                fill(tmp_path / "out")
    assert set(os.listdir(tmp_path / "out")) == {"first.csv", MANIFEST_NAME}


def test_after_a_kill_at_any_point_no_outputs_are_mixed_and_the_command_recovers(
    tmp_path, earlier_output, monkeypatch
):
    """A copy of the folder before each change is what a kill at that moment would leave."""
    numbers = itertools.count()

    def after_a_copy(change):
        def changed(*args, **kwargs):
            shutil.copytree(earlier_output, tmp_path / f"killed/{next(numbers)}")
            change(*args, **kwargs)

        return changed

    with monkeypatch.context() as patch:
        for name in ("replace", "unlink", "rmdir"):
            patch.setattr(os, name, after_a_copy(getattr(os, name)))
        fill(earlier_output)

    assert next(numbers) > 10
    for killed in (tmp_path / "killed").iterdir():
        visible = [text for name, text in content_of(killed).items() if text and name[0] != "."]
        assert len(set(visible)) <= 1
        if (killed / MANIFEST_NAME).exists() or (killed / "index.html").exists():
            assert len(visible) == 2
        fill(killed)
        assert content_of(killed) == content_of(earlier_output)


@pytest.mark.parametrize("link", ["masks", "index.html", UNFINISHED_NAME])
def test_nothing_is_written_through_a_link(tmp_path, link):
    write_text(tmp_path / "elsewhere/staging/thesis.txt", "own")
    (tmp_path / "out").mkdir()
    (tmp_path / "out" / link).symlink_to(tmp_path / "elsewhere")
    before = content_of(tmp_path)
    with pytest.raises(InputError, match=link):
        fill(tmp_path / "out")
    assert content_of(tmp_path) == before


def test_a_forged_unfinished_move_writes_nothing_outside_the_folder(tmp_path):
    write_text(tmp_path / "out" / UNFINISHED_NAME / "staging/code/__pycache__/a.pyc", "harm")
    write_text(tmp_path / "out" / UNFINISHED_NAME / "new.json", "{}")
    (tmp_path / "out/code").symlink_to(tmp_path)
    with pytest.raises(InputError, match="is a link"):
        fill(tmp_path / "out")
    assert os.listdir(tmp_path) == ["out"]


def test_a_colleagues_subfolder_stops_the_command_before_any_change(earlier_output, monkeypatch):
    (earlier_output / "masks").mkdir()
    monkeypatch.setattr(os, "access", lambda path, _: os.path.basename(path) != "masks")
    before = content_of(earlier_output)
    with pytest.raises(InputError, match="masks can't be written"):
        fill(earlier_output)
    assert content_of(earlier_output) == before


def test_a_forged_manifest_deletes_nothing_outside_the_folder(tmp_path):
    thesis = tmp_path / "thesis.txt"
    thesis.write_text("own")
    forged = dict.fromkeys(["../thesis.txt", str(thesis), "index.html"], sha256_text("own"))
    write_text(tmp_path / "out" / MANIFEST_NAME, json.dumps(forged))
    write_text(tmp_path / "out/index.html", "own")
    fill(tmp_path / "out")
    assert thesis.exists()


def test_an_error_while_writing_a_folder_leaves_the_old_one(tmp_path, earlier_output):
    with pytest.raises(RuntimeError), fill_folder(earlier_output) as temporary:
        (temporary / "index.html").write_text("new")
        raise RuntimeError
    assert set(os.listdir(earlier_output)) == {"old.txt", "index.html", MANIFEST_NAME}
    assert os.listdir(tmp_path) == ["assets"]


@pytest.mark.parametrize("name", ["masks", "masks/mine.nii", "old.txt", "index.html"])
def test_a_users_file_survives_even_if_saved_during_the_run(earlier_output, name):
    path = earlier_output / name
    with pytest.raises(InputError, match=name), fill_folder(earlier_output) as new:
        (new / "index.html").touch()
        write_text(new / "masks/mine.nii", "new")
        path.parent.mkdir(exist_ok=True)
        path.write_text("own")
    assert path.read_text() == "own"


def test_another_commands_output_is_not_replaced(earlier_output):
    with pytest.raises(InputError, match="kind"), fill_folder(earlier_output) as new:
        (new / "findings.csv").touch()


def test_a_file_is_not_replaced_by_a_folder(earlier_output):
    path = earlier_output / "old.txt"
    with pytest.raises(InputError, match="is a file"), fill_folder(path):
        pass


def test_a_link_to_an_output_folder_stays(tmp_path, earlier_output):
    (tmp_path / "link").symlink_to(earlier_output)
    with fill_folder(tmp_path / "link") as temporary:
        (temporary / "index.html").touch()
    assert (earlier_output / "index.html").read_text() == ""


def test_folders_with_similar_names_can_be_written_at_once(tmp_path):
    with atomic_folder(tmp_path / "1.2") as first:
        with atomic_folder(tmp_path / "1"):
            pass
        assert first.is_dir()


def test_added_and_edited_files_are_the_users_but_a_touched_one_is_not(earlier_output):
    (earlier_output / ".snakemake_timestamp").touch()
    (earlier_output / "old.txt").touch()
    assert find_users_files(earlier_output) == []
    (earlier_output / "old.txt").write_text("own")
    (earlier_output / "notes.txt").touch()
    assert [path.name for path in find_users_files(earlier_output)] == ["notes.txt", "old.txt"]
