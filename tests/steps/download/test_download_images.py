"""Downloading one shard from a local server: complete or not at all, one-line errors."""

import errno
import os
import shutil
import signal
import subprocess
import sys
import time

import pandas as pd
import pytest
from annotation_factory import real_tables
from dicom_factory import edit, write_series
from download_inputs import SHARD, RemoteShard
from needs import ROOT
from s3_server import client, s3_server

from quorum.core.errors import InputError
from quorum.core.files import lock_file
from quorum.core.http import HttpClient, TransferError
from quorum.core.tables import read_table
from quorum.data.download.manifest import check_listing, describe_duplicate_instance, inspect_file
from quorum.data.download.s3 import bucket_url
from quorum.data.download.shard_download import DownloadProgress, ShardPaths
from quorum.data.download.transfers import StoredFile

# Headers are damaged on purpose: a warning for each would hide the actual failure.
pytestmark = [pytest.mark.integration, pytest.mark.filterwarnings("ignore:::pydicom")]

UID = "1.2.826.0.1.3680043.8.498.5"
Z_MM = [0.0, 2.5, 5.0]
# The fixture `shard` has two series.
NUM_FILES = 2 * len(Z_MM)


@pytest.fixture(scope="module")
def endpoint():
    with s3_server() as address:
        yield address


@pytest.fixture
def shard(endpoint, tmp_path, monkeypatch):
    """Two series on the server, only for this test."""
    monkeypatch.setattr("quorum.core.http._FIRST_PAUSE_S", 0.01)
    shard = RemoteShard(tmp_path / "work", endpoint)
    for number in range(2):
        # The time makes the UID unique on the server, which all tests share.
        uid = f"{UID}.{time.monotonic_ns()}.{number + 1}"
        write_series(tmp_path / "source" / uid, Z_MM, SeriesInstanceUID=uid)
        shard.add(uid, tmp_path / "source" / uid)
    return shard


def run_download(shard, paths=None, attempts=1):
    shard.download(paths, attempts=attempts, stall_s=5)


def test_a_shard_is_downloaded_completely_with_its_manifest_and_table_of_files(shard):
    run_download(shard)
    assert len(shard.digests()) == NUM_FILES
    assert shard.stray_files() == []
    assert not (shard.results / ".partial").exists()
    manifest = read_table(shard.results / f"{SHARD}.manifest.csv", "manifest")
    assert sorted(manifest["z_mm"]) == sorted(2 * Z_MM)  # the list twice, for the two series
    assert manifest["sop_instance_uid"].is_unique
    files = read_table(shard.results / f"{SHARD}.csv", "files")
    assert set(files["data_kind"]) == {"scan"}
    assert (files["images_uid"] == files["series_uid"]).all()
    assert files["num_bytes"].sum() == sum(row["num_bytes"] for row in shard.rows)
    assert all((ROOT / path).is_file() for path in files["path"])


def test_an_empty_shard_is_an_empty_folder(endpoint, tmp_path):
    shard = RemoteShard(tmp_path, endpoint)
    run_download(shard)
    assert shard.digests() == {}
    assert (tmp_path / "results" / SHARD).is_dir()


def test_a_resumed_download_fetches_no_file_that_is_already_there(shard, monkeypatch):
    run_download(shard)
    before = shard.digests()
    # Move the files back to where an interrupted download leaves them.
    partial = shard.results / ".partial" / SHARD
    partial.parent.mkdir()
    os.replace(shard.results / SHARD, partial)
    monkeypatch.setattr(HttpClient, "fetch", None)  # any download would now fail
    run_download(shard)
    assert shard.digests() == before


def test_a_verified_file_that_was_damaged_since_is_fetched_again(shard, monkeypatch):
    run_download(shard)
    before = shard.digests()
    # Back in .partial, the shard looks like a download that stopped after its files were verified.
    partial = shard.results / ".partial" / SHARD
    partial.parent.mkdir()
    os.replace(shard.results / SHARD, partial)
    path = sorted(partial.rglob("*.dcm"))[2]
    data = path.read_bytes()
    path.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))  # flips one bit
    fetched = []
    fetch = HttpClient.fetch

    def recording_fetch(self, url, target, **options):
        fetched.append((target.parent.name, target.name))
        fetch(self, url, target, **options)

    monkeypatch.setattr(HttpClient, "fetch", recording_fetch)
    run_download(shard)
    assert shard.digests() == before
    assert fetched == [(path.parent.name, path.name)]


