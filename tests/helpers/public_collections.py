"""Serve series from a local S3 server, as the Imaging Data Commons serves a collection."""

import contextlib
from pathlib import Path

import pandas as pd
import pydicom
from cohort_factory import write_chest_series
from s3_server import put_series, s3_server

BUCKET = "another-bucket"
LICENCE = "CC BY 4.0"
DOI = "10.1/new"


def index_row(folder, collection: str) -> dict[str, object]:
    """Return the index's row of a series, by column."""
    files = sorted(folder.glob("*.dcm"))
    header = pydicom.dcmread(files[0])
    key = folder.name.replace(".", "-")
    return {
        "collection_id": collection,
        "SeriesInstanceUID": header.SeriesInstanceUID,
        "StudyInstanceUID": header.StudyInstanceUID,
        "StudyDate": header.get("StudyDate"),
        "PatientID": header.PatientID,
        "Modality": header.Modality,
        "Manufacturer": "ACME",
        "SeriesDescription": header.get("SeriesDescription", ""),
        "SeriesNumber": str(header.get("SeriesNumber")),
        "analysis_result_id": "lidc_annot_nlst501" if header.Modality == "SEG" else None,
        "instanceCount": len(files),
        "series_size_MB": sum(path.stat().st_size for path in files) / 1e6,
        "license_short_name": LICENCE,
        "source_DOI": DOI,
        "aws_bucket": BUCKET,
        "crdc_series_uuid": key,
        "series_aws_url": f"s3://{BUCKET}/{key}/*",
    }


@contextlib.contextmanager
def public_collection(folder, collection: str):
    """Serve a folder of series as a public collection; yield the settings of its source."""
    series = sorted(path for path in folder.iterdir() if path.is_dir())
    rows = [index_row(path, collection) for path in series]
    index = folder.with_suffix(".parquet")
    pd.DataFrame(rows).to_parquet(index)
    with s3_server() as endpoint:
        for path, row in zip(series, rows, strict=True):
            put_series(endpoint, path, row["crdc_series_uuid"], BUCKET)
        yield {"endpoint": endpoint, "index": str(index), "disk_budget_gb": 1}


def write_chests(folder: Path, series_uids: dict[str, str]) -> None:
    """Write a chest with a nodule for each patient, given the UIDs of their series by patient."""
    for patient_id, series_uid in series_uids.items():
        write_chest_series(folder / series_uid, patient_id=patient_id, series_uid=series_uid)


def list_series(path: Path, series_uids: dict[str, str]) -> None:
    """Write a catalogue entry's `series_list`, given the series' UIDs by patient."""
    series_list = pd.DataFrame(series_uids.items(), columns=["patient_id", "series_uid"])
    series_list.assign(licence=LICENCE).to_csv(path, index=False)
