"""download_files: downloads from a local server, copies, and what must be refused."""

import gzip
import hashlib
import zipfile

import pytest
from publisher import serve_folder

from quorum.core.errors import InputError
from quorum.core.output_folders import MANIFEST_NAME
from quorum.results.papers.paper import PaperFiles
from scripts.download.download_files import download_files

CONTENTS = {"table.csv": b"a,b\n", "digits": b"0123", "eye1.png": b"left", "eye2.png": b"right"}


@pytest.fixture
def published(tmp_path):
    """A folder with a plain, a gzipped and a zipped download."""
    folder = tmp_path / "published"
    folder.mkdir()
    (folder / "table.csv").write_bytes(CONTENTS["table.csv"])
    (folder / "digits.gz").write_bytes(gzip.compress(CONTENTS["digits"]))
    with zipfile.ZipFile(folder / "eyes.zip", "w") as archive:
        archive.writestr("../../eye2.png", CONTENTS["eye2.png"])
        archive.writestr("inner/eye1.png", CONTENTS["eye1.png"])
        archive.writestr("readme.txt", "unwanted")
    return folder


@pytest.fixture
def url(published):
    """The address of a local server with the published files."""
    with serve_folder(published) as address:
        yield address


def files_at(url: str) -> PaperFiles:
    """Return a paper's downloads from a server: a plain file, a gzipped one, and a zip."""
    downloads = [
        {"url": f"{url}/{packed}", "names": [name], "sha256": hashlib.sha256(content).hexdigest()}
        for packed, name, content in [
            ("table.csv?download=1", "table.csv", b"a,b\n"),
            ("digits.gz", "digits", b"0123"),
            ("eyes.zip", "eye*.png", b"leftright"),
        ]
    ]
    return PaperFiles(licence="CC0", downloads=downloads)


def contents_of(folder) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.name != MANIFEST_NAME}


def test_downloads_are_unpacked_into_one_folder_and_nowhere_else(url, tmp_path):
    download_files(files=files_at(url), out_folder=tmp_path / "deep" / "out")
    assert contents_of(tmp_path / "deep" / "out") == CONTENTS
    # In the zip, this file's path leads out of the folder: ../../eye2.png.
    folders = {path.parent for path in tmp_path.rglob("eye2.png")}
    assert folders == {tmp_path / "deep" / "out"}


def test_another_study_downloads_only_what_no_longer_verifies(
    url, published, download_cache, tmp_path
):
    download_files(files=files_at(url), out_folder=tmp_path / "first")
    next(download_cache.rglob("table.csv")).write_text("damaged")
    (published / "eyes.zip").unlink()
    (published / "digits.gz").unlink()
    download_files(files=files_at(url), out_folder=tmp_path / "second")
    assert contents_of(tmp_path / "second") == CONTENTS


def test_a_cache_that_cannot_be_written_names_its_variable(url, published, monkeypatch, tmp_path):
    monkeypatch.setenv("QUORUM_CACHE", str(published / "table.csv"))
    with pytest.raises(InputError, match="QUORUM_CACHE"):
        download_files(files=files_at(url), out_folder=tmp_path / "out")


def test_a_copy_needs_no_network_whether_it_is_packed_or_not(published, tmp_path):
    files = files_at("http://127.0.0.1:1")
    download_files(files=files, copy=published, out_folder=tmp_path / "unpacked")
    download_files(files=files, copy=tmp_path / "unpacked", out_folder=tmp_path / "again")
    assert contents_of(tmp_path / "again") == CONTENTS


def test_an_unpacked_file_that_is_still_named_gz_is_accepted(published, tmp_path):
    (published / "digits.gz").write_bytes(CONTENTS["digits"])
    download_files(files=files_at("http://none"), copy=published, out_folder=tmp_path / "out")
    assert contents_of(tmp_path / "out") == CONTENTS


@pytest.mark.parametrize("is_copy", [False, True])
@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("digits.gz", gzip.compress(b"0124", mtime=0), "have the SHA-256"),
        ("digits.gz", gzip.compress(b"0123", mtime=0)[:-9], "can't be read"),
        ("eyes.zip", b"PK", "can't be read"),
    ],
    ids=["changed", "truncated", "no zip"],
)
def test_a_changed_or_damaged_file_is_refused_and_leaves_no_output(
    url, published, tmp_path, is_copy, name, content, message
):
    (published / name).write_bytes(content)
    copy = published if is_copy else None
    with pytest.raises(InputError, match=message):
        download_files(files=files_at(url), copy=copy, out_folder=tmp_path / "out")
    assert [path.name for path in tmp_path.iterdir()] == ["published"]


def test_a_missing_file_names_the_remedy(url, published, tmp_path):
    (published / "eyes.zip").unlink()
    with pytest.raises(InputError, match=r"answered 404.*download_files\.copies"):
        download_files(
            files=files_at(url), copy_setting="download_files.copies", out_folder=tmp_path / "out"
        )
    with pytest.raises(InputError, match="has none of the files"):
        download_files(files=files_at(url), copy=published, out_folder=tmp_path / "out")
