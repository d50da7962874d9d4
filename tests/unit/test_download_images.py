"""Downloading one shard from a local server: complete or not at all, one-line errors."""

import errno
import os
import signal
import subprocess
import sys
import time
from argparse import Namespace

import download_images
import pandas as pd
import pytest
from dicom_factory import edit, write_series
from download_inputs import SHARD, Stand, content, strays, write_inputs
from s3_server import client, s3_server
from workflow_copy import ROOT

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.sources.manifest import check_listing, doubled_instance, inspect_file
from quorum.sources.s3 import bucket_url
from quorum.sources.shard_download import Progress, only_job
from quorum.sources.transfers import HttpClient, StoredFile, TransferError

# Headers are damaged on purpose: a warning for each would hide the actual failure.
pytestmark = pytest.mark.filterwarnings("ignore:::pydicom")

UID = "1.2.826.0.1.3680043.8.498.5"
Z_MM = [0.0, 2.5, 5.0]


@pytest.fixture(scope="module")
def endpoint():
    with s3_server(5771) as address:
        yield address


@pytest.fixture
def stand(endpoint, tmp_path, monkeypatch):
    """Two series on the server, only for this test."""
    monkeypatch.setattr("quorum.sources.download.FIRST_PAUSE_S", 0.01)
    stand = Stand(tmp_path / "work", endpoint)
    for number in range(2):
        uid = f"{UID}.{time.monotonic_ns()}.{number + 1}"
        write_series(tmp_path / "source" / uid, Z_MM, SeriesInstanceUID=uid)
        stand.add(uid, tmp_path / "source" / uid)
    return stand


def run(stand, **changes):
    download_images.main(write_inputs(stand, **{"attempts": 1, "stall_s": 5, **changes}))


def test_a_shard_comes_whole_with_manifest_and_index(stand):
    run(stand)
    assert len(content(stand)) == 6
    assert strays(stand) == []
    assert not (stand.folder / "results" / ".partial").exists()
    manifest = read_table(stand.folder / "results" / f"{SHARD}.manifest.csv", "manifest")
    assert sorted(manifest["z_mm"])[::2] == Z_MM
    assert manifest["sop_instance_uid"].is_unique
    files = read_table(stand.folder / "results" / f"{SHARD}.csv", "files")
    assert set(files["data_kind"]) == {"scan"}
    assert (files["images_uid"] == files["series_uid"]).all()
    assert files["num_bytes"].sum() == sum(row["num_bytes"] for row in stand.rows)
    assert all((ROOT / path).is_file() for path in files["path"])


def test_an_empty_shard_is_an_empty_folder(endpoint, tmp_path):
    stand = Stand(tmp_path, endpoint)
    run(stand)
    assert content(stand) == {}
    assert (tmp_path / "results" / SHARD).is_dir()


def test_a_second_run_fetches_nothing(stand, monkeypatch):
    run(stand)
    before = content(stand)
    os.replace(stand.folder / "results" / SHARD, stand.folder / "kept")
    partial = stand.folder / "results" / ".partial" / SHARD
    partial.parent.mkdir()
    os.replace(stand.folder / "kept", partial)
    monkeypatch.setattr(HttpClient, "fetch", None)
    run(stand)
    assert content(stand) == before


def test_a_verified_file_that_was_damaged_since_is_fetched_again(stand, monkeypatch):
    run(stand)
    before = content(stand)
    partial = stand.folder / "results" / ".partial" / SHARD
    partial.parent.mkdir()
    os.replace(stand.folder / "results" / SHARD, partial)
    path = sorted(partial.rglob("*.dcm"))[2]
    data = path.read_bytes()
    path.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
    fetched, fetch = [], HttpClient.fetch

    def note(self, url, place, **more):
        fetched.append((place.parent.name, place.name))
        fetch(self, url, place, **more)

    monkeypatch.setattr(HttpClient, "fetch", note)
    run(stand)
    assert content(stand) == before
    assert fetched == [(path.parent.name, path.name)]


def test_a_job_whose_run_has_died_leaves_its_series_for_the_next(stand, monkeypatch):
    class Dead:
        def is_running(self):
            return False

    monkeypatch.setattr("quorum.sources.shard_download.starting_run", Dead)
    with pytest.raises(InputError, match="the run that started this job has died"):
        run(stand)
    assert not (stand.folder / "results" / SHARD).exists()
    assert not (stand.folder / "results" / f"{SHARD}.csv").exists()
    monkeypatch.setattr("quorum.sources.shard_download.starting_run", lambda: None)
    monkeypatch.setattr(HttpClient, "fetch", None)
    run(stand)
    assert len(content(stand)) == 6


