"""A study's copy of an archive follows the archive, and loses nothing of the user's."""

import stat
import zipfile
from pathlib import Path

import pytest

from quorum.cases.given_archives import kept_unpacked
from quorum.core.errors import InputError
from quorum.core.walking import list_data_files


@pytest.fixture(autouse=True)
def working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def pack(name, files):
    Path(name).parent.mkdir(exist_ok=True)
    with zipfile.ZipFile(name, "w") as archive:
        for path, text in files.items():
            archive.writestr(path, text)
    return Path(name)


def content(folder):
    return {name: (folder / name).read_text() for name in list_data_files(folder)}


def test_it_is_unpacked_once_and_again_after_a_change_and_the_users_files_stay():
    folder = kept_unpacked(pack("liver.ZIP", {"top/top/a.txt": "1", "top/b.txt": "2"}))
    assert (folder.name, content(folder)) == ("liver", {"top/a.txt": "1", "b.txt": "2"})
    (folder / "quorum.yaml").write_text("mine")
    written = (folder / "b.txt").stat()
    assert kept_unpacked(Path("liver.ZIP").absolute()) == folder
    assert (folder / "b.txt").stat().st_ctime_ns == written.st_ctime_ns

    assert kept_unpacked(pack("liver.ZIP", {"c.txt": "3", "d.txt": "4"})) == folder
    assert content(folder) == {"c.txt": "3", "d.txt": "4", "quorum.yaml": "mine"}


def test_an_edited_file_or_a_damaged_archive_leaves_the_copy_as_it_is():
    folder = kept_unpacked(pack("data.zip", {"a.txt": "1", "b.txt": "2"}))
    (folder / "a.txt").write_text("corrected")
    with pytest.raises(InputError, match="was edited"):
        kept_unpacked(pack("data.zip", {"a.txt": "3", "b.txt": "4"}))
    Path("data.zip").write_bytes(Path("data.zip").read_bytes()[:40])
    with pytest.raises(InputError, match="complete zip"):
        kept_unpacked(Path("data.zip"))
    assert content(folder) == {"a.txt": "corrected", "b.txt": "2"}


def test_namesakes_stay_apart_and_a_private_archive_stays_private():
    first, second = (pack(f"{site}/data.zip", {"a.txt": site}) for site in ("one", "two"))
    second.chmod(0o600)
    folders = [kept_unpacked(first), kept_unpacked(second)]
    assert list(map(content, folders)) == [{"a.txt": "one"}, {"a.txt": "two"}]
    assert stat.S_IMODE(folders[1].parent.stat().st_mode) == 0o700
