"""Table 1 counts patients, series and nodules correctly; Dice per group is its nodules' mean."""

import json

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pydicom
import pytest
from dicom_factory import write_series
from image_tables import fill_rows
from score_factory import write_runs

from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.images.dicom.headers import (
    UNKNOWN,
    age_years,
    header_demographics,
    header_json,
    read_demographics,
)
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.table_one import bin_numbers, model_dice
from scripts.report.describe_splits import describe_splits

# Patient, series, nodule, diameter [mm], Dice of seed 0 and of seed 1.
NODULES = [
    ("A", "1.1", "n1", 5.0, 0.6, 0.8),
    ("A", "1.1", "n2", 6.0, 0.8, 0.8),
    ("A", "1.2", "n3", 7.0, 0.9, 0.9),
    ("B", "1.3", "n4", 40.0, 0.5, 0.7),
    ("C", "1.4", "n5", 9.0, None, None),
]
# DICOM tags.
SEX = "00100040"
AGE = "00101010"
CONTRAST_AGENT = "00180010"
HEADERS = {
    "1.1": {SEX: ["F"], AGE: ["061Y"], CONTRAST_AGENT: ["VISIPAQUE"]},
    "1.2": {SEX: ["F"], AGE: ["061Y"]},
    "1.3": {SEX: ["M"]},
}


def header(values: dict[str, object]) -> str:
    """Return a header as DICOM JSON."""
    return json.dumps({tag: {"vr": "LO", "Value": value} for tag, value in values.items()})


def score_rows(seed: int) -> list[dict[str, object]]:
    """Return one run's scores, including a larger click offset, a reader and another reference."""
    run = {"experiment": "net", "fold": 0, "seed": seed, "part": "fold0", "data_kind": "scan"}
    comparison = {"subject": "model", "reference": "consensus", "offset_mm": 0.0}
    rows = []
    for patient, _, nodule, _, *dice_by_seed in NODULES:
        counted = run | comparison | {"sample_id": nodule, "patient_id": patient}
        rows.append(counted | {"dice": dice_by_seed[seed]})
        for change in ({"reference": "reader1"}, {"subject": "reader1"}, {"offset_mm": 8.0}):
            rows.append(counted | change | {"dice": 0.1})
    return rows


@pytest.fixture
def inputs(tmp_path):
    """Write the tables, and return their paths by the step's parameters."""
    nodules = [
        {"sample_id": nodule, "patient_id": patient, "series_uid": series, "diameter_mm": diameter}
        for patient, series, nodule, diameter, *_ in NODULES
    ]
    splits = [
        {"patient_id": "A", "part": "fold0", "num_samples": 3},
        {"patient_id": "B", "part": "fold1", "num_samples": 1},
        {"patient_id": "C", "part": "test", "num_samples": 1},
    ]
    issues = [
        {
            "images_uid": uid,
            "series_uid": uid,
            "data_kind": "scan",
            "decision": "accepted",
            "manufacturer": "GE" if uid < "1.3" else "Siemens",
            "slice_spacing_mm": 1.0 + number,
            "pixel_spacing_mm": 0.7,
        }
        for number, uid in enumerate(["1.1", "1.2", "1.3", "1.4"])
    ]
    for table, rows in {"nodules": nodules, "splits": splits, "issues": issues}.items():
        write_table(fill_rows(table, rows), tmp_path / f"{table}.csv", table)
    headers = [{"series_uid": uid, "header": header(values)} for uid, values in HEADERS.items()]
    # Each header is there twice, as for a series of two slices.
    pq.write_table(pa.Table.from_pylist(headers * 2), tmp_path / "headers.parquet")
    runs = [fill_rows("scores", score_rows(seed)) for seed in (0, 1)]
    return {
        "nodules": tmp_path / "nodules.csv",
        "splits": tmp_path / "splits.csv",
        "issues": [tmp_path / "issues.csv"],
        "headers": [tmp_path / "headers.parquet"],
        "scores": write_runs(tmp_path, "scores", runs),
    }


