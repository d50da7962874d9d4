r"""Write the pretrained models and their card, with final models in place of the shipped ones.

Example:
    PYTHONPATH=workflow/extensions/ct_reader \
    python workflow/extensions/ct_reader/scripts/export_pretrained.py \
        --models results/studies/pretrained/train_model/*/fold5_seed0/model.pt \
        --out-pretrained out/pretrained
"""

import functools
import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from quorum.core.command_line import run_step

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.luna16.tables import read_reference
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import fold_name
from quorum.learning.tasks.detection.calibration import (
    LISTING_RATE,
    DetectionCalibration,
    fit_calibration,
)
from quorum.learning.tasks.detection.froc import Luna16Tables, match_candidates
from quorum.learning.tasks.detection.measures import as_luna16, of_first_run, threshold_at
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.results.papers.paper import find_paper
from quorum.results.papers.protocols.luna16_submission import Luna16Submission
from quorum.results.papers.protocols.luna16_submission.scoring import read_submission
from quorum_ct_reader.datasets.cubes_and_lungs import LUNA16_FILES
from quorum_ct_reader.export.screening_models import export_screening_model
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.models.metadata import DetectionMetadata
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.paths import PRETRAINED
from quorum_ct_reader.pretraining.card import update_card
from quorum_ct_reader.pretraining.evaluation.clicked_nodules import (
    mask_figures,
    rating_figures,
    score_clicks,
)
from quorum_ct_reader.pretraining.evaluation.real_nodules import compare_on_cubes
from quorum_ct_reader.pretraining.evaluation.searched_samples import search_again
from quorum_ct_reader.tasks.masses.task import is_usable_background


@step
def export_pretrained(*, models: list[Path], out_pretrained: Path) -> None:
    """Write the pretrained models and their card, with final models in place of the shipped ones.

    Final models saw all patients, so their figures on the card are from the cross-validation. Its
    runs also calibrate the detector, and fix its threshold. Candidates, masks and ratings are
    scored as `quorum read` makes them, from the ONNX files of each fold's runs.

    Source: Mitchell 2019, Model cards (doi 10.1145/3287560.3287596).

    Args:
        models: The final `model.pt` for any of detection, masses, segmentation and rating, each
            among the other results of its study.
        out_pretrained: Folder to write, like ct_reader/pretrained: `<task>.onnx` for reading,
            `<task>.pt` for fine-tuning, the table `pretrained_patients`, and card.md.

    Raises:
        InputError: If the detector wasn't scored on cubes in at least two folds, or a fold lacks
            its runs for masks and ratings.
    """
    patients = read_table(PRETRAINED / "patients.csv", "pretrained_patients")
    # Masks and ratings are scored together, once.
    clicks = functools.cache(functools.partial(_score_held_out_clicks, models=models))
    with atomic_folder(out_pretrained) as folder:
        for pattern in ("*.pt", "*.onnx", "card.md"):
            for path in PRETRAINED.glob(pattern):
                shutil.copyfile(path, folder / path.name)
        for path in models:
            results = _Results(path)
            new_patients = _export(results, _figures(results, clicks), folder)
            kept_patients = patients[~patients["part"].isin(new_patients["part"])]
            patients = pd.concat([kept_patients, new_patients])
        patients = patients.sort_values(["part", "patient_id"])
        write_table(patients, folder / "patients.csv", "pretrained_patients")


class _Results:
    """A final model, and what its study has measured."""

    def __init__(self, model_path: Path) -> None:
        # The model is <results>/train_model/<experiment>/<run>/model.pt.
        self.folder = model_path.parents[3]
        self.runs_folder = model_path.parents[1]
        self.model: TrainedModel = load_model(model_path)
        self.task = self.model.settings.task.family

    def table(self, name: str) -> pd.DataFrame:
        """Return one of the experiment's tables from score_other_tasks."""
        experiment = self.model.run.experiment.name
        return read_table(self.folder / "score_other_tasks" / experiment / f"{name}.csv", name)

    def patients(self) -> pd.DataFrame:
        """Return the model's rows of the table `pretrained_patients`."""
        samples = open_shards(sorted((self.folder / "make_samples").glob("*.h5")))
        patient_ids = pd.Series(samples.patient_id, name="patient_id")
        if self.task == "masses":
            patient_ids = patient_ids[
                [is_usable_background(samples, row) for row in range(len(samples))]
            ]
        counts = patient_ids.value_counts().sort_index()
        return counts.reset_index(name="num_samples").assign(part=self.task)


