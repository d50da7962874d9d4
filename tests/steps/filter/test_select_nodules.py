"""select_nodules: the cohort, and a count for every criterion."""

from pathlib import Path

import pandas as pd
import pytest
from annotation_factory import LOWEST_Z_MM, SPACING_MM, default_tables, real_tables
from hypothesis import given
from hypothesis import strategies as st
from image_tables import fill_rows

from quorum.config.cohort import NOT_LEFT_OUT, CohortConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.splits.criteria import Cohort, inside_volumes, shuffle_patients
from scripts.filter.select_nodules import select_nodules

ALL_PATIENTS = CohortConfig(num_patients=None)


def run_select_nodules(
    tables: dict[str, Path], folder, files=None, splits=None, **criteria
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Run the step with these criteria; return the tables `nodules` and `attrition`."""
    selected = folder / "selected.csv"
    attrition = folder / "attrition.csv"
    select_nodules(
        nodules=tables["nodules"],
        series=tables["series"],
        slices=tables["slices"],
        files=files,
        splits=splits,
        annotations=tables["annotations"],
        out_nodules=selected,
        out_attrition=attrition,
        config=ALL_PATIENTS.replace(**criteria),
    )
    return read_table(selected, "nodules"), read_table(attrition, "attrition")


def adds_up(attrition: pd.DataFrame) -> bool:
    """Return whether each criterion starts with what the last one left, and loses what it drops."""
    chained = list(attrition["num_in"])[1:] == list(attrition["num_out"])[:-1]
    is_balanced = attrition["num_in"] - attrition["num_dropped"] == attrition["num_out"]
    return chained and bool(is_balanced.all())


def local_files(series_uids, **volume) -> pd.DataFrame:
    """Return the table `files`: a whole scan per series, or cut-outs with the columns `volume`."""
    rows = {
        "images_uid": list(series_uids),
        "series_uid": list(series_uids),
        "path": [f"{uid}.nii.gz" for uid in series_uids],
        "kind": "volume",
        "is_cut_out": bool(volume),
        "data_kind": "cut_out" if volume else "scan",
        **volume,
    }
    return fill_rows("files", pd.DataFrame(rows).to_dict("records"))


def test_the_default_keeps_897_and_says_where_the_others_went(tmp_path):
    selected, attrition = run_select_nodules(real_tables(), tmp_path)
    assert len(selected) == 897
    assert adds_up(attrition)
    # Of 2651 groups, 14 have more than four annotations, and 771 + 488 + 481 have fewer.
    assert list(attrition["num_dropped"]) == [14, 1740]
    assert attrition["num_in"].iloc[0] == 2651
    assert "14 series" in attrition["note"].iloc[0]


def test_lidc_idri_has_1192_nodules_of_three_or_more_readers_in_thin_slices(tmp_path):
    bounds = {"min_annotations": 3, "max_annotations": 8, "max_slice_thickness_mm": 2.5}
    selected, attrition = run_select_nodules(real_tables(), tmp_path, **bounds)
    assert len(selected) == 1192
    assert adds_up(attrition)


def test_only_the_patients_in_fold_0_of_another_studys_splits_are_selected(tmp_path):
    rows = [{"patient_id": f"LIDC-IDRI-000{n}", "part": f"fold{n % 3}"} for n in (1, 3, 4)]
    write_table(fill_rows("splits", rows), tmp_path / "splits.csv", "splits")
    selected, attrition = run_select_nodules(
        real_tables(), tmp_path, splits=tmp_path / "splits.csv"
    )
    assert set(selected["patient_id"]) == {"LIDC-IDRI-0003"}
    assert adds_up(attrition)


def test_held_out_patients_cannot_be_selected_without_the_splits(tmp_path):
    with pytest.raises(InputError, match="without --splits"):
        run_select_nodules(real_tables(), tmp_path, held_out_in="splits.csv")


def test_limits_on_the_diameter_select_nodules_and_are_listed(tmp_path):
    selected, attrition = run_select_nodules(
        real_tables(), tmp_path, min_diameter_mm=8, max_diameter_mm=20
    )
    assert selected["diameter_mm"].between(8, 20).all()
    assert adds_up(attrition)
    # The first two criteria limit the number of annotations.
    assert list(attrition["criterion"])[2:] == [
        "mean diameter at least 8 mm",
        "mean diameter at most 20 mm",
    ]


def sampled_patients(folder, **criteria) -> set[str]:
    """Return the patients of LIDC-IDRI that are selected with these criteria."""
    selected, _ = run_select_nodules(real_tables(), folder, **criteria)
    return set(selected["patient_id"])


def test_a_larger_draw_contains_the_smaller(tmp_path):
    small, medium, large = (sampled_patients(tmp_path, num_patients=n) for n in (5, 30, 31))
    assert (len(small), len(medium), len(large)) == (5, 30, 31)
    assert small < medium < large


def test_another_seed_draws_other_patients(tmp_path):
    by_default = sampled_patients(tmp_path, num_patients=30)
    assert sampled_patients(tmp_path, num_patients=30, seed=1) != by_default


@given(st.sets(st.text("abc", min_size=1), min_size=1), st.integers(1, 9), st.integers(0, 99))
def test_a_patients_place_in_the_draw_never_depends_on_the_others(names, number, seed):
    order = shuffle_patients(names, seed)
    assert sorted(order) == sorted(names)
    assert shuffle_patients(order[:number], seed) == order[:number]


def test_patients_can_be_selected_by_their_ids(tmp_path):
    patients = ["LIDC-IDRI-0001", "LIDC-IDRI-0003"]
    selected, _ = run_select_nodules(real_tables(), tmp_path, patients=patients)
    assert sorted(set(selected["patient_id"])) == patients


def test_an_unknown_patient_is_named_with_the_nearest(tmp_path):
    with pytest.raises(InputError, match=r"LIDC-IDRI-1101.*LIDC-IDRI-\d{4}'"):
        run_select_nodules(real_tables(), tmp_path, patients=["LIDC-IDRI-1101"])


def test_series_without_local_files_are_dropped_with_the_reason(tmp_path):
    tables = default_tables()
    write_table(local_files(["1.2.0"]), tmp_path / "files.csv", "files")
    selected, attrition = run_select_nodules(tables, tmp_path, tmp_path / "files.csv")
    assert list(selected["series_uid"]) == ["1.2.0", "1.2.0"]
    assert adds_up(attrition)
    row = attrition[attrition["criterion"] == "series among the local files"].iloc[0]
    # Four of the factory's nodules have four readers, and two of these are in other series.
    assert (row["num_in"], row["num_dropped"]) == (4, 2)
    assert row["note"] == "dropped: series not among the local files"


def test_a_cut_out_volume_holds_only_the_nodules_whose_centre_is_in_it(tmp_path):
    tables = default_tables()
    box = {"row0": 90, "column0": 140, "slice0": 18}
    size = {"num_rows": 21, "num_columns": 21, "num_slices": 5}
    write_table(local_files(["1.2.0"], **box, **size), tmp_path / "files.csv", "files")
    selected, _ = run_select_nodules(tables, tmp_path, tmp_path / "files.csv")
    # The series has nodules at the rows 100 and 160. The cut-out has the rows 90 to 110.
    assert list(selected["center_row_px"]) == [100.0]


@pytest.mark.parametrize(
    ("slice0", "num_slices", "is_in"), [(3, 2, True), (4, 2, False), (0, 3, False)]
)
def test_the_box_of_a_cut_out_is_half_open(slice0, num_slices, is_in):
    """The nodule's centre is on slice 3."""
    nodules = pd.DataFrame(
        {
            "series_uid": ["1"],
            "center_row_px": [9.5],
            "center_column_px": [0.0],
            "center_z_mm": [LOWEST_Z_MM + 3 * SPACING_MM],
        }
    )
    z_mm = [LOWEST_Z_MM + SPACING_MM * index for index in range(8)]
    slices = pd.DataFrame({"series_uid": "1", "z_mm": z_mm})
    size = {"num_rows": 4, "num_columns": 1, "num_slices": num_slices}
    files = local_files(["1"], row0=9, column0=0, slice0=slice0, **size)
    assert list(inside_volumes(nodules, files, slices)) == [is_in]


def test_the_real_volumes_hold_their_own_nodules_and_no_other(tmp_path, real_data):
    volumes = pd.read_csv(real_data / "lidc-vois" / "volumes.csv")
    boxes = volumes[["row0", "slice0", "num_rows", "num_columns", "num_slices"]].to_dict("list")
    files = local_files(volumes["series_uid"], column0=list(volumes["col0"]), **boxes)
    write_table(files, tmp_path / "files.csv", "files")
    selected, attrition = run_select_nodules(real_tables(), tmp_path, tmp_path / "files.csv")
    of_four_readers = volumes[volumes["num_annotations"] == 4]
    assert len(selected) == 476
    assert set(selected["annotation_ids"].map(" ".join)) == set(of_four_readers["annotation_ids"])
    assert adds_up(attrition)


def test_max_annotations_limits_the_groups_and_is_four_by_default(tmp_path):
    """The factory's nodules have 1, 3, 4 or 5 annotations."""
    tables = default_tables()
    by_default, _ = run_select_nodules(tables, tmp_path, min_annotations=1)
    assert by_default["num_annotations"].max() == 4
    many, _ = run_select_nodules(tables, tmp_path, min_annotations=1, max_annotations=8)
    assert many["num_annotations"].max() == 5
    few, attrition = run_select_nodules(tables, tmp_path, min_annotations=1, max_annotations=2)
    assert list(few["num_annotations"]) == [1]
    assert adds_up(attrition)


def test_an_empty_cohort_names_the_criterion(tmp_path):
    with pytest.raises(InputError, match="mean diameter at least 500 mm"):
        run_select_nodules(default_tables(), tmp_path, min_diameter_mm=500)
    assert not (tmp_path / "selected.csv").exists()


def test_an_unknown_criterion_is_refused(tmp_path):
    with pytest.raises(InputError, match="has the unknown key 'min_readers'"):
        run_select_nodules(default_tables(), tmp_path, min_readers=4)


@given(st.lists(st.integers(1, 8)), st.integers(1, 8), st.integers(1, 8))
def test_the_attrition_adds_up_for_any_criteria(sizes, low, high):
    """`sizes` are the nodules' numbers of annotations; `low` and `high` are limits on these."""
    cohort = Cohort(pd.DataFrame({"num_annotations": sizes}, dtype="Int64"))
    cohort.keep("a", cohort.nodules["num_annotations"] >= low)
    cohort.keep("b", cohort.nodules["num_annotations"] <= high)
    assert adds_up(pd.DataFrame(cohort.attrition))
    assert len(cohort.nodules) == sum(low <= size <= high for size in sizes)


def test_two_runs_write_the_same_bytes(tmp_path):
    files = ("selected.csv", "attrition.csv", "selected.csv-metadata.json")
    written = []
    for _ in range(2):
        run_select_nodules(real_tables(), tmp_path, num_patients=30)
        written.append([(tmp_path / file).read_bytes() for file in files])
    assert written[0] == written[1]


def test_a_review_leaves_out_a_nodule_and_a_mark_and_nothing_else(tmp_path):
    tables = default_tables()
    before, _ = run_select_nodules(tables, tmp_path)
    gone, reduced, right, *_ = before["sample_id"]
    rows = [f"{gone};;Leave out", f"{reduced.upper()};Reader 2;leave out", f"{right};1;right"]
    (tmp_path / "decisions.csv").write_text("\n".join(["Case;Reader;Decision", *rows]))
    after, attrition = run_select_nodules(tables, tmp_path, review=str(tmp_path))

    assert adds_up(attrition)
    assert attrition.iloc[-1][["criterion", "num_dropped"]].tolist() == [NOT_LEFT_OUT, 1]
    first, _, *others = before.loc[1, "annotation_ids"]
    assert list(after.loc[0, "annotation_ids"]) == [first, *others]
    assert (after.loc[0, "sample_id"], len(after.loc[0, "texture_values"])) == (reduced, 3)
    marks = read_table(tables["annotations"], "annotations").set_index("annotation_id")
    assert after.loc[0, "diameter_mm"] == pytest.approx(
        marks.loc[[first, *others], "diameter_mm"].mean()
    )
    assert after[1:].to_csv(index=False) == before[2:].to_csv(index=False)


@pytest.mark.parametrize(
    ("row", "message"),
    [("LIDC-IDRI-0001,,leave out", "names the nodule"), ("{},5,leave out", "names the reader '5'")],
)
def test_a_review_of_an_unknown_nodule_or_reader_is_refused(tmp_path, row, message):
    nodules, _ = run_select_nodules(default_tables(), tmp_path)
    row = row.format(nodules.loc[0, "sample_id"])
    (tmp_path / "decisions.csv").write_text(f"case,reader,decision\n{row}\n")
    with pytest.raises(InputError, match=f"line 2 {message}"):
        run_select_nodules(default_tables(), tmp_path, review=str(tmp_path))
