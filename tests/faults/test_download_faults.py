"""A faulty network between download_images and a real S3 server doesn't change the result.

After a temporary fault, the files are the same as without it; a permanent fault ends with a
one-line error, and the next run, on a working network, completes them.
"""

import logging
import re
import subprocess
from pathlib import Path

import faulty_proxy as faults
import pytest
from dicom_factory import write_series
from download_inputs import RemoteShard
from needs import slow_except
from s3_server import client, s3_server

NUM_SERIES = 2
NUM_FILES = 4
STALL_S = 2.0  # if the fault is a stall
LONG_STALL_S = 20.0  # otherwise: a busy machine may need seconds to respond
Z_MM = [2.0 * index for index in range(NUM_FILES)]
UIDS = [f"1.2.826.0.1.3680043.8.498.6.{number + 1}" for number in range(NUM_SERIES)]


@pytest.fixture(scope="module")
def network(tmp_path_factory):
    """Two series on a server behind a proxy, and the result of a run without faults.

    It yields the proxy, its address, the shard, and the digests of that run's files.
    """
    folder = tmp_path_factory.mktemp("network")
    with s3_server() as endpoint, faults.proxy(endpoint) as (proxy, address):
        shard = RemoteShard(folder / "sound", endpoint)
        for uid in UIDS:
            shard.add(uid, write_files(folder / uid, uid))
        assert run_download(shard).returncode == 0
        yield proxy, address, shard, shard.digests()


def write_files(folder: Path, uid: str) -> Path:
    """Write a series of `NUM_FILES` slices into a folder, and return the folder."""
    write_series(folder, Z_MM, SeriesInstanceUID=uid)
    return folder


def run_download(
    shard: RemoteShard, attempts=3, stall_s=LONG_STALL_S
) -> subprocess.CompletedProcess:
    command = shard.command(attempts=attempts, stall_s=stall_s)
    return subprocess.run(command, capture_output=True, text=True)


def through_endpoint(shard: RemoteShard, folder: Path, endpoint: str) -> RemoteShard:
    """Return the same series with a separate folder, accessed through another endpoint."""
    return RemoteShard(folder, endpoint, [dict(row) for row in shard.rows])


def invert_middle_byte(body: bytes) -> bytes:
    middle = len(body) // 2
    return body[:middle] + bytes([body[middle] ^ 0xFF]) + body[middle + 1 :]


def drop_object(body: bytes) -> bytes:
    """Return a bucket's listing without its first object."""
    return re.sub(rb"<Contents>.*?</Contents>", b"", body, count=1, flags=re.S)


def double_object(body: bytes) -> bytes:
    """Return a bucket's listing with its first object twice."""
    return re.sub(rb"(<Contents>.*?</Contents>)", rb"\1\1", body, count=1, flags=re.S)


def more_objects(body: bytes) -> bytes:
    """Return a bucket's listing with a further object, stray.dcm."""
    first = re.search(rb"<Contents>.*?</Contents>", body, flags=re.S).group(0)
    other = re.sub(rb"(<Key>[^<]*/)[^<]*(</Key>)", rb"\1stray.dcm\2", first)
    return body.replace(first, first + other, 1)


def other_size(body: bytes) -> bytes:
    """Return a bucket's listing with a wrong size for its first object."""
    return re.sub(rb"<Size>\d+</Size>", b"<Size>17</Size>", body, count=1)


def escaping_key(body: bytes) -> bytes:
    """Return a bucket's listing whose first object is named `..`."""
    return re.sub(rb"(<Key>[^<]*/)[^<]*(</Key>)", rb"\1..\2", body, count=1)


