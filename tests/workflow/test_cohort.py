"""Whole runs of a cohort: from a folder, and from a server of public series."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pandas as pd
import pytest
from cohort_factory import copy_under_new_uids, write_chest_series
from s3_server import PUBLIC_BUCKET, put_series, s3_server
from workflow_copy import copy_project, environment_of, failed_logs, quorum

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.download.idc_index import COLUMNS
from quorum.data.download.public_series import fetch_public_series

pytestmark = pytest.mark.slow

PATIENT_NAME = "Doe^Jane"
PUBLIC_UIDS = {"thin": "2.25.11", "thick": "2.25.12", "lost": "2.25.21"}


def run(project: Path, *flags: object) -> str:
    """Run `quorum` on one core, check that it succeeds, and return what it printed."""
    result = quorum(project, *flags, "--cores", "1")
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    return result.stdout


def table(project: Path, name: str) -> pd.DataFrame:
    """Return the cohort's `scans`, `findings` or `timelines`."""
    return read_table(project / f"results/cohort/collect_scans/{name}.csv", f"cohort_{name}")


def page_text(project: Path) -> str:
    """Return the worklist's HTML."""
    return (project / "results/cohort/write_worklist/page/index.html").read_text(encoding="utf-8")


@pytest.fixture(scope="module")
def project_with_cohort(tmp_path_factory, real_data) -> Path:
    """A project that has read one real scan under two dates, and a scan that isn't in HU."""
    project = copy_project(tmp_path_factory.mktemp("cohort"))
    real_scan = real_data / "lidc-dicom" / "LIDC-IDRI-0001"
    for date in ("20230101", "20240101"):
        copy_under_new_uids(real_scan, project / "my scans" / date, patient_id="ID-A", date=date)
    write_chest_series(
        project / "my scans" / "Doe",
        patient_id="ID-B",
        series_uid="2.25.2",
        PatientName=PATIENT_NAME,
        RescaleIntercept=2000,
    )
    assert "3 series: 2 read, 1 failed" in run(project, "read", "my scans")
    return project


def test_a_bad_scan_is_a_row_with_its_reason(project_with_cohort):
    scans = table(project_with_cohort, "scans").set_index("patient_id")
    assert scans.loc["ID-B", "status"] == "failed"
    assert "HU" in scans.loc["ID-B", "reason"]


def test_an_unchanged_nodule_is_followed_over_both_dates(project_with_cohort):
    # Rank 1 is a scan's first finding. Both dates have the same scan, so nothing grows.
    findings = table(project_with_cohort, "findings").query("patient_id == 'ID-A' and rank == 1")
    assert findings["date"].tolist() == ["2023-01-01", "2024-01-01"]
    details = table(project_with_cohort, "details").loc[findings.index]
    assert findings["volume_mm3"].tolist() == details["volume_mm3"].round().tolist()
    timeline = table(project_with_cohort, "timelines").query("nodule == 1")
    assert timeline["rank"].tolist() == [1, 1]
    assert timeline["growth"].iloc[1] == pytest.approx(0, abs=0.01)


def test_a_second_run_reads_only_the_new_scan_and_shows_names_only_on_request(project_with_cohort):
    project = project_with_cohort
    # The fixture's run didn't ask for names: its page has no name, patient ID or series UID.
    assert not any(word in page_text(project) for word in ("Doe", "ID-A", "ID-B", "2.25.2"))
    logs = project / "results/cohort/logs"
    earlier_logs = [*logs.glob("read_scans/*"), *logs.glob("follow_nodules/*")]
    times_before = [log.stat().st_mtime_ns for log in earlier_logs]

    write_chest_series(project / "my scans" / "new", patient_id="ID-C", series_uid="2.25.3")
    output = run(project, "read", "my scans", "--show-names", "True")
    assert "4 series: 3 read, 1 failed" in output
    assert [log.stat().st_mtime_ns for log in earlier_logs] == times_before
    assert "Doe, Jane (ID-B)" in page_text(project)


