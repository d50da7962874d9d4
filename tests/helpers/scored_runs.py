"""Tiny trained runs of the tasks that score_other_tasks scores.

Example:
    runs = train_classifier(tmp_path)
    tables = runs.score(tmp_path / "tables")  # by name
"""

import dataclasses
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pandas as pd
from model_factory import Cohort, make_cohort
from prediction_factory import write_predicted_masks

from quorum.config.evaluation import BootstrapConfig, ExplanationConfig
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.detection.froc import Luna16Tables
from quorum.learning.training.model_files import load_model
from scripts.evaluate.score_other_tasks import score_other_tasks

CROP = (16, 24, 24)
CLASS_MAP = {"name": "class_map", "channels": [4, 8], "strides": [2, 2], "dropout": 0.0}
CLASSIFIER = {
    "task": {"name": "classification", "label": "median_without_3"},
    "network": CLASS_MAP,
    "crop_vox": CROP,
    "batch_size": 4,
    "optimizer": {"learning_rate": 0.01},
}
RATER = {
    "task": {"name": "rating"},
    "network": CLASS_MAP | {"block": "plain"},
    "crop_vox": CROP,
    "batch_size": 4,
    "has_validation_fold": False,
    "flip_axes": ["x"],
}


@dataclasses.dataclass(frozen=True)
class TrainedRuns:
    """The runs of one experiment on a cohort."""

    cohort: Cohort
    experiment: Path
    models: list[Path]

    def score(self, out: Path, **arguments) -> dict[str, pd.DataFrame]:
        """Run the step score_other_tasks, with some arguments replaced; return its tables."""
        defaults = {
            "experiment": self.experiment,
            "models": self.models,
            "splits": self.cohort.splits,
            "shards": self.cohort.shards,
            "config": BootstrapConfig(bootstrap_resamples=100),
        }
        score_other_tasks(**defaults | arguments, out_tables=out)
        return {path.stem: read_table(path, path.stem) for path in out.glob("*.csv")}


def train_runs(
    cohort: Cohort, folder: Path, name: str, folds: Sequence[int] = (0,), **changes
) -> TrainedRuns:
    """Train a `tiny_experiment` once per fold, into `folder / "run<fold>"`."""
    experiment = cohort.write_experiment(name, **changes)
    models = [cohort.train(experiment, folder / f"run{fold}", fold=fold) for fold in folds]
    return TrainedRuns(cohort, experiment, models)


def make_sized_cohort(folder: Path) -> Cohort:
    """Write a cohort in which each patient has a large suspicious nodule and a small one."""
    return make_cohort(folder, radii_mm=[3.0, 7.5] * 6)


def train_classifier(folder: Path, folds: Sequence[int] = (0, 1)) -> TrainedRuns:
    """Train a classifier of suspicion once per fold."""
    return train_runs(make_sized_cohort(folder), folder, "suspicion", folds, **CLASSIFIER)


def train_rater(folder: Path, folds: Sequence[int] = (0, 1)) -> TrainedRuns:
    """Train a rating network once per fold."""
    return train_runs(make_sized_cohort(folder), folder, "rating", folds, **RATER)


def assert_scored_on_held_out_folds(scores: pd.DataFrame, cohort: Cohort) -> None:
    """Fail unless each row's patient is in the fold that its run held out."""
    part_of = pd.read_csv(cohort.splits).set_index("patient_id")["part"]
    assert part_of[scores["patient_id"]].tolist() == [f"fold{fold}" for fold in scores["fold"]]


def write_first_readers_masks(cohort: Cohort, folder: Path, fold: int) -> Path:
    """Write a run that segments every nodule as its first reader did; return the path."""
    cubes = open_shards(cohort.shards)
    probabilities = []
    for index in range(len(cubes)):
        (reader_bits,) = cubes.readers(index)
        first_readers_mask = reader_bits & 1
        probabilities.append([first_readers_mask.astype(float)])
    path = folder / f"fold{fold}.h5"
    return write_predicted_masks(path, cubes, probabilities, experiment="unet", fold=fold)