# Name -> (fault, how many responses it affects, whether it affects listings).
TEMPORARY = {
    "reset before the first byte": (faults.reset(0.0), 6, False),
    "reset in the middle of a file": (faults.reset(0.5), 6, False),
    "closed in the middle of a file": (faults.close(0.5), 6, False),
    "stall before the first byte": (faults.stall(0.0), 2, False),
    "stall in the middle of a file": (faults.stall(0.5), 2, False),
    "403 for a while": (faults.status("403 Forbidden", "AccessDenied"), 6, False),
    "404 for a while": (faults.status("404 Not Found", "NoSuchKey"), 6, False),
    "500 burst": (faults.status("500 Internal Server Error", "InternalError"), 10, False),
    "503 burst": (faults.status("503 Slow Down", "SlowDown"), 10, False),
    "throttled to 4 kB/s": (faults.throttle(4000), 8, False),
    "body cut short, length told right": (faults.change(lambda body: body[:-100]), 4, False),
    "body with one byte changed": (faults.change(invert_middle_byte), 4, False),
    "body of zero bytes": (faults.change(lambda body: b""), 4, False),
    "body of another object": (faults.change(lambda body: b"DICM" * 300), 4, False),
    "length told too long": (faults.wrong_length(500), 4, False),
    "length told too short": (faults.wrong_length(-500), 4, False),
    "slow headers": (faults.slow_head(0.5), 8, False),
    "page in place of an object": (faults.html, 6, False),
    "no HTTP at all": (faults.garbage, 6, False),
    "listing reset": (faults.reset(0.5), 5, True),
    "listing stalls": (faults.stall(0.5), 1, True),
    "listing 503": (faults.status("503 Slow Down", "SlowDown"), 4, True),
    "listing is a page": (faults.html, 2, True),
    "listing lacks an object": (faults.change(drop_object), 2, True),
    "listing has one object too many": (faults.change(more_objects), 2, True),
    "listing names one object twice": (faults.change(double_object), 2, True),
    "listing tells another size": (faults.change(other_size), 2, True),
}
ALWAYS = 10_000
# Name -> (fault, whether it affects listings, part of the error).
PERMANENT = {
    "403": (faults.status("403 Forbidden", "AccessDenied"), False, "AccessDenied"),
    "404": (faults.status("404 Not Found", "NoSuchKey"), False, "NoSuchKey"),
    "one byte always changed": (faults.change(invert_middle_byte), False, "different MD5"),
    "listing always a page": (faults.html, True, "can't be listed"),
    "listing always lacks an object": (faults.change(drop_object), True, "lists 3 files"),
    "listing always names an escaping key": (
        faults.change(escaping_key),
        True,
        "the file name '..'",
    ),
}


@pytest.mark.parametrize(
    "name", slow_except(TEMPORARY, "reset in the middle of a file", "body with one byte changed")
)
def test_after_a_temporary_fault_the_files_equal_those_of_a_run_without_faults(
    network, tmp_path, caplog, name
):
    proxy, address, sound, expected = network
    shard = through_endpoint(sound, tmp_path, address)
    fault, times, listing = TEMPORARY[name]
    proxy.spoil(fault, times=times, listing=listing)
    with caplog.at_level(logging.INFO):
        shard.download(attempts=8, stall_s=STALL_S if "stall" in name else LONG_STALL_S)
    num_hits = proxy.num_hits
    assert num_hits, "the fault was never met"
    proxy.spoil(None, times=0)  # the network works again
    assert shard.digests() == expected
    assert shard.stray_files() == []
    print(f"fault table: {name} | {num_hits} answers | {logged_reasons(caplog.text)} | equal")


def logged_reasons(log: str) -> str:
    """Return the distinct reasons for a run's retries, and its error, each cut short.

    They are only printed, in the tests' lines "fault table: ...", which `pytest -rP` shows.
    """
    # Matches "(<reason>); trying again in" or a line "error: <message>"; the other group is empty.
    matches = re.findall(r"\((.*)\); trying again in|^(error: .*)", log, flags=re.M)
    reasons = dict.fromkeys("".join(pair)[:160] for pair in matches)
    return "; ".join(reasons) or "nothing"


@pytest.mark.parametrize("name", slow_except(PERMANENT, "404"))
@pytest.mark.slow
def test_a_permanent_fault_is_a_one_line_error_and_a_later_run_completes_the_files(
    network, tmp_path, name
):
    proxy, address, sound, expected = network
    shard = through_endpoint(sound, tmp_path, address)
    fault, listing, message = PERMANENT[name]
    proxy.spoil(fault, times=ALWAYS, listing=listing)
    result = run_download(shard, attempts=1)
    proxy.spoil(None, times=0)  # the network works again
    assert_one_line_error(result, message)
    reasons = logged_reasons(result.stderr)
    assert not (tmp_path / "results" / "shard00").exists()
    shard.download(attempts=3, stall_s=LONG_STALL_S)
    assert shard.digests() == expected
    assert shard.stray_files() == []
    print(f"fault table: always {name} | {reasons} | the next run equal")


def assert_one_line_error(result, message: str):
    assert result.returncode == 1, result.stderr
    errors = [line for line in result.stderr.splitlines() if line.startswith("error: ")]
    assert len(errors) == 1, result.stderr
    for part in (message, "expected", "to fix it"):
        assert part in errors[0], errors[0]
    assert "Traceback" not in result.stderr