def test_a_job_whose_run_has_died_leaves_its_series_for_the_next(shard, monkeypatch):
    class Dead:
        def is_running(self):
            return False

    monkeypatch.setattr("scripts.download.download_images.parent_snakemake", Dead)
    with pytest.raises(InputError, match="the Snakemake run that started it has stopped"):
        run_download(shard)
    assert not (shard.results / SHARD).exists()
    assert not (shard.results / f"{SHARD}.csv").exists()
    monkeypatch.setattr("scripts.download.download_images.parent_snakemake", lambda: None)
    monkeypatch.setattr(HttpClient, "fetch", None)  # any download would now fail
    run_download(shard)
    assert len(shard.digests()) == NUM_FILES


@pytest.mark.release
def test_a_killed_job_leaves_no_process_and_the_next_job_completes_the_shard(shard):
    command = shard.command()
    for wait_s in (0.9, 1.3, 1.7):
        process = subprocess.Popen(command, stderr=subprocess.DEVNULL, start_new_session=True)
        time.sleep(wait_s)
        process.send_signal(signal.SIGKILL)
        process.wait()
        time.sleep(0.2)
        survivors = subprocess.run(
            ["pgrep", "-f", str(shard.folder)], capture_output=True, text=True
        )
        assert survivors.stdout == ""
    run_download(shard)
    assert len(shard.digests()) == NUM_FILES
    assert shard.stray_files() == []


def test_a_table_that_a_killed_job_half_wrote_is_removed(shard):
    leftover = shard.results / f".{SHARD}.manifest.csv.1234.tmp.csv"
    leftover.parent.mkdir(parents=True)
    leftover.write_text("series_uid,")
    run_download(shard)
    assert shard.stray_files() == []


def test_a_series_that_the_index_lacks_is_refused(shard):
    lines = shard.write_inputs()["series"].read_text().splitlines(keepends=True)
    shorter = shard.folder / "shorter.csv"
    shorter.write_text("".join(lines[:-1]))
    shutil.copy(shard.folder / "series.csv-metadata.json", f"{shorter}-metadata.json")
    with pytest.raises(InputError, match=r"1 series to download.* are not in the index"):
        run_download(shard, {"series": shorter})


@pytest.mark.parametrize("uid", ["../../etc", "1..2", "1.02", "x", "1" * 65, "1.2/3"])
def test_an_invalid_uid_never_becomes_a_path(endpoint, tmp_path, uid):
    write_series(tmp_path / "source", Z_MM)
    shard = RemoteShard(tmp_path / "work", endpoint)
    shard.add(uid, tmp_path / "source")
    with pytest.raises(InputError, match="contains the UID"):
        run_download(shard)
    made = {path.name for path in (tmp_path / "work").rglob("*")}
    assert "etc" not in made
    assert not list((tmp_path / "work").rglob("*.dcm"))


@pytest.mark.parametrize("location", ["../..", "a b", "x'; rm -rf y", "-"])
def test_an_invalid_location_is_refused(shard, location):
    row = shard.rows[0]
    row["crdc_series_uuid"] = location
    with pytest.raises(InputError, match="as the download location of the series"):
        run_download(shard)


def test_an_unknown_bucket_is_an_input_error(shard):
    for row in shard.rows:
        row["bucket"] = "no-such-bucket"
    with pytest.raises(InputError, match="NoSuchBucket"):
        run_download(shard)


def test_a_series_whose_size_or_number_of_files_differs_from_the_index_is_refused(shard):
    shard.rows[0]["num_bytes"] += 1
    with pytest.raises(InputError, match=r"lists \d+ bytes .*, but the index"):
        run_download(shard)
    shard.rows[0]["num_bytes"] -= 1
    shard.rows[0]["num_instances"] += 1
    with pytest.raises(InputError, match=r"lists 3 files .*, but the index .* 4"):
        run_download(shard)