def run(inputs, folder):
    """Return Table 1, and the table `performance`."""
    table1 = folder / "table1.csv"
    performance = folder / "performance.csv"
    describe_splits(
        **inputs, out_table1=table1, out_performance=performance, config=BootstrapConfig()
    )
    return read_table(table1, "table_one"), read_table(performance, "performance")


def test_table_1_counts_patients_series_and_nodules(inputs, tmp_path):
    table, _ = run(inputs, tmp_path)
    # Patient A is a woman with two series on a GE scanner; one names a contrast agent. B is a man.
    # C, in the test set, has no header.
    rows = table.set_index(["part", "characteristic", "level"])
    counts = ["num_patients", "num_series", "num_samples"]
    assert rows.loc[("all", "size", "all"), counts].tolist() == [3, 4, 5]
    assert rows.loc[("folds", "size", "all"), counts].tolist() == [2, 3, 4]
    assert rows.loc[("test", "size", "all"), counts].tolist() == [1, 1, 1]
    assert rows.loc[("all", "sex", "female"), counts].tolist() == [1, 2, 3]
    assert rows.loc[("all", "sex", UNKNOWN), counts].tolist() == [1, 1, 1]
    # The share is of the three patients for sex, and of the four series for a scan's properties.
    assert rows.loc[("all", "sex", "male"), "share"] == pytest.approx(1 / 3)
    assert rows.loc[("all", "manufacturer", "GE"), counts].tolist() == [1, 2, 3]
    assert rows.loc[("all", "kernel", UNKNOWN), "share"] == 1
    contrast = rows.loc[("all", "contrast", "named in the header"), "share"]
    assert contrast == pytest.approx(1 / 4)
    assert rows.loc[("all", "contrast", "none named"), "share"] == pytest.approx(2 / 4)


def test_table_1_gives_the_median_and_range_of_numeric_characteristics(inputs, tmp_path):
    table, _ = run(inputs, tmp_path)
    rows = table.set_index(["part", "characteristic"])
    assert rows.loc[("all", "diameter_mm"), ["minimum", "median", "maximum"]].tolist() == [5, 7, 40]
    # The four series have spacings of 1, 2, 3 and 4 mm.
    assert rows.loc[("all", "slice_spacing_mm"), ["minimum", "median"]].tolist() == [1, 2.5]
    age = rows.loc[("all", "age_years")]
    # Only one of the three patients has an age.
    assert (age["median"], age["share"]) == (61, pytest.approx(1 / 3))
    assert pd.isna(rows.loc[("test", "age_years"), "median"])


def test_dice_by_group_is_the_mean_over_nodules_of_the_mean_over_seeds(inputs, tmp_path):
    _, table = run(inputs, tmp_path)
    rows = table.set_index(["characteristic", "level"])
    # Over both seeds, n1 to n4 of `NODULES` have a Dice of 0.7, 0.8, 0.9 and 0.6; n5 has none.
    assert rows.loc[("all", "all"), "value"] == pytest.approx((0.7 + 0.8 + 0.9 + 0.6) / 4)
    assert rows.loc[("all", "all"), ["num_samples", "num_patients"]].tolist() == [4, 2]
    assert rows.loc[("diameter_mm", "6 to 8"), "value"] == pytest.approx((0.8 + 0.9) / 2)
    assert rows.loc[("diameter_mm", "below 6"), "value"] == pytest.approx(0.7)
    assert rows.loc[("sex", "female"), "value"] == pytest.approx((0.7 + 0.8 + 0.9) / 3)
    assert rows.loc[("part", "fold1"), "value"] == pytest.approx(0.6)
    empty = rows.loc[("part", "test")]
    assert pd.isna(empty["value"])
    assert empty["num_samples"] == 0
    assert pd.isna(rows.loc[("sex", "male"), "low"])  # a single patient has no interval


def test_a_truncated_nodule_is_in_no_mean():
    scored = {"experiment": "net", "subject": "model", "reference": "consensus", "offset_mm": 0.0}
    rows = [
        {**scored, "sample_id": "a", "dice": 0.8, "is_truncated": False},
        {**scored, "sample_id": "b", "dice": 0.1, "is_truncated": True},
    ]
    assert model_dice(pd.DataFrame(rows))["dice"].tolist() == [0.8]
    assert model_dice(pd.DataFrame(rows[1:])).empty


