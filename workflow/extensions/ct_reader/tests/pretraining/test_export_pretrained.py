"""The step that exports the pretrained models and writes their card."""

import numpy as np
import pandas as pd
import pytest
from scored_runs import detections_in_cubes, peer_of_cubes

from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.tables import read_table
from quorum.learning.training.model_files import PRETRAINED_TASKS, load_model, pretrained_path
from scripts.export_pretrained import export_pretrained

pytestmark = pytest.mark.integration

MODULE = "scripts.export_pretrained"


def study_tables():
    """Return the tables that the step reads, with only the columns that it needs."""
    click = {"patient_id": "a", "diameter_mm": 6, "model": 0.81, "reader": 0.8}
    click |= {"is_at_wall": False, "has_cavity": False, "has_leaked": False}
    click |= {"is_solid": True, "rated_texture": "solid", "malignancy": 2, "share_suspecting": 0.1}
    suspected = click | {"malignancy": 5, "share_suspecting": 0.9}
    missed = click | {"is_solid": False, "model": 0, "share_suspecting": np.nan}
    rows = {
        "masses_scores": [{"synthetic_dice": 0.9, "num_false_masses": count} for count in (0, 1)],
        "clicks": [click, suspected, missed],
        "detections": detections_in_cubes(),
    }
    return {name: pd.DataFrame(table).assign(experiment="x") for name, table in rows.items()}


class ShardsWithOneTumour:
    """The samples of two patients: the first has a nodule of 8 mm, the second one of 40 mm."""

    def __init__(self):
        self.patient_id = np.array(["scanned", "with a tumour"])
        self.spacing_zyx_mm = (2.0, 2.0, 2.0)
        boxes = np.array([[[0, 0, 0, 4, 4, 4]], [[0, 0, 0, 20, 20, 20]]])
        self.columns = {"nodules": boxes, "data_kind": ["scan", "scan"]}

    def __len__(self):
        return len(self.patient_id)


def with_higher_false_positive(_results, detections):
    """Return what the reader finds. The study's own table would give a sensitivity of 0.75."""
    return detections.replace({"probability": {0.3: 0.55}})


def export(task, tables, folder, monkeypatch):
    """Export a pretrained model as if it were the result of a study with these tables."""
    monkeypatch.setattr(f"{MODULE}._Results.table", lambda _, name: tables[name])
    monkeypatch.setattr(f"{MODULE}.open_shards", lambda _: ShardsWithOneTumour())
    monkeypatch.setattr(f"{MODULE}._read_deeplung", lambda _: peer_of_cubes())
    monkeypatch.setattr(f"{MODULE}._score_held_out_clicks", lambda _, models: tables["clicks"])
    monkeypatch.setattr(f"{MODULE}._search_held_out", with_higher_false_positive)
    export_pretrained(models=[pretrained_path(task)], out_pretrained=folder)


@pytest.mark.keep_in_ci
@pytest.mark.parametrize(
    ("task", "figure"),
    [
        ("detection", "| all | 4 | 0.50"),
        ("masses", "0.50 false masses"),
        ("segmentation", "| all | 3 | 0.540 | 0.800 |"),
        ("rating", "suspicion is 1.00"),
    ],
)
def test_a_model_is_replaced_with_its_patients_and_figures(task, figure, tmp_path, monkeypatch):
    out = tmp_path / "out"
    export(task, study_tables(), out, monkeypatch)
    card = (out / "card.md").read_text()
    assert figure in card
    for shipped_task in PRETRAINED_TASKS:
        digest = sha256_file(out / f"{shipped_task}.pt")
        assert digest[:16] in card
        assert (digest == sha256_file(pretrained_path(shipped_task))) == (shipped_task != task)

    patients = read_table(out / "patients.csv", "pretrained_patients")
    assert set(patients["part"]) == set(PRETRAINED_TASKS)
    expected = ["scanned"] if task == "masses" else ["scanned", "with a tumour"]
    assert patients.loc[patients["part"] == task, "patient_id"].tolist() == expected
    model = load_model(out / f"{task}.pt")
    assert len(model.patients) == len(expected)
    if task == "detection":
        assert "2 false positives in the 2 scans" in card
        assert model.calibration != load_model(pretrained_path(task)).calibration


def test_ratings_are_not_scored_on_the_shipped_masks(tmp_path):
    """The shipped segmenter has seen the held-out patients."""
    with pytest.raises(InputError, match="no segmentation model"):
        export_pretrained(models=[pretrained_path("rating")], out_pretrained=tmp_path / "out")


def test_a_detector_with_one_scored_fold_is_refused(tmp_path, monkeypatch):
    """Its threshold could only come from the patients that it is scored on."""
    tables = {"detections": detections_in_cubes().query("fold == 0")}
    with pytest.raises(InputError, match="two folds"):
        export("detection", tables, tmp_path / "out", monkeypatch)
    assert not (tmp_path / "out").exists()
