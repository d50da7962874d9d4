"""The register of public collections, config/datasets.yaml, and their series in the index."""

import importlib.util
from pathlib import Path

import pandas as pd
import pyarrow.compute as pc
import pyarrow.parquet as pq

from quorum.core.errors import InputError, reading
from quorum.core.schema import (
    check_name,
    nearest_phrase,
    read_checked,
)

BYTES_PER_MB = 1_000_000  # idc_index.sql divides by 1000000
COLUMNS = {
    "SeriesInstanceUID": "series_uid",
    "StudyInstanceUID": "study_uid",
    "PatientID": "patient_id",
    "StudyDate": "study_date",
    "SeriesDescription": "description",
    "Modality": "modality",
    "Manufacturer": "manufacturer",
    "instanceCount": "num_instances",
    "series_size_MB": "num_bytes",
    "license_short_name": "license",
    "source_DOI": "doi",
    "aws_bucket": "bucket",
    "crdc_series_uuid": "crdc_series_uuid",
    "series_aws_url": "url",
}


def read_register(path) -> dict:
    """Return the register's entries by name, checked against their schema."""
    return read_checked(path, "datasets", "the register", "config/datasets.yaml")


def dataset_entry(path, name: str) -> dict:
    """Return one entry of a register, or raise an InputError that suggests the closest name."""
    register = read_register(path)
    check_name(name, sorted(register), "dataset", "correct it, or add it to config/datasets.yaml")
    return register[name]


def index_path() -> Path:
    """Return idc-index-data's Parquet index, without importing the package."""
    spec = importlib.util.find_spec("idc_index_data")
    path = Path(spec.origin).with_name("idc_index.parquet") if spec and spec.origin else None
    if path is None or not path.is_file():
        raise InputError(
            "the index of the Imaging Data Commons was not found",
            "the package idc-index-data with its idc_index.parquet",
            "install it: pip install -r envs/requirements.txt",
        )
    return path


def collection_series(index: Path, collection: str, modality, described="") -> pd.DataFrame:
    """Return a collection's series whose description matches a regular expression, in order."""
    fix = "install idc-index-data as pinned in envs/constraints.txt, or correct source.index"
    with reading(f"the index {index}", "idc-index-data's idc_index.parquet", fix):
        if lacking := sorted({*COLUMNS, "collection_id"} - set(pq.read_schema(index).names)):
            raise ValueError(f"it lacks the columns {', '.join(lacking)}")
    modalities = [modality] if isinstance(modality, str) else modality
    wanted = [("collection_id", "=", collection), ("Modality", "in", modalities)]
    series = pq.read_table(index, columns=list(COLUMNS), filters=wanted).to_pandas()
    series = series[series["SeriesDescription"].fillna("").str.contains(described)]
    if series.empty:
        known = pc.unique(pq.read_table(index, columns=["collection_id"])["collection_id"])
        names = sorted(name for name in known.to_pylist() if name)
        raise InputError(
            f"the index has no {' or '.join(modalities)} series of the collection {collection!r}",
            nearest_phrase(collection, names),
            "correct collection, modality or described in config/datasets.yaml",
        )
    series = series.rename(columns=COLUMNS)
    series["manufacturer"] = series["manufacturer"].map(maker_name, na_action="ignore")
    series["study_date"] = series["study_date"].astype(str).str.replace("-", "")
    series["num_bytes"] = (series["num_bytes"] * BYTES_PER_MB).round().astype("int64")
    return series.sort_values(["patient_id", "series_uid"], ignore_index=True)


def maker_name(text: str) -> str:
    """Return a manufacturer's short name, however it is spelled: GE, Siemens, Philips."""
    first = text.split()[0] if text.split() else "unknown"
    return first if len(first) < 4 else first.capitalize()
