"""No message or file that others can read has a DICOM identifier, and the user can look it up."""

import csv
import logging
import re
import stat
from pathlib import Path

import numpy as np
import pydicom
import pytest
from dicom_factory import COLUMNS, ROWS, write_series
from image_folders import make_seg
from labelled_folders import save

from quorum.cli import main
from quorum.core.stand_ins import STAND_INS_TABLE, Identifier, conceal, hide
from quorum.core.terminal import PrintableFormatter
from quorum.folders.description import describe_folder
from quorum.folders.summary import to_yaml

UID_ROOT = "1.2.826.0.1.99887766"
SECRETS = re.compile(rf"{UID_ROOT}|MRN4711|Zwicky")


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_patients(patient_ids=("MRN47110", "MRN47111", "MRN47112")) -> Path:
    """Write a CT with a SEG for each patient. The second one has a stray mask, too."""
    for number, patient_id in enumerate(patient_ids):
        folder = Path("data", f"Zwicky_{number}")
        names = ("SeriesInstanceUID", "StudyInstanceUID", "FrameOfReferenceUID")
        uids = {name: f"{UID_ROOT}.{number}.{k}" for k, name in enumerate(names)}
        pixels = np.random.default_rng(number).integers(0, 500, (9, ROWS, COLUMNS), np.int16)
        paths = write_series(folder / "CT", range(9), pixels, PatientID=patient_id, **uids)
        mask = np.zeros(pixels.shape, np.uint8)
        mask[1:8, 2:-2, 2:-2] = 1
        make_seg(paths, mask).save_as(folder / "seg.dcm")
    save(Path("data/Zwicky_1/masks/unclear.png"), np.uint8(255) * np.eye(8, dtype=np.uint8))
    return Path("data")


def looked_up(message: str) -> list[dict[str, str]]:
    assert stat.S_IMODE(STAND_INS_TABLE.stat().st_mode) == 0o600
    rows = csv.DictReader(STAND_INS_TABLE.read_text(encoding="utf-8").splitlines())
    return [row for row in rows if row["stand_in"] in message]


def test_inspect_shows_no_identifier_to_others_and_the_user_finds_the_case(capsys):
    main(["inspect", str(write_patients()), "--out-folder", "out"])
    console = "".join(capsys.readouterr())
    assert not SECRETS.search(console)
    assert str(STAND_INS_TABLE) in console
    assert any("Zwicky_1/CT" in row["file"] for row in looked_up(console))
    for path in Path("out").rglob("*.*"):
        assert not (path.stat().st_mode & 0o044 and SECRETS.search(path.read_text())), path


def test_the_saved_settings_have_no_identifier_and_select_the_same_series():
    described = describe_folder(write_patients())
    text = to_yaml(described)
    assert not SECRETS.search(text)
    Path("data/quorum.yaml").write_text(text)
    assert describe_folder(Path("data")).cases == described.cases


def test_an_error_names_no_patient(capsys):
    with pytest.raises(SystemExit):
        main(["inspect", str(write_patients(["MRN47110"] * 3)), "--out-folder", "out"])
    error = capsys.readouterr().err
    assert not SECRETS.search(error)
    assert [row["original"] for row in looked_up(error)] == ["MRN47110"]


def test_a_remark_of_pydicom_loses_the_value_that_it_quotes(caplog):
    with caplog.at_level(logging.WARNING, "pydicom"), pytest.warns(UserWarning, match="VR UI"):
        pydicom.uid.UID(f"{UID_ROOT}.01")
    assert "VR UI: (value)" in PrintableFormatter().format(caplog.records[0])


@pytest.mark.parametrize(
    "message", ["MRN4711_CT/1.dcm", "of MRN4711.", f"CT{UID_ROOT}.5.dcm", "2.25.1234567890123"]
)
def test_identifiers_are_found_within_paths_and_sentences(message):
    hide([Identifier("MRN4711", "patient", "1.2.3")])
    assert not re.search(r"MRN|99887766|1234567890", conceal(message))
    assert conceal(conceal(message)) == conceal(message)


def test_ordinary_words_and_numbers_stay():
    describe_folder(write_patients(["1", "2", "100"]))
    message = "1 of 100 CT series in data, 0.75 mm, version 3.1.0, syntax 1.2.840.10008.1.2.4.70"
    assert conceal(message) == message


def test_a_chinese_name_of_two_characters_is_hidden():
    hide([Identifier("王伟", "folder", "1.2.3"), Identifier("CT", "folder", "1.2.3")])
    assert re.match(r"folder-\w{8}/CT/1\.dcm ", conceal("王伟/CT/1.dcm"))