@pytest.mark.slow
def test_its_child_dies_with_a_killed_job_and_the_next_one_goes_on(stand):
    words = [sys.executable, ROOT / "scripts" / "download_images.py", *write_inputs(stand)]
    for wait_s in (0.9, 1.3, 1.7):
        process = subprocess.Popen(
            [str(word) for word in words], stderr=subprocess.DEVNULL, start_new_session=True
        )
        time.sleep(wait_s)
        process.send_signal(signal.SIGKILL)
        process.wait()
        time.sleep(0.2)
        left = subprocess.run(["pgrep", "-f", str(stand.folder)], capture_output=True, text=True)
        assert left.stdout == ""
    run(stand)
    assert len(content(stand)) == 6
    assert strays(stand) == []


def test_a_table_that_a_killed_job_half_wrote_is_removed(stand):
    left = stand.folder / "results" / f".{SHARD}.manifest.csv.1234.tmp.csv"
    left.parent.mkdir(parents=True)
    left.write_text("series_uid,")
    run(stand)
    assert strays(stand) == []


def test_a_series_that_the_index_lacks(stand):
    flags = write_inputs(stand)
    path = stand.folder / "series.csv"
    lines = path.read_text().splitlines(keepends=True)
    path.write_text("".join(lines[:-1]))
    with pytest.raises(InputError, match=r"1 series of .* are not in the index"):
        download_images.main(flags)


@pytest.mark.parametrize("uid", ["../../etc", "1..2", "1.02", "", "1" * 65, "1.2/3"])
def test_a_uid_that_is_none_is_no_path(endpoint, tmp_path, uid):
    write_series(tmp_path / "source", Z_MM)
    stand = Stand(tmp_path / "work", endpoint)
    stand.add(uid or "x", tmp_path / "source")
    with pytest.raises(InputError, match="contains the UID"):
        run(stand)
    made = {path.name for path in (tmp_path / "work").rglob("*")}
    assert "etc" not in made
    assert not list((tmp_path / "work").rglob("*.dcm"))


@pytest.mark.parametrize("place", ["../..", "a b", "x'; rm -rf y", ""])
def test_a_place_that_is_none_is_refused(stand, place):
    row = stand.rows[0]
    row["crdc_series_uuid"] = place or "-"
    with pytest.raises(InputError, match="as the location of the series"):
        run(stand)


def test_an_unknown_bucket(stand):
    for row in stand.rows:
        row["bucket"] = "no-such-bucket"
    with pytest.raises(InputError, match="NoSuchBucket"):
        run(stand)


def test_files_or_bytes_that_the_index_does_not_tell(stand):
    stand.rows[0]["num_bytes"] += 1
    with pytest.raises(InputError, match=r"lists \d+ bytes, but the index"):
        run(stand)
    stand.rows[0]["num_bytes"] -= 1
    stand.rows[0]["num_instances"] += 1
    with pytest.raises(InputError, match="lists 3 files, but the index 4"):
        run(stand)


@pytest.mark.parametrize(
    ("content_of", "words"),
    [
        (lambda data: b"", "0 bytes"),
        (lambda data: b"<html>no</html>", "not a readable DICOM"),
        (lambda data: data[:300], "not a readable DICOM"),
    ],
    ids=["empty", "page", "cut in the header"],
)
def test_an_object_that_is_no_dicom(stand, endpoint, tmp_path, content_of, words):
    row = stand.rows[0]
    path = sorted((tmp_path / "source" / row["series_uid"]).glob("*.dcm"))[0]
    data = content_of(path.read_bytes())
    row["num_bytes"] += len(data) - path.stat().st_size
    key = f"{row['crdc_series_uuid']}/{path.name}"
    client(endpoint).put_object(Bucket=row["bucket"], Key=key, Body=data, ACL="public-read")
    with pytest.raises(InputError, match=words):
        run(stand)
    done = stand.folder / "results" / ".partial" / SHARD
    came = {
        row["series_uid"]: len(list((done / row["series_uid"]).iterdir())) for row in stand.rows
    }
    assert sorted(came.values()) == [2, 3]


def test_a_header_that_claims_a_giant_takes_no_memory(tmp_path):
    path = write_series(tmp_path, [0.0], SeriesInstanceUID=UID)[0]
    edit(path, Rows=65535, Columns=65535, NumberOfFrames=10000)
    record = inspect_file(path, StoredFile(path.name, path.stat().st_size, ""), UID)
    assert record.z_mm == 0.0
    data = bytearray(path.read_bytes())
    place = data.index(b"\x20\x00\x32\x00")  # ImagePositionPatient, in little endian
    data[place + 6 : place + 8] = (65534).to_bytes(2, "little")
    path.write_bytes(bytes(data))
    with pytest.raises(TransferError, match=r"not a readable DICOM|another series"):
        inspect_file(path, StoredFile(path.name, len(data), ""), UID)


needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")


@pytest.fixture
def small_disk(tmp_path):
    """A file system of 1 MB."""
    folder = tmp_path / "disk"
    folder.mkdir()
    words = ["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", str(folder)]
    if subprocess.run(words, check=False, capture_output=True).returncode:
        pytest.skip("this machine allows no mount")
    yield folder
    subprocess.run(["umount", "-l", str(folder)], check=True)


