"""Fit the last layers of the network `dinov2_probe` to features that were extracted once."""

from pathlib import Path

import numpy as np
import pandas as pd
import scipy  # loads its parts on first use
import torch

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.learning.networks.blocks.added_inputs import CLINICAL_PREFIX
from quorum.learning.networks.dinov2_probe.model import LesionProbe
from quorum.learning.tasks.classification.calibration import ClassificationCalibration, MapVerdict
from quorum.learning.tasks.classification.feature_files import FEATURES, open_features
from quorum.learning.tasks.classification.lesion_models import LesionModel, fit_lesion_model
from quorum.learning.tasks.classification.linear_models import (
    UNKNOWN,
    LinearModel,
    Standardisation,
    fit_calibrated,
)
from quorum.learning.tasks.classification.map_verdicts import judge_detectors
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.training.fine_tuning import load_start
from quorum.learning.training.fit import TrainingData, TrainingResult
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.records import TrainingStatistics
from quorum.names.classes import healthy_classes

# ASSUME: in the training sets of COVID-CT and BUSI, 10 and 100 cross-validated alike, 1000 worse.
_PENALTY = 100
# ASSUME: clinical columns are scaled up, which gives them a penalty of 1. Otherwise, thousands of
# image features would drown them (choice).
_CLINICAL_SCALE = 10
_MIN_STUDY_FOLDS = 3
_NUM_INNER_FOLDS = 5


def fit_linear_probe(
    task: ClassificationTask, data: TrainingData, splits: pd.DataFrame, features_file: Path | None
) -> TrainingResult:
    """Return a run's model, with calibration and thresholds from an inner cross-validation.

    Args:
        task: What to learn, from `prepare_run`.
        data: The samples, with the column `FEATURES`. Only the training samples are read.
        splits: Table `splits`.
        features_file: That of extract_features, which also has the patches.

    Raises:
        InputError: If the samples have no features, or the starting weights aren't DINOv2's.
    """
    columns = data.samples.columns
    if features_file is None:
        raise InputError(
            "the linear probe (a logistic regression on the features of a pretrained network) "
            "has no features to learn from",
            "the file of features that the script extract_features.py writes",
            "pass that file as --features",
        )
    train = data.parts.train
    target = columns["target"][train]
    features = columns[FEATURES][train].reshape(len(train), -1)
    standardisation = Standardisation.fit(features)
    # In place, because the features of 100,000 images take 1.4 GB.
    features -= standardisation.mean
    features /= standardisation.spread
    if task.run.clinical:
        # The first column is the has-image flag.
        clinical = _CLINICAL_SCALE * columns["clinical"][train, 1:]
        features = np.hstack([features, clinical], dtype=features.dtype)
    folds = _inner_folds(data.samples.patient_id[train], target, splits)

    network = task.build_network(task.run.seed)
    load_start(network, task.run)

    is_healthy = _healthy_classes(task)
    labels = np.nan_to_num(target, nan=UNKNOWN).astype(int)
    if task.is_exclusive:
        labels = labels.argmax(1, keepdims=True)
    lesion_model, lesion_logits = None, None
    map_verdicts: tuple[MapVerdict, ...] = ()
    if isinstance(network, LesionProbe):
        with open_features(features_file) as file:
            sample_ids = data.samples.sample_id[train]
            lesion_fit = fit_lesion_model(file, sample_ids, labels, folds, is_healthy)
        lesion_model, lesion_logits, _ = lesion_fit
        map_verdicts = judge_detectors(lesion_fit, labels, folds, data.samples.patient_id[train])
    model, logits = fit_calibrated(
        features, labels, folds, len(is_healthy), _PENALTY, lesion_logits
    )

    probabilities = (
        scipy.special.softmax(logits, axis=1) if task.is_exclusive else scipy.special.expit(logits)
    )
    calibration = ClassificationCalibration(
        class_weights=(1.0,) * task.num_outputs(),
        thresholds=task.choose_thresholds(probabilities, target, training_target=target),
        negative_class=task.negative_class,
        map_verdicts=map_verdicts,
    )

    own_weights, lesion_slopes = np.hsplit(model.weights, [features.shape[1]])
    fitted = _head_weights(LinearModel(own_weights, model.biases), standardisation)
    if lesion_model:
        fitted |= _lesion_weights(lesion_model, lesion_slopes.diagonal())
    statistics = TrainingStatistics(
        num_parameters=sum(values.size for name, values in fitted.items() if name != "center")
    )
    if lesion_model:
        # The starting weights may be those of an earlier probe.
        fitted["lesions.frame_weight"] = np.zeros(1)
    weights = network.state_dict()
    for name, values in fitted.items():
        weights[name] = torch.tensor(values, dtype=torch.float32).reshape(weights[name].shape)
    return TrainingResult(TrainedModel(task.run, weights, calibration), statistics)


def _healthy_classes(task: ClassificationTask) -> BoolArray:
    """Return which of the exclusive classes have no lesion, or else that of any one finding."""
    if task.has_several_labels:
        return np.array([True, False])
    names = [task.negative_class, *task.run.classes] if task.negative_class else task.run.classes
    return np.isin(names, healthy_classes(names))


def _inner_folds(patients: Array, target: FloatArray, splits: pd.DataFrame) -> Array:
    """Return each sample's fold. The study's own are preferred: they keep duplicates together."""
    parts: Array = splits.set_index("patient_id")["part"].loc[patients].to_numpy(str)
    if len(set(parts)) >= _MIN_STUDY_FOLDS:
        return parts
    # Patients are dealt out in the order of their labels, which stratifies the folds.
    ordered = pd.Index(patients[np.lexsort(target.T)]).unique()
    folds: Array = ordered.get_indexer(pd.Index(patients)) % _NUM_INNER_FOLDS
    return folds


def _head_weights(model: LinearModel, standardisation: Standardisation) -> dict[str, FloatArray]:
    """Return the network's weights for a model of z-scores and clinical data, by their names."""
    image_weights, clinical_weights = np.hsplit(model.weights, [len(standardisation.mean)])
    fitted = {
        "center": standardisation.mean,
        "head.weight": image_weights / standardisation.spread,
        "head.bias": model.biases,
    }
    if clinical_weights.size:
        # The bias belongs to this branch, so that it remains if the image is left out.
        fitted["head.bias"] = np.zeros_like(model.biases)
        fitted[f"{CLINICAL_PREFIX}0.bias"] = model.biases
        fitted[f"{CLINICAL_PREFIX}0.weight"] = _CLINICAL_SCALE * clinical_weights
    return fitted


def _lesion_weights(model: LesionModel, slopes: FloatArray) -> dict[str, FloatArray]:
    """Return the lesion head's weights by name, with the calibration's slopes (outputs,)."""
    return {
        "lesions.detector.weight": model.detectors,
        "lesions.typical_peaks": model.typical_peaks,
        "lesions.classifier.weight": slopes[:, None] * model.classifier.weights,
        "lesions.classifier.bias": slopes * model.classifier.biases,
    }