@pytest.mark.release
def test_a_killed_run_goes_on_with_the_scans_that_are_left(project):
    for number in range(3):
        folder = project / "scans" / str(number)
        write_chest_series(folder, patient_id=f"P{number}", series_uid=f"2.25.{number + 1}")
    study = "pathvars: {results: results/cohort}\nlist_scans: {folder: scans, scans_per_shard: 1}\n"
    (project / "cohort.yaml").write_text(study)
    flags = ("train", "--configfile", "cohort.yaml")
    first_run = subprocess.Popen(
        [sys.executable, "-m", "quorum", *flags, "--cores", "1"],
        cwd=project,
        env=environment_of({"PYTHONPATH": str(project / "scripts")}),
        start_new_session=True,
    )
    logs = project / "results/cohort/logs/read_scans"
    # On one core, the second scan's log appears once the first scan is finished.
    while len(list(logs.glob("*.log"))) < 2:
        assert first_run.poll() is None, failed_logs(project)
        time.sleep(0.1)
    os.killpg(first_run.pid, signal.SIGKILL)
    first_run.wait()
    finished_log = min(logs.glob("*.log"), key=lambda log: log.stat().st_mtime_ns)
    finished_ns = finished_log.stat().st_mtime_ns

    assert "3 series: 3 read" in run(project, *flags)
    assert table(project, "scans")["patient_id"].tolist() == ["P0", "P1", "P2"]
    assert finished_log.stat().st_mtime_ns == finished_ns


@pytest.fixture(scope="module")
def public_source(tmp_path_factory):
    """The index and the endpoint of a collection: a study of two series, and a lost series."""
    folder = tmp_path_factory.mktemp("public")
    write_chest_series(folder / "thin", patient_id="P1", series_uid=PUBLIC_UIDS["thin"])
    write_chest_series(
        folder / "thick", patient_id="P1", series_uid=PUBLIC_UIDS["thick"], SliceThickness=7
    )
    shutil.copytree(folder / "thin", folder / "lost")
    rows = [index_row(folder / "thin", "P1"), index_row(folder / "thick", "P1")]
    pd.DataFrame([*rows, index_row(folder / "lost", "P2")]).to_parquet(folder / "index.parquet")
    with s3_server() as endpoint:
        for name in ("thin", "thick"):
            put_series(endpoint, folder / name, crdc_series_uuid=name)
        yield {"index": folder / "index.parquet", "endpoint": endpoint}


def index_row(folder: Path, patient_id: str) -> dict[str, object]:
    """Return the public index's row of a series in `PUBLIC_UIDS`; a patient has one study."""
    sizes_bytes = [path.stat().st_size for path in folder.iterdir()]
    return dict.fromkeys(COLUMNS, "unknown") | {
        "collection_id": "chests",
        "Modality": "CT",
        "PatientID": patient_id,
        "StudyInstanceUID": f"study of {patient_id}",
        "SeriesInstanceUID": PUBLIC_UIDS[folder.name],
        "instanceCount": len(sizes_bytes),
        "series_size_MB": sum(sizes_bytes) / 1e6,
        "aws_bucket": PUBLIC_BUCKET,
        "crdc_series_uuid": folder.name,
    }


@pytest.mark.release
def test_a_collection_is_streamed_and_a_series_missing_on_the_server_is_listed_as_failed(
    public_source, project
):
    source = "source={{index: '{index}', endpoint: '{endpoint}'}}".format(**public_source)
    run(project, "cohort", "--collection", "chests", "--config", source)
    scans = table(project, "scans").set_index("series_uid")
    statuses = {name: scans["status"][uid] for name, uid in PUBLIC_UIDS.items()}
    # Of a study's two series, only the one with thinner slices is read.
    assert statuses == {"thin": "read", "thick": "not chosen", "lost": "failed"}
    assert "couldn't be downloaded" in scans["reason"][PUBLIC_UIDS["lost"]]
    assert not list((project / "results").rglob("*.dcm"))


def test_a_public_series_is_fetched_by_its_uid_and_an_unknown_uid_is_refused(
    public_source, tmp_path
):
    folder = fetch_public_series(PUBLIC_UIDS["thin"], tmp_path, **public_source)
    original = public_source["index"].with_name("thin")
    assert {path.name for path in folder.iterdir()} == {path.name for path in original.iterdir()}
    with pytest.raises(InputError, match="neither a file nor a series"):
        fetch_public_series("2.25.404", tmp_path, **public_source)