def detections_of_read_scans() -> pd.DataFrame:
    """Return a detector's scores: a candidate on each nodule of two scans that readers saw.

    The first scan's nodules were seen by 4, 3, 2 and 1 readers, and the second's only one by 4.
    """
    nodules = pd.DataFrame(
        {
            "sample_id": ["a", "a", "a", "a", "b"],
            "center_x_mm": [0.0, 50.0, 100.0, 150.0, 0.0],
            "num_readers": [4, 3, 2, 1, 4],
            "subject": "nodule",
        }
    )
    candidates = nodules.assign(subject="network", num_readers=np.nan)
    scores = pd.concat([nodules, candidates], ignore_index=True).assign(
        center_y_mm=0.0,
        center_z_mm=0.0,
        diameter_mm=10.0,
        texture=np.nan,
        probability=0.9,
        is_cube=False,
    )
    return scores.assign(experiment="x", data_kind="scan", fold=0, seed=0, patient_id="p")


def detections_in_cubes() -> pd.DataFrame:
    """Return a detector's scores in two folds. Each has a scan, and cubes of its two nodules.

    The solid nodules score 0.9, and those of ground glass 0.5. The scans' false positives score 0.6
    in fold 0, and 0.3 in fold 1.
    """
    rows = []
    for fold, false_score in enumerate([0.6, 0.3]):
        rows += [
            (fold, f"{fold}_dcm_0", "nodule", 0, None, 5),
            (fold, f"{fold}_dcm_0", "network", 0, 0.9, None),
            (fold, f"{fold}_dcm_0", "network", 20, 0.99, None),
            (fold, f"{fold}_dcm_1", "nodule", 50, None, 1),
            (fold, f"{fold}_dcm_1", "network", 50, 0.5, None),
            (fold, f"{fold}", "nodule", 0, None, 5),
            (fold, f"{fold}", "network", 0, 0.8, None),
            (fold, f"{fold}", "network", 100, false_score, None),
        ]
    columns = ["fold", "sample_id", "subject", "center_x_mm", "probability", "texture"]
    scores = pd.DataFrame(rows, columns=columns).assign(experiment="x", data_kind="scan", seed=0)
    scores = scores.assign(center_y_mm=0.0, center_z_mm=0.0, diameter_mm=10.0, num_readers=np.nan)
    names = scores["sample_id"]
    return scores.assign(patient_id=names.str[0], is_cube=names.str.contains("dcm"))


def peer_of_cubes() -> Luna16Tables:
    """Return another detector's candidates in those scans: false, a hit, false, a hit."""
    in_first_scan = {"seriesuid": "0", "coordY": 0.0, "coordZ": 0.0}
    candidates = pd.DataFrame({"coordX": [100, 0, 150, 50], "probability": [0.9, 0.8, 0.7, 0.6]})
    nodules = pd.DataFrame({"coordX": [0, 50], "diameter_mm": 10.0} | in_first_scan)
    return Luna16Tables(candidates.assign(**in_first_scan), nodules, nodules[:0], ["0", "1"])


def predicting_positive(model_path: Path, out: Path) -> Path:
    """Write a copy of a binary classifier that calls every sample positive; return its path."""
    model = load_model(model_path)
    calibration = model.calibration.replace(thresholds=[0.0])
    dataclasses.replace(model, calibration=calibration).save(out)
    return out


def explain(runs: TrainedRuns, model: Path, folder: Path, methods: Sequence[str]) -> None:
    """Run the step explain_predictions on two nodules, into a folder."""
    from scripts.evaluate.explain_predictions import explain_predictions

    explain_predictions(
        experiment=runs.experiment,
        model=model,
        splits=runs.cohort.splits,
        shards=runs.cohort.shards,
        config=ExplanationConfig(num_samples=2, methods=methods, patch_vox=(8, 8, 8)),
        out_maps=folder / "maps.h5",
        out_sanity=folder / "sanity.csv",
        out_tests=folder / "tests.csv",
        out_evidence=folder / "evidence.csv",
    )