def test_the_header_of_an_old_export_without_preamble_is_kept(tmp_path):
    path = write_series(tmp_path, [0.0], PatientSex="F")[0]
    bare = pydicom.Dataset(pydicom.dcmread(path))
    pydicom.dcmwrite(path, bare, implicit_vr=True, little_endian=True)
    assert b"DICM" not in path.read_bytes()[:132]  # the preamble of 128 bytes, and the prefix
    assert header_demographics(header_json(path)).sex == "female"


@pytest.mark.parametrize("is_implicit", [True, False])
def test_a_kept_header_has_no_overlay_but_its_long_sequences(tmp_path, is_implicit):
    path = write_series(tmp_path, [0.0])[0]
    dataset = pydicom.Dataset(pydicom.dcmread(path))
    overlay_data = 0x60003000
    dataset.add_new(overlay_data, "OW", bytes(200_000))
    item = pydicom.Dataset()
    item.TextValue = "x" * 40_000
    dataset.ContentSequence = [item, item]
    pydicom.dcmwrite(path, dataset, implicit_vr=is_implicit, little_endian=True)
    header = pydicom.Dataset.from_json(header_json(path))
    assert overlay_data not in header
    assert len(header.ContentSequence) == 2


def test_a_real_header_is_parsed_into_the_demographic_fields(real_data):
    path = next((real_data / "lidc-dicom").rglob("*.dcm"))
    demographics = header_demographics(header_json(path))
    assert set(demographics._fields) == {"sex", "age_years", "contrast"}
    assert demographics.contrast in ("named in the header", "none named")


@pytest.mark.parametrize(
    ("text", "years"),
    [("067Y", 67), ("006M", 0.5), ("000Y", None), ("", None), (None, None), ("abc", None)],
)
def test_dicom_age_strings_are_converted_to_years(text, years):
    assert age_years(text) == years


def test_a_number_on_an_edge_belongs_to_the_group_above():
    assert bin_numbers(pd.Series([5.9, 6, 8, None]), (6, 8)).tolist() == [
        "below 6",
        "6 to 8",
        "8 or more",
        UNKNOWN,
    ]


def test_no_headers_give_no_demographics(tmp_path):
    schema = pa.schema([("series_uid", pa.string()), ("header", pa.string())])
    pq.write_table(schema.empty_table(), tmp_path / "h.parquet")
    assert len(read_demographics([tmp_path / "h.parquet"])) == 0


def test_a_split_of_another_cohort_and_scores_of_another_kind_are_refused(inputs, tmp_path):
    splits = tmp_path / "splits.csv"
    text = splits.read_text()
    splits.write_text("\n".join(line for line in text.splitlines() if not line.startswith("B,")))
    with pytest.raises(InputError, match="the patient B has nodules but is not in the split"):
        run(inputs, tmp_path)
    splits.write_text(text)
    scores = tmp_path / "scores1.csv"
    scores.write_text(scores.read_text().replace(",scan,", ",phantom,"))
    with pytest.raises(InputError, match="they contain phantom and scan data"):
        run(inputs, tmp_path)
    assert not (tmp_path / "table1.csv").exists()


def test_the_overall_dice_has_the_studentised_interval_of_the_summary(inputs, tmp_path):
    patients = list("ABCDEFGHIJ")
    dice = [0.0, 0.5, *[0.8, 0.9] * 4]
    ids = [{"patient_id": patient, "sample_id": patient} for patient in patients]
    splits = [{"patient_id": patient, "part": "fold0"} for patient in patients]
    scores = [
        score_rows(0)[0] | row | {"dice": value} for row, value in zip(ids, dice, strict=True)
    ]
    write_table(fill_rows("nodules", ids), inputs["nodules"], "nodules")
    write_table(fill_rows("splits", splits), inputs["splits"], "splits")
    inputs["scores"] = write_runs(tmp_path, "scores", [fill_rows("scores", scores)])
    _, table = run(inputs, tmp_path)
    overall = table.set_index("characteristic").loc["all"]
    expected = Bootstrap(is_studentised=True).mean(dice, patients)
    assert (overall["low"], overall["high"]) == pytest.approx((expected.low, expected.high))