@pytest.mark.parametrize(
    "damage",
    [lambda data: b"", lambda data: b"<html>no</html>", lambda data: data[:300]],
    ids=["empty", "page", "cut in the header"],
)
def test_a_file_that_is_not_dicom_is_refused_and_the_others_are_kept(
    shard, endpoint, tmp_path, damage
):
    row = shard.rows[0]
    path = sorted((tmp_path / "source" / row["series_uid"]).glob("*.dcm"))[0]
    data = damage(path.read_bytes())
    # The index must match the damaged file, or the comparison of sizes would fail first.
    row["num_bytes"] += len(data) - path.stat().st_size
    key = f"{row['crdc_series_uuid']}/{path.name}"
    client(endpoint).put_object(Bucket=row["bucket"], Key=key, Body=data, ACL="public-read")
    with pytest.raises(InputError, match="not a readable DICOM"):
        run_download(shard)
    unfinished = shard.results / ".partial" / SHARD
    num_files = {
        row["series_uid"]: len(list((unfinished / row["series_uid"]).iterdir()))
        for row in shard.rows
    }
    # Of two series with three files each, only the bad file is missing.
    assert sorted(num_files.values()) == [2, 3]


def test_a_header_that_claims_a_giant_image_is_inspected_without_reading_the_pixels(tmp_path):
    path = write_series(tmp_path, [0.0], SeriesInstanceUID=UID)[0]
    edit(path, Rows=65535, Columns=65535, NumberOfFrames=10000)
    record = inspect_file(path, StoredFile(path.name, path.stat().st_size, md5=""), UID)
    assert record.z_mm == 0.0


def test_an_element_longer_than_its_file_is_refused(tmp_path):
    path = write_series(tmp_path, [0.0], SeriesInstanceUID=UID)[0]
    data = bytearray(path.read_bytes())
    offset = data.index(b"\x20\x00\x32\x00")  # ImagePositionPatient, in little endian
    # Its length follows the tag's four bytes and the VR's two.
    data[offset + 6 : offset + 8] = (65534).to_bytes(2, "little")
    path.write_bytes(bytes(data))
    with pytest.raises(TransferError, match=r"not a readable DICOM|another series"):
        inspect_file(path, StoredFile(path.name, len(data), md5=""), UID)


needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")


def paths_on(disk):
    """Return the step's arguments for its unfinished and its finished downloads, below `disk`."""
    return {"partial": disk / ".partial", "out_folder": disk / SHARD}


@pytest.fixture
def small_disk(tmp_path):
    """A file system of 1 MB."""
    folder = tmp_path / "disk"
    folder.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", str(folder)]
    if subprocess.run(command, check=False, capture_output=True).returncode:
        pytest.skip("this machine allows no mount")
    yield folder
    subprocess.run(["umount", "-l", str(folder)], check=True)


@needs_root
def test_a_disk_that_fills_up_is_an_input_error_and_the_download_can_resume(
    shard, small_disk, monkeypatch
):
    # Skip the check of free space, and leave only 12 kB, so that the disk fills up midway.
    monkeypatch.setattr("scripts.download.download_images.check_disk", lambda *args, **kwargs: None)
    (small_disk / "filler").write_bytes(bytes((1 << 20) - 12_000))
    with pytest.raises(InputError, match="the disk filled up"):
        run_download(shard, paths_on(small_disk), attempts=9)
    (small_disk / "filler").unlink()
    run_download(shard, paths_on(small_disk), attempts=9)
    assert len(list((small_disk / SHARD).rglob("*.dcm"))) == NUM_FILES


@needs_root
def test_too_little_free_space_is_reported_before_anything_is_downloaded(shard, small_disk):
    (small_disk / "filler").write_bytes(bytes((1 << 20) - 20_000))  # leaves 20 kB
    with pytest.raises(InputError, match="GB are free"):
        run_download(shard, paths_on(small_disk))
    assert not list(small_disk.rglob("*.dcm"))