def test_only_what_is_missing_or_wrong_is_fetched_again(network, tmp_path):
    """An earlier attempt left files 0 and 2 intact, 1 damaged, 3 half written, and a stray one."""
    proxy, address, sound, expected = network
    shard = through_endpoint(sound, tmp_path, address)
    proxy.spoil(None, times=0)  # no fault, and an empty log of requests
    partial = tmp_path / "results" / ".partial" / "shard00" / UIDS[0]
    partial.mkdir(parents=True)
    files = sorted((sound.results / "shard00" / UIDS[0]).glob("*.dcm"))
    for path in files[:3]:
        (partial / path.name).write_bytes(path.read_bytes())
    (partial / files[1].name).write_bytes(invert_middle_byte(files[1].read_bytes()))
    (partial / f"{files[3].name}1234").write_bytes(b"half")  # under a temporary name
    (partial / "stray.dcm").write_bytes(b"stray")
    result = run_download(shard)
    assert result.returncode == 0, result.stderr
    assert shard.digests() == expected
    assert shard.stray_files() == []
    assert not list((tmp_path / "results" / "shard00").rglob("stray.dcm"))
    key = shard.rows[0]["crdc_series_uuid"]
    # The requests for the first series' files, whose names start with "1-".
    fetched_names = [path.rsplit("/", 1)[1] for path in proxy.log if f"/{key}/1-" in path]
    assert set(fetched_names) == {files[1].name, files[3].name}


def test_a_refused_connection_is_a_one_line_error(network, tmp_path):
    _, _, served_shard, _ = network
    # Nothing listens on port 9.
    shard = through_endpoint(served_shard, tmp_path, "http://127.0.0.1:9")
    assert_one_line_error(run_download(shard, attempts=1), "Connection refused")


@pytest.mark.slow
def test_an_unknown_host_is_a_one_line_error(network, tmp_path):
    _, _, served_shard, _ = network
    shard = through_endpoint(served_shard, tmp_path, "http://no-such-host.invalid")
    assert_one_line_error(run_download(shard, attempts=1), "no-such-host.invalid")


@pytest.mark.release
def test_a_server_that_restarts_is_waited_for(network, tmp_path):
    proxy, _, sound, expected = network
    endpoint = f"http://{proxy.upstream[0]}:{proxy.upstream[1]}"
    # This proxy only reserves a port. It is closed again before the download starts.
    with faults.proxy(endpoint) as (first, address):
        port = first.server_address[1]
    shard = through_endpoint(sound, tmp_path, address)
    command = shard.command(stall_s=LONG_STALL_S, attempts=12)
    process = subprocess.Popen(command, stderr=subprocess.PIPE, text=True)
    # Once the download has failed and announced a retry, the server comes back.
    for line in process.stderr:
        if "again in" in line:
            break
    with faults.proxy(endpoint, port):
        process.communicate(timeout=240)
    assert process.returncode == 0
    assert shard.digests() == expected


@pytest.mark.slow
def test_a_file_of_another_series_is_an_error_until_the_bucket_is_repaired(network, tmp_path):
    """The bucket serves a file of the second series as one of the first, until it is restored."""
    proxy, _, sound, expected = network
    row = sound.rows[0]
    endpoint = f"http://{proxy.upstream[0]}:{proxy.upstream[1]}"
    # The first file of series 0, and that of series 1.
    files = {
        number: sorted((sound.results / "shard00" / uid).glob("*.dcm"))[0]
        for number, uid in enumerate(UIDS)
    }
    shard = through_endpoint(sound, tmp_path, endpoint)
    key = f"{row['crdc_series_uuid']}/{files[0].name}"
    put = {"Bucket": row["bucket"], "Key": key, "ACL": "public-read"}
    client(endpoint).put_object(**put, Body=files[1].read_bytes())
    assert_one_line_error(run_download(shard, attempts=1), "belongs to another series")
    client(endpoint).put_object(**put, Body=files[0].read_bytes())
    assert run_download(shard).returncode == 0
    assert shard.digests() == expected


@pytest.mark.slow
def test_two_files_with_the_same_sop_instance_uid_are_an_error(network, tmp_path):
    proxy, *_ = network
    endpoint = f"http://{proxy.upstream[0]}:{proxy.upstream[1]}"
    shard = RemoteShard(tmp_path, endpoint)
    uid = f"{UIDS[0]}9"  # a series that the server doesn't have yet
    folder = write_files(tmp_path / "doubled", uid)
    paths = sorted(folder.glob("*.dcm"))
    paths[1].write_bytes(paths[0].read_bytes())
    shard.add(uid, folder)
    assert_one_line_error(run_download(shard, attempts=1), "are the same instance")
