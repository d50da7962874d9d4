"""The cohort, features, splits and scores of `malignancy_from_ratings`."""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from sklearn.ensemble import RandomForestClassifier
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import GroupShuffleSplit

from quorum.chest.rating_scales import MIDDLE, RATINGS
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.logs import log_counts, progress
from quorum.data.datasets.lidc.marks import AnnotationTables
from quorum.images.contours import SliceContour, contours_by_annotation
from quorum.metrics.bootstrap import INTERVAL
from quorum.results.papers.measuring import Measurement, Measurements
from quorum_lidc_papers.papers.protocols.malignancy_from_ratings.settings import (
    FeatureSet,
    RatingClassifierConfig,
    RatingStudySettings,
)

_OTHER_RATINGS = [rating for rating in RATINGS if rating != "malignancy"]
_COLUMNS: dict[FeatureSet, list[str]] = {
    "ratings": _OTHER_RATINGS,
    "diameter": ["diameter_mm"],
    "volume": ["polygon_volume_mm3"],
}
# As in the paper: decisions at 0.5, and a ROC curve through 101 thresholds.
_THRESHOLD = 0.5
_ROC_THRESHOLDS = np.linspace(1, 0, 101)


class _Scores(NamedTuple):
    accuracy: float
    sensitivity: float
    auc: float
    upper_bound: float


def run_experiment(
    tables: AnnotationTables, first_release: Collection[str], protocol: RatingStudySettings
) -> Measurements:
    """Count the annotations, and train and test each classifier of malignancy on random splits.

    Args:
        tables: All annotations.
        first_release: The series to drop, because some of their ratings have inverted scales.
        protocol: The classifiers and splits.
    """
    consistent = tables.annotations[~tables.annotations["series_uid"].isin(first_release)]
    samples = consistent[consistent["malignancy"] != MIDDLE].reset_index(drop=True)
    dropped = {
        "of the first release": len(tables.annotations) - len(consistent),
        "malignancy 3": len(consistent) - len(samples),
    }
    log_counts(
        "annotations", came_in=len(tables.annotations), dropped=dropped, went_out=len(samples)
    )
    samples["is_malignant"] = (samples["malignancy"] > MIDDLE).astype(bool)
    samples["polygon_volume_mm3"] = _volumes_mm3(samples, tables)

    measurements = {
        "annotations_with_3": Measurement(len(consistent)),
        "annotations": Measurement(len(samples)),
        "scans": Measurement(samples["series_uid"].nunique()),
        "malignant_share": Measurement(samples["is_malignant"].mean()),
        **_count_conflicts(samples, "is_malignant", name="conflicting_labels"),
        **_count_conflicts(samples, "malignancy", name="conflicting_ratings"),
    }
    interval = f"middle 95 % of {protocol.num_splits} splits"
    for name, classifier in progress(protocol.classifiers.items(), "classifiers"):
        scores = pd.DataFrame(_score_splits(samples, classifier, protocol))
        for metric, values in scores.items():
            low, high = np.percentile(values, INTERVAL)
            measurements[f"{name}.{metric}"] = Measurement(values.mean(), low, high, interval)
    return measurements


def polygon_area_px(contours: Sequence[SliceContour]) -> float:
    """Return the summed area of the inclusions, minus that of the exclusions [pixels]."""
    total_px = 0.0
    for contour in contours:
        rows = contour.rows.astype(float)
        columns = contour.columns.astype(float)
        # The shoelace formula.
        area_px = abs(rows @ np.roll(columns, 1) - columns @ np.roll(rows, 1)) / 2
        total_px += area_px if contour.is_inclusion else -area_px
    return total_px


def thresholded_auc(probabilities: FloatArray, is_positive: BoolArray) -> float:
    """Return the area under the ROC curve through 101 thresholds, by trapezoids.

    Both arrays are (samples,).
    """
    is_predicted = probabilities >= _ROC_THRESHOLDS[:, None]
    true_positive_rates = np.append(0.0, is_predicted[:, is_positive].mean(axis=1))
    false_positive_rates = np.append(0.0, is_predicted[:, ~is_positive].mean(axis=1))
    return float(np.trapezoid(true_positive_rates, false_positive_rates))


