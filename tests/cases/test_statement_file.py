"""A study's statement can be read by a person, and gives the stated cases again."""

import pytest
import sample_steps
from labelled_folders import LABELS, ct, save, save_pairs

from quorum.cases.loading import load_case
from quorum.cases.statement_file import read_statement, write_statement
from quorum.core.errors import InputError
from quorum.folders.door import state
from quorum.folders.file_table import FolderQuery
from quorum.folders.purposes.training import ForTraining


def test_a_statement_is_read_back_and_its_cases_load_without_the_folders_settings(tmp_path):
    data, path = tmp_path / "data", tmp_path / "statement.json"
    save_pairs(data, [LABELS] * 2)
    save(data / "images/müller.nii.gz", ct(5))
    (data / "quorum.yaml").write_text("structures: {liver: 1, cyst: 2}")
    stated = state(data, ForTraining())
    write_statement(stated, path)
    (data / "quorum.yaml").unlink()

    (line,) = (line for line in path.read_text("utf-8").splitlines() if '"name": "c1"' in line)
    assert "masks/c1.nii.gz" in line
    assert '"shape_vox": [8, 36, 40]' in line
    read = read_statement(path)
    for part in ("root", "cases", "excluded", "unlabelled", "legend", "settings"):
        assert getattr(read, part) == getattr(stated, part)
    assert [case.name for case in read.unlabelled] == ["müller"]
    (cyst,) = load_case(read.cases[0], read.root).masks.by_structure["cyst"].values()
    assert cyst.num_voxels == (LABELS == 2).sum()

    path.write_text(line)
    with pytest.raises(InputError, match="delete that file"):
        read_statement(path)


def test_the_steps_after_the_listing_dont_look_for_cases_again(tmp_path, monkeypatch):
    save_pairs(tmp_path / "data", [LABELS] * 2)
    list_data_set = sample_steps.list_data_set

    def list_and_close_the_door(*args, **source):
        list_data_set(*args, **source)
        monkeypatch.setattr(FolderQuery, "__init__", lambda *_, **__: pytest.fail("listed again"))

    monkeypatch.setattr(sample_steps, "list_data_set", list_and_close_the_door)
    samples, _ = sample_steps.make_data_set(tmp_path, kind="folder", root=tmp_path / "data")
    assert sorted(samples.sample_id) == ["c0", "c1"]