def _export(results: _Results, figures: dict[str, object], folder: Path) -> pd.DataFrame:
    """Write a model's two files and its part of the card; return its patients."""
    patients = results.patients()
    model = replace(results.model, patients=tuple(map(patient_digest, patients["patient_id"])))
    if results.task == "detection":
        matches = match_candidates(as_luna16(results.table("detections"), "network"))
        model = replace(model, calibration=fit_calibration(matches))
    path = folder / f"{results.task}.pt"
    model.save(path)
    export_screening_model(model, folder)
    about = {"model": model, "patients": patients, "sha256": sha256_file(path)}
    update_card(folder / "card.md", results.task, figures | about)
    return patients


def _figures(results: _Results, clicks: Callable[[Path], pd.DataFrame]) -> dict[str, object]:
    """Return the held-out results that the card shows of a model."""
    match results.task:
        case "detection":
            detections = of_first_run(results.table("detections"))
            if detections.loc[detections["is_cube"], "fold"].nunique() < 2:
                raise InputError(
                    "the detector's model card can't be written, because the detector wasn't "
                    "scored on cubes in two folds (cubes are small CT crops around nodules)",
                    "held-out results on cubes from at least two folds, as in the bundled study "
                    "pretrained_detector",
                    "take source.kind and run_folds from that study's config file, or export the "
                    "model without this card, with quorum export onnx",
                )
            deeplung = _read_deeplung(results.folder / LUNA16_FILES)
            as_read = _search_held_out(results, detections)
            return {
                "figures": compare_on_cubes(as_read, deeplung),
                "num_false_as_shipped": _count_false_positives(as_read, fitted_on=detections),
            }
        case "masses":
            return {"false_per_scan": results.table("masses_scores")["num_false_masses"].mean()}
        case "rating":
            return {"figures": rating_figures(clicks(results.folder))}
        case _:
            return {"groups": mask_figures(clicks(results.folder))}


def _search_held_out(results: _Results, detections: pd.DataFrame) -> pd.DataFrame:
    """Return `search_again` of each run in a table `detections`, with uncalibrated scores."""
    tables = []
    for (fold, seed), rows in detections.groupby(["fold", "seed"]):
        model = load_model(results.runs_folder / f"{fold_name(fold)}_seed{seed}" / "model.pt")
        model = replace(model, calibration=DetectionCalibration())
        with TemporaryDirectory() as folder:
            path = export_screening_model(model, Path(folder))
            detector = Network(path, DetectionMetadata, threads=1)
        tables.append(search_again(rows, detector, results.folder))
    return pd.concat(tables, ignore_index=True)


def _count_false_positives(detections: pd.DataFrame, fitted_on: pd.DataFrame) -> int:
    """Return how many reach the threshold that `fit_calibration` takes from other detections."""
    threshold = threshold_at(match_candidates(as_luna16(fitted_on, "network")), LISTING_RATE)
    matched = match_candidates(as_luna16(detections, "network")).detections
    false_positives = matched[~matched["is_hit"]]
    return int((false_positives["probability"] >= threshold).sum())


def _score_held_out_clicks(results: Path, models: list[Path]) -> pd.DataFrame:
    """Return `score_clicks` of all folds of a study, each by the runs that held it out.

    `models` are final models; the runs are those of their experiments, with their seeds.
    """
    finals = {path: load_model(path).run for path in models if path.parents[3] == results}
    if not any(run.settings.task.family == "segmentation" for run in finals.values()):
        raise InputError(
            "the model that rates nodules is scored on predicted masks, but no segmentation "
            "model was given to predict them",
            "a segmentation model and a rating model that were trained from the same config "
            "file, as in the bundled study `pretrained`",
            "add the segmentation experiment to final_models in your config file, or export the "
            "rating model alone with quorum export onnx",
        )
    (num_folds,) = {run.num_folds for run in finals.values()}
    scores = []
    for fold in map(fold_name, range(num_folds)):
        paths = [
            path.parents[1] / f"{fold}_seed{run.seed}" / path.name for path, run in finals.items()
        ]
        with TemporaryDirectory() as folder:
            for path in paths:
                export_screening_model(load_model(path), Path(folder))
            scores.append(score_clicks(load_models(folder, threads=1), results, fold))
    return pd.concat(scores, ignore_index=True)


def _read_deeplung(folder: Path) -> Luna16Tables:
    protocol = find_paper(folder.name).protocol
    assert isinstance(protocol, Luna16Submission)
    reference = read_reference(folder)
    return Luna16Tables(read_submission(folder, protocol, reference), *reference)


if __name__ == "__main__":
    run_step(export_pretrained)
