"""A study's report and cards name no patient, whatever the format of its files."""

import math
import stat
from functools import partial

import pandas as pd
import pytest
from labelled_folders import LABELS, ct, photo, save, save_labelled
from needs import require
from report_inputs import settings_for
from sample_steps import CHECKED_TABLES, list_data_set, make_data_set

from quorum.core.tables import read_table
from quorum.data.samples.listing import read_listing
from quorum.data.samples.project_key import PROJECT_KEY_FILE, require_key_of
from quorum.data.samples.pseudonyms import read_names, write_names
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.pages.private_names import PrivateNames
from quorum.results.report import NIIVUE
from quorum.spreadsheets.personal_columns import identifying_columns
from scripts.report.write_report import write_report

PEOPLE = ("Anna", "Ben", "Cleo", "Dan", "Eva", "Finn")


def test_names_in_files_folders_and_tables_stay_out_of_the_report(tmp_path):
    root = tmp_path / "data"
    lines = ["image,class,patient_id,relative,born,insurance,age,smoker"]
    for number, name in enumerate(PEOPLE):
        path = f"Zwicky, {name}/Zwicky {name}.png"
        save(root / path, photo(number))
        cells = f"{'ab'[number % 2]},MRN77{number},Yolanda {name},1950-01-0{number + 1}"
        lines.append(f'"{path}",{cells},9876543{number},{60 + number},{"xy"[number % 2]}')
    (root / "Zwicky, Finn/Zwicky Finn.png").write_bytes(b"damaged")
    (root / "labels.csv").write_text("\n".join(lines))
    make_data_set(tmp_path, kind="folder", root=root)
    write_report(
        **settings_for("folder"),
        tables=[tmp_path / f"{name}.csv" for name in CHECKED_TABLES],
        shards=[tmp_path / "shard00.h5"],
        names=tmp_path / "names.csv",
        out_report=tmp_path / "report",
        out_names=tmp_path / "names.js",
    )

    for path in (tmp_path / "report").rglob("*.*"):
        content = path.name + path.read_text(encoding="utf-8")
        secrets = ("Zwicky", "MRN77", "Yolanda", "1950-01", "9876543")
        assert not [secret for secret in secrets if secret in content], path
    shown = pd.read_csv(tmp_path / "report/assets/tables/samples.csv")
    names = read_table(tmp_path / "names.csv", "names")
    patients = shown.merge(names, on="sample_id").set_index("original_patient_id")
    assert patients["age"].to_dict() == {f"MRN77{number}": 60 + number for number in range(5)}
    assert set(patients["smoker"]) == {"x", "y"}
    assert "Zwicky Finn.png" in (tmp_path / "names.js").read_text()
    for name in ("names.csv", "names.js", "names.key"):
        assert stat.S_IMODE((tmp_path / name).stat().st_mode) == 0o600


def test_the_viewers_volumes_lie_with_the_private_names(tmp_path):
    require(NIIVUE.is_file(), "NiiVue is not installed (quorum fetch)")
    for number in range(2):
        save(tmp_path / f"data/images/{number}.nii.gz", ct(number))
        save(tmp_path / f"data/masks/{number}.nii.gz", LABELS)
    make_data_set(tmp_path, kind="folder", root=tmp_path / "data")
    write = partial(
        write_report,
        **settings_for("folder"),
        tables=[tmp_path / f"{name}.csv" for name in CHECKED_TABLES],
        shards=[tmp_path / "shard00.h5"],
        names=tmp_path / "names.csv",
        viewer=NIIVUE,
    )
    write(out_report=tmp_path / "reports/with", out_volumes=tmp_path / "volumes")
    write(out_report=tmp_path / "reports/without")

    def volumes_in(folder):
        scripts = (tmp_path / folder).rglob("*.js")
        return [path for path in scripts if path.read_bytes().startswith(b"quorumCube(")]

    assert volumes_in("reports") == []
    assert [stat.S_IMODE(path.stat().st_mode) for path in volumes_in("volumes")] == [0o600] * 2
    assert "open in 3D" in (tmp_path / "reports/with/samples.html").read_text("utf-8")
    assert "data-cube" not in (tmp_path / "reports/without/samples.html").read_text("utf-8")


