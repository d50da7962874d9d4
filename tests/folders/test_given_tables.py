"""The tables of --subgroups and --ratings are joined as those in a folder are."""

import numpy as np
import pandas as pd
import pytest
from labelled_folders import ORGAN, SLICE, photo, save

import quorum
from quorum.agreement.subgroups import divide, list_subgroups
from quorum.core.errors import InputError
from quorum.folders.door import state
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files
from quorum.folders.purposes.comparison import ForComparison
from quorum.names.spellings import spelling_key

ANIMAL_OF = {str(image): str((image + 1) // 2) for image in range(1, 9)}
BY_ANIMAL = {"1": "sham", "2": "sham", "3": "drug", "4": "drug"}


def write(path, header, rows):
    path.write_text("\n".join([header, *map(",".join, rows)]), encoding="utf-8")
    return path


@pytest.fixture
def data(tmp_path):
    """Images that are numbered from 1 to 8."""
    for name in ANIMAL_OF:
        save(tmp_path / f"data/images/{name}.png", photo(int(name)))
        save(tmp_path / f"data/masks/{name}.png", ORGAN[SLICE])
    return tmp_path / "data"


def add_animals(data):
    rows = [(f"{image}.png", animal) for image, animal in ANIMAL_OF.items()]
    write(data / "patients.csv", "image,patient", rows)


def groups_of(data, header, rows):
    table = write(data.parent / "groups.csv", header, rows)
    return state(data, ForComparison(subgroups=table)).subgroups["arm"].to_dict()


@pytest.mark.parametrize("header", ["patient", "Subject ID", "animal", "mouse_no"])
def test_numbered_patients_are_not_numbered_images(data, header):
    add_animals(data)
    expected = {image: BY_ANIMAL[animal] for image, animal in ANIMAL_OF.items()}
    assert groups_of(data, f"{header},arm", BY_ANIMAL.items()) == expected


@pytest.mark.parametrize("header", ["case", "image"])
def test_numbered_images_are_not_numbered_patients(data, header):
    add_animals(data)
    assert groups_of(data, f"{header},arm", BY_ANIMAL.items()) == BY_ANIMAL


def test_numbers_that_may_be_images_or_patients_are_refused(data):
    with pytest.raises(InputError, match="`case` or `patient`"):
        groups_of(data, "patient,arm", BY_ANIMAL.items())
    add_animals(data)
    with pytest.raises(InputError, match="`case` or `patient`"):
        groups_of(data, "id,arm", BY_ANIMAL.items())


@pytest.mark.parametrize("header", ["patient", "id", "photo"])
def test_a_number_for_every_image_needs_no_patients(data, header):
    arms = {image: BY_ANIMAL[animal] for image, animal in ANIMAL_OF.items()}
    rows = [(f"00{image}", arm) for image, arm in arms.items()]
    assert groups_of(data, f"{header},arm", rows) == arms


def test_two_rows_of_a_case_must_agree(data):
    rows = [("1.png", "sham"), ("2.png", "drug"), ("01.png", "Sham")]
    assert groups_of(data, "case,arm", rows).keys() == {"1", "2"}
    with pytest.raises(InputError, match="several lines"):
        groups_of(data, "case,arm", [*rows, ("2.PNG", "sham")])


def test_a_groups_spellings_are_one_group_and_a_missing_value_is_none():
    arms = ["control", "control", "Control", "drug", "drug", "NA", "#N/A", "nan"]
    ages = ["61", "62", "63", "64", "65", "66", "67", "n/a"]
    groups = list_subgroups(pd.DataFrame({"arm": arms, "age": ages, "er": [*"++--++?-"]}))
    assert groups["arm: control"] == [0, 1, 2]
    assert groups["age: below 63"] == [0, 1]
    assert groups["er: -"] == [2, 3, 7]
    assert len(groups) == 2 + 3 + 2
    # A study's report divides its samples' columns.
    assert (
        divide(pd.Series(arms, index=[*"aabbccdd"]))["level"].tolist()
        == ["control"] * 3 + ["drug"] * 2
    )


@pytest.mark.parametrize(("first", "second"), [("day -1", "day 1"), ("1e-5", "1e5"), ("ER-", "ER")])
def test_a_minus_is_no_spelling(first, second):
    assert spelling_key(first) != spelling_key(second)


def test_a_cases_spellings_are_one_case_in_the_ratings(tmp_path):
    rows = []
    for case in range(12):
        is_late = case >= 6
        rows.append((f"p{case}", "Ann" if case < 2 else "ann", f"{case % 3}"))
        rows.append((f"P{case}" if is_late else f"p{case}", "bob", f"{(case + is_late) % 3}"))
    rows.append(("p0", "eve", "#VALUE!"))
    ratings = quorum.compare(ratings=write(tmp_path / "a.csv", "case,reader,grade", rows)).ratings
    row = ratings.set_index("statistic").loc["observed_agreement"]
    assert [row["value"], row["num_readers"], row["num_cases"]] == [0.5, 2, 12]


def test_the_patients_in_the_ratings_get_their_groups(tmp_path):
    rows = [(case, animal, reader, "1") for case, animal in ANIMAL_OF.items() for reader in "ab"]
    ratings = write(tmp_path / "ratings.csv", "case,patient,reader,grade", rows)
    groups = write(tmp_path / "groups.csv", "patient,arm", BY_ANIMAL.items())
    subgroups = state(ratings, ForComparison(ratings=ratings, subgroups=groups)).subgroups
    assert subgroups["arm"].tolist() == ["sham"] * 4 + ["drug"] * 4


@pytest.mark.parametrize(
    ("header", "factor", "is_asked"),
    [
        ("diameter_mm", 1, False),
        ("LDH (U/l)", 1, False),
        ("TumorSize", 1, False),
        ("heart_rate", 1, False),
        ("Tumordurchmesser", 1, False),
        ("volume", 10_000, False),
        ("size_no", 1, True),
        ("kennung", 1, True),
    ],
)
def test_a_sorted_measurement_is_no_patients_id(tmp_path, header, factor, is_asked):
    values = factor * np.sort(np.random.default_rng(0).integers(8, 40, 30))
    rows = [(f"im{k}.png", "ab"[k % 2], str(value)) for k, value in enumerate(values)]
    for number, (name, *_) in enumerate(rows):
        save(tmp_path / "images" / name, photo(number))
    write(tmp_path / "labels.csv", f"image,diagnosis,{header}", rows)
    table = list_files(FolderQuery(tmp_path))
    assert bool(table.questions) == is_asked
    assert len({row.patient for row in table.with_role("image")}) == 30


def test_an_empty_table_of_subgroups_is_refused_in_whole_words(data):
    with pytest.raises(InputError, match="empty or closed to you; expected a table; to fix"):
        groups_of(data, "", [])
