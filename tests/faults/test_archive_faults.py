"""Downloads through the NBIA REST API: faults of the server and of its zips."""

import zipfile

import pytest
from dicom_factory import write_series
from download_inputs import RemoteShard
from nbia_server import archive, make_zip

from quorum.core.errors import InputError

UID = "1.2.826.0.1.3680043.8.498.8"
NUM_FILES = 3
ALWAYS = 10_000  # more responses than any test asks for
MIB = 1 << 20


@pytest.fixture
def server():
    with archive() as running:
        yield running


@pytest.fixture
def shard(server, tmp_path, monkeypatch):
    """One series in the archive, and the tables that list it."""
    monkeypatch.setattr("quorum.core.http._FIRST_PAUSE_S", 0.01)
    paths = write_series(tmp_path / "source", [0.0, 1.0, 2.0], SeriesInstanceUID=UID)
    server.series[UID] = {path.name: path.read_bytes() for path in sorted(paths)}
    shard = RemoteShard(tmp_path / "work")
    shard.add(UID, tmp_path / "source")
    shard.endpoint = server.endpoint
    return shard


def run_download(shard, attempts=3, stall_s=1):
    shard.download(source="tcia", attempts=attempts, stall_s=stall_s)


def count_files(shard) -> int:
    """Return the number of downloaded files, after asserting that there are no stray ones."""
    assert shard.stray_files() == []
    return len(shard.digests())


def first_half(body, uid):
    return body[: len(body) // 2]


def maintenance_page(body, uid):
    return b"<html>down for maintenance</html>"


def without_hashes(body, uid):
    return body.replace(b"md5hashes.csv", b"md5hashes.tsv")


def with_one_byte_changed(body, uid):
    """Return a zip with one byte inverted, well inside its first DICOM file."""
    offset = body.index(b"DICM") + 3000
    return body[:offset] + bytes([body[offset] ^ 0xFF]) + body[offset + 1 :]


TEMPORARY = {
    "500": lambda body, uid: 500,
    "503": lambda body, uid: 503,
    "a page": maintenance_page,
    "zip cut in the middle": first_half,
    "empty answer": lambda body, uid: b"",
    "one byte changed": with_one_byte_changed,
    "no MD5 list": without_hashes,
}


@pytest.mark.parametrize("name", TEMPORARY)
def test_after_a_temporary_fault_of_the_archive_all_files_are_downloaded(server, shard, name):
    server.spoil(TEMPORARY[name])
    run_download(shard)
    assert count_files(shard) == NUM_FILES


def test_a_stalled_archive_is_asked_again(server, shard):
    # The server pauses in mid-response for longer than the client waits.
    server.spoil(lambda body, uid: body, stall_s=5.0)
    run_download(shard, stall_s=0.5)
    assert count_files(shard) == NUM_FILES


@pytest.mark.parametrize("file_index", range(NUM_FILES))
def test_a_wrong_md5_of_any_one_file_fails_the_download(server, shard, file_index):
    """The download fails if the zip lists a wrong MD5 for just one file, whichever it is."""
    files = server.series[UID]
    name = list(files)[file_index]
    with_wrong_md5 = make_zip(files, hashes={name: "0" * 32})
    server.spoil(lambda body, uid: with_wrong_md5, times=ALWAYS)
    with pytest.raises(InputError, match=f"{name} is damaged: it has a different MD5"):
        run_download(shard, attempts=1)


def test_a_member_that_leaves_the_folder_is_refused(server, shard, tmp_path):
    first = next(iter(server.series[UID].values()))
    server.spoil(lambda body, uid: make_zip({"../../escape.dcm": first}), times=ALWAYS)
    with pytest.raises(InputError, match=r"contains the file name '\.\./\.\./escape\.dcm'"):
        run_download(shard)
    assert not list(tmp_path.rglob("escape.dcm"))


def test_a_zip_bomb_is_refused_before_it_is_unpacked(server, shard, tmp_path):
    bomb = make_zip({"1-001.dcm": bytes(200 * MIB)}, compression=zipfile.ZIP_DEFLATED)
    assert len(bomb) < MIB
    server.spoil(lambda body, uid: bomb, times=ALWAYS)
    with pytest.raises(InputError, match="unpacks to more than"):
        run_download(shard, attempts=1)
    assert sum(path.stat().st_size for path in (tmp_path / "work").rglob("*.dcm")) < MIB


def test_a_response_much_larger_than_the_series_is_refused(server, shard):
    server.spoil(lambda body, uid: body + bytes(40 * MIB), times=ALWAYS)
    with pytest.raises(InputError, match="sends more than"):
        run_download(shard, attempts=1)


def test_a_series_that_the_archive_lacks_is_an_error(server, shard):
    server.series = {}
    with pytest.raises(InputError, match="lists no images"):
        run_download(shard, attempts=1)


def test_a_series_with_fewer_images_than_in_the_index_is_an_error(server, shard):
    server.series[UID].popitem()
    with pytest.raises(InputError, match=r"lists 2 images of the series, but the index .* 3"):
        run_download(shard, attempts=1)


def test_a_series_of_another_size_than_in_the_index_is_an_error(shard):
    shard.rows[0]["num_bytes"] += 1
    with pytest.raises(InputError, match=r"lists \d+ bytes .*, but the index"):
        run_download(shard, attempts=1)