def upper_bound(
    vectors: IntArray, labels: BoolArray, train: IntArray, test: IntArray, is_wrong: BoolArray
) -> float:
    """Return the test accuracy if only the errors on conflicting features were counted.

    Features conflict if samples that share them have different labels, so that no classifier can
    get all of them right. If such features also occur in training, the classifier's actual errors
    on them count. If they occur only in the test, the samples with the rarer label count as errors.

    Args:
        vectors: A number for each sample, the same for equal features: (samples,).
        labels: Whether each sample is malignant: (samples,).
        train: The indices of the training samples.
        test: Those of the test samples.
        is_wrong: Whether the classifier erred: (test samples,).
    """
    test_vectors = vectors[test]
    with_both_labels = np.intersect1d(vectors[labels], vectors[~labels])
    is_conflicting = np.isin(test_vectors, with_both_labels)
    is_seen = np.isin(test_vectors, vectors[train])
    unseen = test[is_conflicting & ~is_seen]
    # For each vector, how many of these test samples have either label.
    num_positive = np.bincount(vectors[unseen], weights=labels[unseen])
    num_negative = np.bincount(vectors[unseen], weights=~labels[unseen])
    num_errors = (is_wrong & is_conflicting & is_seen).sum()
    num_errors += int(np.minimum(num_positive, num_negative).sum())
    return float(1 - num_errors / len(test))


def random_splits(
    units: pd.Series, protocol: RatingStudySettings
) -> Iterator[tuple[IntArray, IntArray]]:
    """Yield the indices of training and test samples. Samples of one unit stay together."""
    splitter = GroupShuffleSplit(
        protocol.num_splits, test_size=protocol.test_fraction, random_state=protocol.seed
    )
    unit_numbers, _ = pd.factorize(units)
    yield from splitter.split(unit_numbers, groups=unit_numbers)


def _volumes_mm3(samples: pd.DataFrame, tables: AnnotationTables) -> FloatArray:
    """Return each annotation's volume, as its contours' area times the thickness: (samples,)."""
    contours_of = contours_by_annotation(tables.contours, samples["annotation_id"])
    areas_px = np.array([polygon_area_px(contours_of[name]) for name in samples["annotation_id"]])
    series = tables.series.set_index("series_uid").loc[samples["series_uid"]]
    voxel_mm3 = series["pixel_spacing_mm"] ** 2 * series["slice_thickness_mm"]
    volumes_mm3: FloatArray = areas_px * voxel_mm3.to_numpy(float)
    return volumes_mm3


def _count_conflicts(samples: pd.DataFrame, outcome: str, name: str) -> Measurements:
    """Count the groups of annotations that differ in `outcome` but agree in the other ratings.

    The measurements are `<name>.groups`, and `<name>.annotations` for their members.
    """
    groups = samples.groupby(_OTHER_RATINGS)[outcome]
    is_conflicting = groups.nunique() > 1
    annotations_per_conflict = groups.size()[is_conflicting]
    return {
        f"{name}.groups": Measurement(len(annotations_per_conflict)),
        f"{name}.annotations": Measurement(int(annotations_per_conflict.sum())),
    }


def _score_splits(
    samples: pd.DataFrame, classifier: RatingClassifierConfig, protocol: RatingStudySettings
) -> Iterator[_Scores]:
    """Yield the test scores of a classifier that is fitted anew on each random split."""
    columns = [column for name in classifier.features for column in _COLUMNS[name]]
    features = samples[columns].to_numpy(float)
    labels = samples["is_malignant"].to_numpy(bool)
    # Annotations with the same features get the same number.
    vectors = samples.groupby(columns).ngroup().to_numpy(int)
    splits = random_splits(samples[f"{classifier.split_by}_id"], protocol)
    for number, (train, test) in enumerate(splits):
        model = _make_model(classifier, protocol, seed=protocol.seed + number)
        model.fit(features[train], labels[train])
        probabilities = model.predict_proba(features[test])[:, 1]
        is_predicted = probabilities >= _THRESHOLD
        is_wrong = is_predicted != labels[test]
        yield _Scores(
            accuracy=1 - is_wrong.mean(),
            sensitivity=is_predicted[labels[test]].mean(),
            auc=thresholded_auc(probabilities, labels[test]),
            upper_bound=upper_bound(vectors, labels, train, test, is_wrong),
        )


def _make_model(
    classifier: RatingClassifierConfig, protocol: RatingStudySettings, seed: int
) -> RandomForestClassifier | LogisticRegression:
    if classifier.model == "forest":
        return RandomForestClassifier(
            protocol.num_trees, max_depth=protocol.max_depth, random_state=seed
        )
    return LogisticRegression(solver=classifier.solver)
