"""The step that exports the pretrained models and writes their card."""

import numpy as np
import pandas as pd
import pytest
from scored_runs import detections_in_cubes, peer_of_cubes

from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.tables import read_table
from quorum.steps.export_pretrained import export_pretrained
from quorum.training.model_files import PRETRAINED_TASKS, load_model, pretrained_path

MODULE = "quorum.steps.export_pretrained"


def study_tables():
    """Return the tables that the step reads, with only the columns that it needs."""
    interval = {"part": "cross_validation", "num_nodules": 40, "low": -0.05, "high": 0.03}
    overall = {"endpoint": "others", "model": 0.81, "reader": 0.8, "difference": 0.01}
    group = {"group": "texture", "level": "below 2", "level_order": 0, "difference": -0.02}
    group |= {"model_dice": 0.7, "reader_dice": 0.72}
    suspicion = {
        "rating": "malignancy",
        "mask_source": "model",
        "measure": "auroc",
        "subject": "model",
    }
    auroc = suspicion | {"value": 0.9, "low": 0.8, "high": 0.95}
    rows = {
        "masses_scores": [{"synthetic_dice": 0.9, "num_false_masses": count} for count in (0, 1)],
        "fifth_reader": [interval | overall],
        "by_group": [interval | group],
        "rating_summary": [auroc, auroc | {"subject": "diameter", "value": 0.85}],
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


def export(task, tables, folder, monkeypatch):
    """Export a pretrained model as if it were the result of a study with these tables."""
    monkeypatch.setattr(f"{MODULE}._Results.table", lambda _, name, rule=None: tables[name])
    monkeypatch.setattr(f"{MODULE}.open_shards", lambda _: ShardsWithOneTumour())
    monkeypatch.setattr(f"{MODULE}._read_deeplung", lambda _: peer_of_cubes())
    export_pretrained(models=[pretrained_path(task)], out_pretrained=folder)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "figure"),
    [
        ("detection", "| all | 4 | 0.75"),
        ("masses", "0.50 false masses"),
        ("segmentation", "| 40 | 0.810 | 0.800 |"),
        ("rating", "0.90 (0.80 to 0.95)"),
    ],
)
def test_a_model_is_replaced_with_its_patients_and_figures(task, figure, tmp_path, monkeypatch):
    out = tmp_path / "out"
    export(task, study_tables(), out, monkeypatch)
    card = (out / "card.md").read_text()
    assert figure in card
    for each in PRETRAINED_TASKS:
        digest = sha256_file(out / f"{each}.pt")
        assert digest[:16] in card
        assert (digest == sha256_file(pretrained_path(each))) == (each != task)

    patients = read_table(out / "patients.csv", "pretrained_patients")
    assert set(patients["part"]) == set(PRETRAINED_TASKS)
    expected = ["scanned"] if task == "masses" else ["scanned", "with a tumour"]
    assert patients.loc[patients["part"] == task, "patient_id"].tolist() == expected
    model = load_model(out / f"{task}.pt")
    assert len(model.patients) == len(expected)
    if task == "detection":
        assert model.calibration != load_model(pretrained_path(task)).calibration


def test_a_detector_with_one_scored_fold_is_refused(tmp_path, monkeypatch):
    """Its threshold could only come from the patients that it is scored on."""
    tables = {"detections": detections_in_cubes().query("fold == 0")}
    with pytest.raises(InputError, match="two folds"):
        export("detection", tables, tmp_path / "out", monkeypatch)
    assert not (tmp_path / "out").exists()
