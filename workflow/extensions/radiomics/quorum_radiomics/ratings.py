"""Predict the readers' ratings from radiomic features on which their contours agree."""

import warnings
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.core.tables import Row
from quorum.learning.tasks.rating.calibration import fit_concepts
from quorum.learning.tasks.rating.ordinal import shares_over
from quorum.learning.tasks.rating.scores import RatedNodules, rating_scores
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.reliability import icc_terms, intraclass_correlation

MIN_ICC = 0.75
"""Koo 2016 (doi 10.1016/j.jcm.2016.02.012) calls an intraclass correlation of this or more good."""

_RIDGE_PENALTIES = np.logspace(0, 4, 9)


class FeatureTable:
    """The radiomic features of some nodules, as measured in each reader's mask.

    Args:
        features: The table `radiomics`.
        sample_ids: The nodules to use. Each must have features.
    """

    def __init__(self, features: pd.DataFrame, sample_ids: Iterable[str]) -> None:
        sample_ids = list(sample_ids)
        self._means = features.pivot_table("value", "sample_id", "feature").reindex(sample_ids)
        self._icc_terms: dict[str, FloatArray] = {}
        for name, rows in features.groupby("feature"):
            values_of = rows.groupby("sample_id")["value"].agg(list).to_dict()
            self._icc_terms[name] = icc_terms([values_of.get(nodule, []) for nodule in sample_ids])

    def means(self, names: Sequence[str]) -> FloatArray:
        """Return some features, averaged over the readers: (nodules, features)."""
        return np.asarray(self._means[list(names)])

    def stable_features(self, is_used: BoolArray) -> list[str]:
        """Return the features whose ICC between readers is at least `MIN_ICC`.

        The ICC is computed over the nodules for which `is_used` (nodules,) is true.
        """
        return [
            name
            for name, terms in self._icc_terms.items()
            if intraclass_correlation(terms[is_used].sum(axis=0)) >= MIN_ICC
        ]

    def stability_rows(
        self, patients: Array, features_by_fold: Sequence[Sequence[str]], bootstrap: Bootstrap
    ) -> list[Row]:
        """Return the table `radiomics_stability`: each feature's ICC, and how many folds use it."""
        rows: list[Row] = []
        for name, terms in self._icc_terms.items():
            low, high = bootstrap.interval(terms, patients, intraclass_correlation)
            rows.append(
                {
                    "feature": name,
                    "icc": float(intraclass_correlation(terms.sum(axis=0))),
                    "low": low,
                    "high": high,
                    "num_folds": sum(name in chosen for chosen in features_by_fold),
                }
            )
        return rows


class CrossValidation(NamedTuple):
    """Rows of the table `rating_scores`, and the features that each fold's model uses."""

    scores: pd.DataFrame
    features_by_fold: list[list[str]]


def predict_ratings(features: FeatureTable, nodules: RatedNodules, parts: Array) -> CrossValidation:
    """Predict the ratings of each fold's nodules from their features, by cross-validation.

    Only the other folds are used to choose the stable features and to fit the model.

    Args:
        features: The nodules' features.
        nodules: The readers' ratings of them.
        parts: Each nodule's fold, such as `fold0`.

    Raises:
        InputError: If the readers agree on no feature.
    """
    scores = []
    features_by_fold = []
    for part in np.unique(parts):
        is_held_out = parts == part
        names = features.stable_features(~is_held_out)
        if not names:
            raise InputError(
                "no radiomic feature agrees well enough between the readers' masks to be used, "
                f"among the training patients (those outside {part})",
                "at least one feature with an intraclass correlation (ICC) between readers of "
                f"{MIN_ICC} or more",
                "include more patients, for example by raising select_nodules.num_patients in "
                "your config file",
            )
        fold_scores = _predict_fold(features.means(names), nodules, is_held_out)
        scores.append(fold_scores.assign(fold=int(part.removeprefix("fold"))))
        features_by_fold.append(names)
    return CrossValidation(pd.concat(scores, ignore_index=True), features_by_fold)


def _predict_fold(
    values: FloatArray, nodules: RatedNodules, is_held_out: BoolArray
) -> pd.DataFrame:
    """Fit a ridge regression to the training nodules; return `rating_scores` of held-out ones.

    It predicts the share of the readers above each level of each rating. `values` is (nodules,
    features). Nodules that lack a feature are left out.
    """
    from sklearn.linear_model import RidgeCV
    from sklearn.pipeline import make_pipeline
    from sklearn.preprocessing import PowerTransformer

    is_complete = np.isfinite(values).all(axis=1)
    is_training = is_complete & ~is_held_out
    is_scored = is_complete & is_held_out
    training = nodules.subset(is_training)
    scored = nodules.subset(is_scored)

    model = make_pipeline(PowerTransformer(), RidgeCV(_RIDGE_PENALTIES))
    with warnings.catch_warnings():
        # Features that overflow become constant.
        warnings.simplefilter("ignore", RuntimeWarning)
        model.fit(values[is_training], shares_over(torch.from_numpy(training.ratings)).numpy())
        shares = model.predict(values[is_scored]).clip(0, 1)
    return rating_scores(
        scored,
        shares,
        mask_source="readers",
        mask_volume_mm3=scored.consensus_volume_mm3,
        concept_weights=fit_concepts(training.ratings, training.consensus_volume_mm3),
    )
