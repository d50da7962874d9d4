"""The series and slices of LIDC-IDRI, from the two installed packages."""

import json
import sqlite3

import pandas as pd
import pytest
from annotation_factory import real_tables

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.lidc import pylidc_database
from quorum.data.download.idc_index import COLUMNS, collection_series, index_path
from scripts.filter.list_series import join_series, list_series

PATIENTS_WITH_TWO_SERIES = ["0132", "0151", "0315", "0332", "0355", "0365", "0442", "0484"]


@pytest.fixture(scope="module")
def series():
    return read_table(real_tables()["series"], "series")


@pytest.fixture(scope="module")
def slices():
    return read_table(real_tables()["slices"], "slices")


def tiny_index(**changes) -> pd.DataFrame:
    """Return an index of the Imaging Data Commons with two series; `changes` are columns."""
    columns = {
        "SeriesInstanceUID": ["1.1", "1.2"],
        "instanceCount": [3, 3],
        "series_size_MB": [1.5, 2.0],
        "license_short_name": "CC BY 3.0",
        "aws_bucket": "a-bucket",
        "crdc_series_uuid": ["u1", "u2"],
        "series_aws_url": ["s3://a-bucket/u1/*", "s3://a-bucket/u2/*"],
        "collection_id": "lidc_idri",
        "Modality": "CT",
    }
    other_columns = dict.fromkeys([*COLUMNS, "SeriesDescription"], "x")
    return pd.DataFrame(other_columns | columns | changes)


def tiny_scans() -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return pylidc's tables of scans and of slices, for two series of three slices each."""
    scans = pd.DataFrame(
        {
            "pylidc_scan_id": [1, 2],
            "study_uid": ["0.1", "0.2"],
            "series_uid": ["1.2", "1.1"],
            "patient_id": ["B", "A"],
            "slice_thickness_mm": 2.5,
            "pixel_spacing_mm": 0.7,
        }
    )
    z_mm = [-4.0, -2.0, 0.0, 10.0, 12.5, 40.0]
    slices = pd.DataFrame({"series_uid": ["1.1"] * 3 + ["1.2"] * 3, "z_mm": z_mm})
    return scans, slices


def test_lidc_has_the_published_numbers_of_series_patients_and_slices(series, slices):
    assert len(series) == 1018
    assert series["patient_id"].nunique() == 1010
    assert len(slices) == 243_945
    twice = series["patient_id"].value_counts().loc[lambda count: count == 2].index
    assert sorted(patient[-4:] for patient in twice) == PATIENTS_WITH_TWO_SERIES


def test_every_series_is_in_the_public_bucket(series):
    assert (series["license"] == "CC BY 3.0").all()
    assert series["num_bytes"].sum() == pytest.approx(128.4e9, rel=1e-3)
    urls = "s3://" + series["bucket"] + "/" + series["crdc_series_uuid"] + "/*"
    assert (series["url"] == urls).all()


def test_slice_spacing_is_not_slice_thickness(series):
    differs = (series["slice_spacing_mm"] - series["slice_thickness_mm"]).abs() > 1e-3
    assert differs.sum() == 334
    assert (series["slice_thickness_mm"] > 2.5).sum() == 121


def test_two_slices_at_one_z_show_as_more_files_than_slices(series):
    more = series[series["num_instances"] != series["num_slices"]]
    # The numbers of five patients, as in LIDC-IDRI-0085, who have two slices at one z.
    assert {"0085", "0146", "0418", "0572", "0979"} <= {name[-4:] for name in more["patient_id"]}


def test_series_are_sorted_by_patient_and_slices_by_z(series, slices):
    keys = list(zip(series["patient_id"], series["series_uid"], strict=True))
    assert keys == sorted(keys)
    steps_mm = slices.groupby("series_uid")["z_mm"].diff().dropna()
    assert (steps_mm > 0).all()
    # Each series' indices count from 0, without gaps.
    assert (slices.groupby("series_uid")["slice_index"].max() + 1).sum() == len(slices)


def test_join_takes_the_median_spacing():
    scans, slices = tiny_scans()
    joined = join_series(scans, slices, tiny_index().rename(columns=COLUMNS))
    assert list(joined["patient_id"]) == ["A", "B"]
    # A's steps are 2 and 2 mm; B's are 2.5 and 27.5 mm.
    assert list(joined["slice_spacing_mm"]) == [2.0, 15.0]


@pytest.mark.parametrize("uids", [["1.1", "9.9"], ["1.1", "1.1"]])
def test_a_series_that_is_missing_or_duplicated_in_the_index_is_refused(uids):
    scans, slices = tiny_scans()
    index = tiny_index(SeriesInstanceUID=uids).rename(columns=COLUMNS)
    with pytest.raises(InputError, match="missing or duplicated"):
        join_series(scans, slices, index)


def test_an_index_that_lacks_a_column_is_refused(tmp_path):
    path = tmp_path / "idc_index.parquet"
    tiny_index().drop(columns=["crdc_series_uuid"]).to_parquet(path)
    with pytest.raises(InputError, match="crdc_series_uuid"):
        collection_series(path, "lidc_idri", "CT")


def test_only_lidcs_ct_series_are_read(tmp_path):
    path = tmp_path / "idc_index.parquet"
    tiny_index(Modality=["CT", "SEG"]).to_parquet(path)
    series = collection_series(path, "lidc_idri", "CT")
    assert series[["series_uid", "num_bytes"]].values.tolist() == [["1.1", 1_500_000]]


def test_an_index_that_is_not_parquet_is_refused(tmp_path):
    path = tmp_path / "idc_index.parquet"
    path.write_text("no parquet")
    with pytest.raises(InputError, match="can't be read"):
        collection_series(path, "lidc_idri", "CT")


def run_list_series(folder):
    list_series(out_series=folder / "series.csv", out_slices=folder / "slices.parquet")


def test_a_database_without_pylidcs_tables_is_refused(tmp_path, monkeypatch):
    path = tmp_path / "other.sqlite"
    sqlite3.connect(path).execute("CREATE TABLE things (id INTEGER)").connection.commit()
    monkeypatch.setattr(pylidc_database, "database_path", lambda: path)
    with pytest.raises(InputError, match="no such table"):
        run_list_series(tmp_path)
    assert not (tmp_path / "series.csv").exists()


@pytest.mark.slow
def test_two_runs_write_the_same_bytes_and_name_what_they_read(tmp_path):
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
        run_list_series(tmp_path / name)
    for file in ("series.csv", "slices.parquet", "series.csv-metadata.json"):
        assert (tmp_path / "a" / file).read_bytes() == (tmp_path / "b" / file).read_bytes()
    metadata = json.loads((tmp_path / "a" / "series.csv-metadata.json").read_text())
    read = " ".join(metadata["made_by"]["input_sha256"])
    assert pylidc_database.database_path().name in read
    assert index_path().name in read
