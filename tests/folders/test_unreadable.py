"""Whatever can't be listed or opened is counted and named."""

import pytest
from dicom_factory import write_series
from labelled_folders import LABELS, ct, describe, save, save_labelled, save_pairs
from permissions import closed

from quorum.agreement.folder import ComparedFolder
from quorum.cli.clean_dicom import clean_dicom
from quorum.cli.inspect_folder import inspect_folder
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.core.walking import list_data_files
from quorum.data.samples.source import DATASETS
from quorum.folders.description import describe_folder
from quorum.folders.door import state
from quorum.folders.purposes.comparison import ForComparison
from quorum.folders.summary import summarize, to_yaml


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path / "data"


def save_patients(root):
    for number in range(5):
        save(root / f"p{number}/ct.nii.gz", ct(number))
        save(root / f"p{number}/seg.nii.gz", LABELS)


def save_series(root):
    for name in ("ill/ann", "ill/bob", "ill/eve", "well/joe", "well/sue"):
        uid = f"1.2.{int.from_bytes(name.encode())}"
        write_series(root / name, [0.0, 2.0, 4.0], SeriesInstanceUID=uid, PatientID=name[-3:])


def reasons_of(description):
    return {case.name: case.dropped.reason for case in description.excluded}


@pytest.mark.parametrize("mode", [0o000, 0o400, 0o100])
def test_closed_folders_are_excluded_cases(root, mode, capsys):
    save_patients(root)
    with closed(root / "p0", root / "p3", mode=mode) as call:
        call(inspect_folder, folder=root, out_folder=root.parent / "out")
    console = capsys.readouterr().out
    assert "cases: 3 " in console
    assert "excluded: 2 unreadable" in console
    assert "2 folders can't be read, such as p0/ (Permission denied), p3/" in console
    assert "p3/,,unused" in (root.parent / "out/files.csv").read_text()


@pytest.mark.parametrize("names", [["ct"], ["seg"], ["ct", "seg"]])
@pytest.mark.parametrize("fault", ["closed", "broken link", "link into a closed folder"])
def test_a_case_with_unreadable_files_counts_once(root, names, fault):
    save_patients(root)
    files = [root / f"p0/{name}.nii.gz" for name in names]
    store = root.parent / "store"
    store.mkdir()
    if fault != "closed":
        for file in files:
            moved = file.rename(store / file.name)
            file.symlink_to("nothing" if fault == "broken link" else moved)
    with closed(*(files if fault == "closed" else [store])) as call:
        description = call(describe_folder, root)
    assert len(description.cases) == 4
    assert reasons_of(description) == {"p0": "unreadable"}
    assert f"p0/{names[-1]}.nii.gz" in to_yaml(description)


def test_a_broken_link_among_patients_is_an_excluded_case(root):
    save_patients(root)
    (root / "p5").symlink_to("unmounted/p5")
    assert reasons_of(describe_folder(root)) == {"p5": "unreadable"}


def test_a_table_does_not_call_closed_files_missing(root):
    save_labelled(root, {"class": "ab"})
    with closed(root / "images") as call:
        assert reasons_of(call(describe_folder, root)) == {"c0": "unreadable", "c1": "unreadable"}


@pytest.mark.parametrize("name", ["masks", "images", "quorum.yaml", "."])
def test_a_refusal_names_what_is_closed(root, name, caplog):
    save_pairs(root, [LABELS] * 2)
    (root / "quorum.yaml").write_text("missing: absent")
    with closed(root / name) as call, pytest.raises(InputError) as error:
        call(describe_folder, root)
    assert "Permission denied" in f"{error.value} {caplog.text}"


@pytest.mark.parametrize(
    "digest", [lambda root: repr(list_data_files(root)), lambda root: content_digest([root])]
)
@pytest.mark.parametrize("name", ["p0", "p0/ct.nii.gz"])
def test_a_study_notices_when_access_is_granted(root, digest, name):
    save_patients(root)
    with closed(root / name) as call:
        before = call(digest, root)
    assert digest(root) != before


def test_a_link_to_a_hidden_folder_shows_its_files(root):
    save_patients(root)
    (root / "p0").symlink_to((root / "p0").rename(root / ".store"))
    assert len(describe(root).cases) == 5


def test_only_the_console_names_a_closed_folder_of_dicom(root):
    save_series(root)
    with closed(root / "ill/eve") as call:
        description = call(describe_folder, root)
    assert "ill/eve/" in "".join(summarize(description))
    assert "1 folder can't be read" in to_yaml(description)
    assert "ill/eve" not in to_yaml(description)


def test_a_comparison_with_letters_keeps_a_closed_readers_name_to_the_console(root, caplog):
    for folder in (root / "rater_ann", root / "rater_bob", root / "rater_eve", root / "../net"):
        for number in range(2):
            save(folder / f"c{number}.nii.gz", LABELS)
    model = root.parent / "net"
    with closed(root / "rater_eve", model / "c1.nii.gz") as call:
        folder = ComparedFolder.of(call(state, root, ForComparison({"net": model})), "letters")
    assert "rater_eve/" in caplog.text
    assert "c1.nii.gz (Permission denied)" in caplog.text
    assert "rater_eve" not in str([folder.facts, *(case.name for case in folder.cases)])


def test_an_export_of_dicom_lists_a_closed_folder(root, tmp_path):
    save_series(root)
    outputs = {"out_removed": tmp_path / "removed.csv", "out_held_back": tmp_path / "held.csv"}
    with closed(root / "ill/eve") as call:
        call(clean_dicom, images=root, out_folder=tmp_path / "out", **outputs)
    assert read_table(tmp_path / "held.csv", "unused_files")["path"].tolist() == ["ill/eve/"]


def test_a_copy_of_a_published_data_set_names_its_closed_folders(root):
    (root / "benign").mkdir(parents=True)
    source = DATASETS.parse({"kind": "ultrasound", "root": str(root)})
    with closed(root / "benign") as call:
        assert "benign/" in call(source.summary)