@needs_root
def test_a_disk_that_fills_ends_in_one_sentence(stand, small_disk, monkeypatch):
    monkeypatch.setattr("quorum.sources.shard_download.check_disk", lambda shards, args: None)
    (small_disk / "filler").write_bytes(bytes((1 << 20) - 12_000))
    changes = {
        "partial": small_disk / ".partial",
        "out_folder": small_disk / SHARD,
        "attempts": 9,
    }
    with pytest.raises(InputError, match="the disk filled up"):
        run(stand, **changes)
    (small_disk / "filler").unlink()
    run(stand, **changes)
    assert len(list((small_disk / SHARD).rglob("*.dcm"))) == 6


@needs_root
def test_too_little_free_space_is_told_before_the_first_byte(stand, small_disk):
    (small_disk / "filler").write_bytes(bytes((1 << 20) - 20_000))
    with pytest.raises(InputError, match="GB are free"):
        run(stand, partial=small_disk / ".partial", out_folder=small_disk / SHARD)
    assert not list(small_disk.rglob("*.dcm"))


@needs_root
def test_a_folder_without_write_permission(stand, small_disk):
    subprocess.run(["mount", "-o", "remount,ro", str(small_disk)], check=True)
    with pytest.raises(InputError, match="can't be read or written"):
        run(stand, partial=small_disk / ".partial", out_folder=small_disk / SHARD)


def test_permission_by_its_number(stand, monkeypatch):
    def refuse(*words, **more):
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr("quorum.sources.shard_download.fetch", refuse)
    with pytest.raises(InputError, match="can't be read or written"):
        run(stand)


@pytest.mark.slow
def test_two_jobs_on_one_shard_take_turns(tmp_path):
    words = (
        "import sys, time; sys.path.insert(0, 'scripts'); from pathlib import Path;"
        " from quorum.sources.shard_download import only_job\n"
        f"with only_job(Path({str(tmp_path / 'x.lock')!r})): print('in', flush=True); time.sleep(1)"
    )
    with subprocess.Popen([sys.executable, "-c", words], cwd=ROOT, stdout=subprocess.PIPE) as other:
        assert other.stdout.readline() == b"in\n"
        start = time.monotonic()
        with only_job(tmp_path / "x.lock"):
            assert other.wait(5) == 0
            assert time.monotonic() > start
    assert not (tmp_path / "x.lock").exists()


def test_listings_are_held_against_the_index():
    stored = [StoredFile("s3://b/k/1.dcm", 5, ""), StoredFile("s3://b/k/2.dcm", 6, "")]
    check_listing(stored, num_instances=2, num_bytes=11)
    for num_instances, num_bytes in ((1, 11), (2, 12), (3, 11)):
        with pytest.raises(TransferError):
            check_listing(stored, num_instances=num_instances, num_bytes=num_bytes)
    with pytest.raises(TransferError, match="same name"):
        check_listing([stored[0]] * 2, num_instances=2, num_bytes=10)


def test_the_real_index_gives_places(tmp_path):
    from annotation_factory import real_tables

    series = read_table(real_tables()["series"], "series")
    places = {bucket_url("", row) for row in series.itertuples(index=False)}
    assert "https://idc-open-data.s3.amazonaws.com" in places
    assert series["crdc_series_uuid"].is_unique


def test_progress_tells_bytes_speed_and_time_left_of_the_shard_and_in_all(tmp_path):
    """Of three shards, one is complete, one is in progress, and this one has a series of two."""
    wanted = pd.DataFrame({"series_uid": ["1.2", "1.3"], "num_bytes": [10_000_000, 20_000_000]})
    shards = pd.DataFrame({"shard": ["shard00", "shard01", "shard02"], "num_bytes": 30_000_000})
    args = Namespace(
        partial=tmp_path / "p", out_folder=tmp_path / SHARD, out_files=tmp_path / f"{SHARD}.csv"
    )
    (tmp_path / "shard01.csv").write_text("")
    progress = Progress(wanted, shards, args)
    for folder in ("shard00/1.2", "shard02/1.9"):
        (tmp_path / "p" / folder).mkdir(parents=True)
        (tmp_path / "p" / folder / "0.dcm").write_bytes(bytes(10_000_000))
    progress.start -= 60
    assert progress.line() == (
        "shard00: 0.01 of 0.03 GB, 0.2 MB/s, about 2 min left; "
        "total 0.05 of 0.09 GB, 0.3 MB/s, about 2 min left"
    )


def test_no_two_records_are_one_instance():
    table = pd.DataFrame({"name": ["a", "b"], "sop_instance_uid": ["1.2", "1.2"]})
    assert "are the same instance" in doubled_instance(list(table.itertuples(index=False)))
    assert doubled_instance(list(table.head(1).itertuples(index=False))) == ""