def test_a_tooltip_loses_a_name_that_html_escapes():
    names = PrivateNames.numbered(["O'Dea & Son"])
    assert (
        names.in_picture("<title>O&#39;Dea &amp; Son, &lt;b</title>")
        == "<title>anon-1, &lt;b</title>"
    )


def test_a_study_keeps_its_real_names_and_its_pseudonyms_when_cases_are_added(
    tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    listing = tmp_path / "results/list_samples"
    pseudonyms = []
    for num_cases in (4, 6):
        save_labelled(tmp_path / "data", {"class": list("ababab")[:num_cases]})
        list_data_set(listing, kind="folder", root=tmp_path / "data")
        pseudonyms.append(read_names(listing / "names.csv").pseudonyms)
    assert pseudonyms[0].items() < pseudonyms[1].items()
    listed = read_listing(listing / "listed.parquet")
    assert [sample.patient_id for sample in listed] == [f"c{number}" for number in range(6)]
    # So the study can move to another working directory.
    require_key_of(tmp_path / "results")
    assert not PROJECT_KEY_FILE.exists()


def test_two_studies_give_a_name_different_pseudonyms(tmp_path):
    for study in "ab":
        write_names({"anna_left": "anna"}, tmp_path / study / "names.csv")
    here, there = (read_names(tmp_path / study / "names.csv") for study in "ab")
    assert len({here.of("anna"), here.of("anna_left"), there.of("anna")}) == 3


def test_colleagues_who_may_write_to_a_study_can_read_its_names(tmp_path):
    tmp_path.chmod(0o775)
    write_names({"anna": "anna"}, tmp_path / "names.csv")
    assert stat.S_IMODE((tmp_path / "names.csv").stat().st_mode) == 0o660


def test_only_data_sets_of_your_own_get_pseudonyms():
    private = {kind for kind in DATASETS.all() if DATASETS.parse({"kind": kind}).has_private_names}
    assert private & {"folder", "corrected_scans", "phantom", "hippocampus", "collection"} == {
        "folder",
        "corrected_scans",
    }
    assert SourceConfig(kind="plugin").has_private_names


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("SMITH, Ann (fold0) = Smith_Ann_2 (test)", "anon-1 (fold0) = anon-2 (test)"),
        ("12 voxels of 20240117 are a blacksmith's", "12 voxels of anon-4 are a blacksmith's"),
    ],
)
def test_a_sentence_gets_pseudonyms_for_whole_names(text, expected):
    names = PrivateNames.numbered(["Smith_Ann", "Smith_Ann_2", "12", "20240117", "a"])
    assert names.in_text(text) == expected
    assert names.in_settings({"patient_id": [12], "seed": 12}) == {
        "patient_id": ["anon-3"],
        "seed": 12,
    }


def test_a_column_identifies_patients_although_each_has_many_images():
    patients = pd.DataFrame(
        {
            "surname": ["Abt", "Bohr", "Curie", "Dirac"],
            "record_no": [7, 8, 9, math.nan],
            "born": [19500101, 19610202, 19720303, 19830404],
            "weight": [60, 71, 82, 93],
            "ward": ["east", "east", "west", "west"],
            "site": ["a", "b", "c", "d"],
        }
    )
    images = pd.concat([patients] * 5, ignore_index=True)
    assert identifying_columns(images, images["surname"]) == ["surname", "record_no", "born"]


def test_surnames_and_birthdays_identify_patients_although_several_have_the_same():
    personal = ["last name", "patient's name", "date_of_birth", "dob", "e-mail"]
    harmless = ["site name", "drug_name", "birth weight", "mailed"]
    cases = pd.DataFrame({name: ["a", "a", "b", "b"] for name in personal + harmless})
    assert identifying_columns(cases, pd.Series(range(4))) == personal
