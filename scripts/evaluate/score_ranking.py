r"""Measure on the test set whether the runs' disagreement points to an ensemble's poor results.

Example:
    python scripts/evaluate/score_ranking.py \
        --models results/train_model/unet/*/model.pt \
        --scores results/score_segmentations/unet/ensemble.csv \
        --predictions results/predict_samples/unet/ensemble.h5 \
        --out-cases out/cases.csv \
        --out-rankings out/rankings.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd

from quorum.agreement.summarizing import model_against
from quorum.chest.rating_scales import SCALE_ENDS, SCALES
from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import make_table, read_table, write_table
from quorum.inference.classes import share_of_runs_agreeing
from quorum.learning.tasks.classification import MULTI_LABEL
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.risk_coverage import compare_rankings
from quorum.results.evaluation.comparison import central_clicks
from quorum.results.prediction.prediction_files import Predictions
from quorum.results.prediction.quality import (
    ensemble_digest,
    rating_agreement,
)

_CASE = ["experiment", "data_kind", "sample_id", "patient_id"]


@step
def score_ranking(
    *,
    models: list[Path],
    scores: Path,
    predictions: Path | None = None,
    out_cases: Path,
    out_rankings: Path,
    config: BootstrapConfig,
) -> None:
    """Measure on the test set whether the runs' disagreement points to an ensemble's poor results.

    That is the order in which `quorum predict` shows new images. It is compared with showing the
    smallest predicted masks first, and with a random order.

    Source: the area under the risk-coverage curve, Zenk 2025 (arXiv 2406.03323).

    Args:
        models: The `model.pt` of each run of the ensemble.
        scores: On the test set: for masks, table `scores`; otherwise score_other_tasks's folder.
        predictions: For masks, the ensemble's file of predict_samples.
        out_cases: Table `ranked_cases` to write.
        out_rankings: Table `rankings` to write.
        config: The bootstrap.

    Raises:
        InputError: If the results aren't those of several runs on the same cases.
    """
    if predictions:
        cases = _segmented_cases(read_table(scores, "scores"), Predictions(predictions))
    elif (scores / "rating_scores.csv").is_file():
        cases = _rated_cases(read_table(scores / "rating_scores.csv", "rating_scores"), len(models))
    elif (scores / "detections.csv").is_file():
        cases = _searched_cases(read_table(scores / "detections.csv", "detections"), models)
    else:
        table = read_table(scores / "classifier_scores.csv", "classifier_scores")
        cases = _classified_cases(table, len(models))
    write_table(cases.sort_values(["expected_quality", "sample_id"]), out_cases, "ranked_cases")
    if cases.empty:
        LOG.warning(
            "warning: Quorum can't measure whether this model's least confident cases are also "
            "its worst ones. That check doesn't support instances or boxes, and for a nodule "
            "detector it needs whole scans"
        )
        write_table([], out_rankings, "rankings")
        return

    ensemble = cases[["experiment", "data_kind"]].iloc[0].to_dict()
    ensemble["models_sha256"] = ensemble_digest(models)
    rows = compare_rankings(cases, Bootstrap(config.bootstrap_resamples))
    write_table([ensemble | row for row in rows], out_rankings, "rankings")


def _segmented_cases(scores: pd.DataFrame, predictions: Predictions) -> pd.DataFrame:
    """Return each case with the worst risk, size and agreement of its structures."""
    if scores.empty:
        return make_table([], "ranked_cases")  # as for instances and boxes
    if "dice_between_runs" not in predictions.arrays:
        raise _no_ensemble()
    rows = model_against(central_clicks(scores))
    # Two empty masks have no Dice, and are right.
    rows = rows.assign(risk=1 - rows["dice"].fillna(1))
    cases = rows.groupby(_CASE, as_index=False, sort=False).agg(
        risk=("risk", "max"), size=("volume_mm3", "min")
    )
    cases["expected_quality"] = [
        predictions.read("dice_between_runs", sample_id, predictions.central).min()
        for sample_id in cases["sample_id"]
    ]
    return cases.assign(risk_name="1 − Dice")


def _classified_cases(scores: pd.DataFrame, num_runs: int) -> pd.DataFrame:
    """Return each case with whether the runs' mean probabilities misclassify it."""
    is_exclusive = scores["class"].nunique() > 1 and scores["label"].iloc[0] != MULTI_LABEL
    cases = []
    for names, rows in scores.groupby(_CASE, sort=False):
        predicted_by_run = rows.pivot(index=["fold", "seed"], columns="class", values="is_called")
        if len(predicted_by_run) < max(num_runs, 2):
            raise _no_ensemble()
        means = rows.groupby("class")[["probability", "threshold", "is_true"]].mean()
        probability, threshold, truth = means.to_numpy(float).T
        predicted = probability >= (probability.max() if is_exclusive else threshold)
        case = dict(zip(_CASE, names, strict=True))
        case["risk"] = float((predicted != truth).any())
        case["expected_quality"] = share_of_runs_agreeing(
            predicted_by_run.to_numpy(bool), predicted
        )
        cases.append(case)
    return pd.DataFrame(cases).assign(size=np.nan, risk_name="error rate")