@needs_root
def test_a_read_only_disk_is_an_input_error(shard, small_disk):
    subprocess.run(["mount", "-o", "remount,ro", str(small_disk)], check=True)
    with pytest.raises(InputError, match="can't be read or written"):
        run_download(shard, paths_on(small_disk))


def test_a_permission_error_becomes_an_input_error(shard, monkeypatch):
    def refuse(*args, **kwargs):
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr("quorum.data.download.series.SeriesDownload.run", refuse)
    with pytest.raises(InputError, match="can't be read or written"):
        run_download(shard)


@pytest.mark.slow
def test_two_jobs_on_one_shard_take_turns(tmp_path):
    """The other job holds the lock for a second, and writes a file just before releasing it."""
    done = tmp_path / "done"
    program = (
        "import sys, time; sys.path.insert(0, 'scripts'); from pathlib import Path;"
        " from quorum.core.files import lock_file\n"
        f"with lock_file(Path({str(tmp_path / 'x.lock')!r})):"
        " print('in', flush=True); time.sleep(1);"
        f" Path({str(done)!r}).touch()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", program], cwd=ROOT, stdout=subprocess.PIPE
    ) as other:
        assert other.stdout.readline() == b"in\n"
        with lock_file(tmp_path / "x.lock"):
            assert done.exists()
            assert other.wait(timeout=5) == 0
    assert not (tmp_path / "x.lock").exists()


def test_a_listing_must_match_the_index_in_files_and_bytes_and_repeat_no_name():
    stored = [
        StoredFile("s3://b/k/1.dcm", num_bytes=5, md5=""),
        StoredFile("s3://b/k/2.dcm", num_bytes=6, md5=""),
    ]
    check_listing(stored, num_instances=2, num_bytes=11)  # matches, so it doesn't raise
    for num_instances, num_bytes in ((1, 11), (2, 12), (3, 11)):
        with pytest.raises(TransferError):
            check_listing(stored, num_instances=num_instances, num_bytes=num_bytes)
    with pytest.raises(TransferError, match="same name"):
        check_listing([stored[0]] * 2, num_instances=2, num_bytes=10)


def test_the_real_index_gives_locations():
    series = read_table(real_tables()["series"], "series")
    urls = {bucket_url(None, row) for row in series.itertuples(index=False)}
    assert "https://idc-open-data.s3.amazonaws.com" in urls
    assert series["crdc_series_uuid"].is_unique


def test_progress_tells_bytes_speed_and_time_left_of_the_shard_and_in_all(tmp_path):
    """Three shards have 30 MB each. One is complete; this one and another got 10 MB in 60 s.

    This shard lacks 20 MB at 0.17 MB/s, and all lack 40 MB at 0.33 MB/s: 2 minutes each.
    """
    shards = pd.DataFrame({"shard": ["shard00", "shard01", "shard02"], "num_bytes": 30_000_000})
    paths = ShardPaths(
        partial=tmp_path / "p",
        folder=tmp_path / SHARD,
        files=tmp_path / f"{SHARD}.csv",
        manifest=tmp_path / "m.csv",
    )
    (tmp_path / "shard01.csv").write_text("")  # its table marks a shard as complete
    progress = DownloadProgress(shard_bytes=30_000_000, shards=shards, paths=paths)
    for folder in ("shard00/1.2", "shard02/1.9"):
        (tmp_path / "p" / folder).mkdir(parents=True)
        (tmp_path / "p" / folder / "0.dcm").write_bytes(bytes(10_000_000))
    progress._started -= 60  # as if a minute had passed
    assert progress.line() == (
        "shard00: 0.01 of 0.03 GB, 0.2 MB/s, about 2 min left; "
        "total 0.05 of 0.09 GB, 0.3 MB/s, about 2 min left"
    )


def test_two_files_with_the_same_sop_instance_uid_are_reported():
    table = pd.DataFrame({"name": ["a", "b"], "sop_instance_uid": ["1.2", "1.2"]})
    assert "are the same instance" in describe_duplicate_instance(
        list(table.itertuples(index=False))
    )
    assert describe_duplicate_instance(list(table.head(1).itertuples(index=False))) is None