def _rated_cases(scores: pd.DataFrame, num_runs: int) -> pd.DataFrame:
    """Return each nodule with the mean error of its ratings, as shares of their scales."""
    # A new image has a model's mask, so the readers' only counts without one.
    mask_source = "model" if scores["mask_source"].eq("model").any() else "readers"
    scores = scores[(scores["mask_source"] == mask_source) & scores["rating"].isin(SCALE_ENDS)]
    cases = []
    for names, nodule in scores.groupby(_CASE):
        errors = []
        agreements = []
        for rating, runs in nodule.groupby("rating"):
            if len(runs) < max(num_runs, 2):
                raise _no_ensemble()
            agreements.append(rating_agreement(rating, runs["predicted"].tolist()))
            reader_values = runs["reader_values"].iloc[0]
            if len(reader_values):
                error = abs(runs["predicted"].mean() - np.mean(reader_values))
                errors.append(error / np.ptp(SCALES[rating]))
        if errors:
            case = dict(zip(_CASE, names, strict=True))
            case["size"] = nodule["volume_mm3"].iloc[0]
            cases.append(case | {"risk": np.mean(errors), "expected_quality": min(agreements)})
    return pd.DataFrame(cases).assign(risk_name="error, as a share of the scale")


def _searched_cases(detections: pd.DataFrame, models: Sequence[Path]) -> pd.DataFrame:
    """Return each whole scan with 1 minus the F1 of the runs' joint detections."""
    # Only detectors' thresholds need PyTorch.
    from quorum.learning.tasks.detection.calibration import DetectionCalibration
    from quorum.learning.training.model_files import load_model
    from quorum.results.evaluation.ranked_scans import judge_scan

    calibrations = {
        (model.run.fold, model.run.seed): model.calibration_as(DetectionCalibration)
        for model in map(load_model, models)
    }
    # A run may have no row in a scan without nodules, so not every scan shows all runs.
    runs_by_scan = detections.drop_duplicates(["sample_id", "fold", "seed"]).groupby("sample_id")
    if runs_by_scan.size().max() < max(len(models), 2):
        raise _no_ensemble()
    cases = []
    for names, rows in detections[~detections["is_cube"]].groupby(_CASE):
        cases.append((*names, *judge_scan(rows, calibrations)))
    table = pd.DataFrame(cases, columns=[*_CASE, "expected_quality", "risk"])
    return table.assign(size=np.nan, risk_name="1 − F1")


def _no_ensemble() -> InputError:
    return InputError(
        "the cases can't be ranked by how much the models of an ensemble disagree, because the "
        "given results aren't an ensemble's",
        "predictions of the test set by several models, such as one per fold",
        "list several folds under run_folds in your config file, and set "
        "judge_fifth_reader.opens_test_set to true so that they predict the test set",
    )


if __name__ == "__main__":
    run_step(score_ranking)
