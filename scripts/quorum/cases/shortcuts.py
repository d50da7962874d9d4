"""Predict the labels from what isn't anatomy: size, spacing, format, site and scanner.

If that works, a network can reach a good score without seeing the disease (Zech 2018, doi
10.1371/journal.pmed.1002683). The predictor is kernel ridge regression, cross-validated by patient.
Whether a property beats chance is decided by a permutation test of the Hilbert-Schmidt
independence criterion, with the same kernel (Gretton 2008, A kernel statistical test of
independence).
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import TypeAlias

import numpy as np
import pandas as pd

from quorum.cases.case import FolderCase
from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.core.arrays import FloatArray, IntArray
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.metrics.classification import weighted_auc
from quorum.names.findings import split_findings

Properties: TypeAlias = Mapping[str, pd.DataFrame]
"""Each property's numbers or texts, with a row per case."""

_NUM_FOLDS = 5
_RIDGE = 1.0
# Two cases are 1/e alike if a fifth of all cases lies between them.
_KERNEL_WIDTH = 0.2
# ASSUME: a property clearly beats chance from an AUROC of 0.65 for any class on, if a test at the
# level of 3 % over all properties agrees (choice).
_MIN_AUROC = 0.65
_SIGNIFICANCE_LEVEL = 0.03
_NUM_PERMUTATIONS = 999
# Time and memory grow at least with the square of the cases. Of more, a random sample is used.
_MAX_CASES = 2000
_MAX_CLASSES = 30


def find_shortcuts(
    cases: Sequence[FolderCase], duplicates: Iterable[Sequence[str]]
) -> ShortcutBaseline | None:
    """Return `measure_shortcuts` of a folder's labelled images, without its test set.

    Args:
        cases: The folder's cases, from `with_acquisition`.
        duplicates: Groups of cases with the same image. Only the first of each is used.
    """
    repeated = {name for group in duplicates for name in group[1:]}
    labelled = [
        case
        for case in cases
        if case.acquisition and case.published_part != "test" and case.name not in repeated
    ]
    if not labelled:
        return None
    order = np.random.default_rng(0).permutation(len(labelled))
    chosen = [labelled[index] for index in order[:_MAX_CASES]]
    classes = [name for case in chosen for name in split_findings(case.category or "")]
    names = chosen[0].legend.findings or pd.Series(classes).value_counts().index.tolist()
    target = np.array([case.target(names[:_MAX_CLASSES]) for case in chosen])
    rows = [case.acquisition for case in chosen]
    properties = {name: pd.DataFrame([row[name] for row in rows]) for name in rows[0]}
    return measure_shortcuts(properties, target, [case.patient for case in chosen])


def measure_shortcuts(
    properties: Properties, target: FloatArray, patients: Sequence[str]
) -> ShortcutBaseline | None:
    """Return how well some properties predict the labels, and which of them clearly beat chance.

    Args:
        properties: What is known of the cases besides their anatomy.
        target: (cases, classes): 1, 0, or nan if it is unknown.
        patients: Each case's patient. The cases are in random order.

    Returns:
        None if there are too few patients, or the properties or the labels never differ.
    """
    varying = {name: table.loc[:, table.nunique() > 1] for name, table in properties.items()}
    kernels = {name: _kernel(table) for name, table in varying.items() if not table.empty}
    patient_numbers = pd.Series(patients).factorize()[0]
    # Unlike all cases, one of each patient can be shuffled freely.
    firsts = np.unique(patient_numbers, return_index=True)[1]
    if not kernels or len(firsts) < MIN_PATIENTS:
        return None

    folds = patient_numbers % _NUM_FOLDS
    scores = _cross_validate(np.mean(list(kernels.values()), axis=0), target, folds)
    aurocs = _aurocs(scores, target, folds)
    if not aurocs:
        return None
    suspects = {}
    for name, kernel in kernels.items():
        auroc = max(_aurocs(_cross_validate(kernel, target, folds), target, folds))
        if auroc < _MIN_AUROC:
            continue
        p_value = _independence_p_value(kernel[np.ix_(firsts, firsts)], target[firsts])
        if p_value <= _SIGNIFICANCE_LEVEL / len(kernels):
            suspects[name] = round(auroc, 3)
    is_correct = target[np.arange(len(target)), scores.argmax(1)] == 1
    is_exclusive = (target.sum(1) == 1).all()
    return ShortcutBaseline(
        properties=tuple(kernels),
        auroc=round(float(np.mean(aurocs)), 3),
        accuracy=round(float(is_correct.mean()), 3) if is_exclusive else None,
        suspects=suspects,
    )


def _kernel(table: pd.DataFrame) -> FloatArray:
    """Return how alike any two rows are, (rows, rows): by their numbers' ranks, and equal texts."""
    distances = np.zeros((len(table), len(table)))
    for _, column in table.items():
        ranks = column.rank(pct=True).to_numpy()
        gaps = np.abs(ranks[:, None] - ranks)
        distances += gaps if pd.api.types.is_numeric_dtype(column) else gaps > 0
    similarities: FloatArray = np.exp(-distances / len(table.columns) / _KERNEL_WIDTH)
    return similarities


def _cross_validate(kernel: FloatArray, target: FloatArray, folds: IntArray) -> FloatArray:
    """Return each case's scores (cases, classes), as predicted from the other folds."""
    scores = np.empty(target.shape)
    for fold in range(_NUM_FOLDS):
        is_training = folds != fold
        prevalence, residuals = _centre(target[is_training])
        among_training = kernel[np.ix_(is_training, is_training)]
        weights = np.linalg.solve(among_training + _RIDGE * np.eye(len(residuals)), residuals)
        scores[~is_training] = prevalence + kernel[np.ix_(~is_training, is_training)] @ weights
    # Cases with equal properties must tie, whatever the order of a sum.
    return scores.round(8)


def _centre(target: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return each class's prevalence, and the targets minus it. Unknown ones become 0."""
    prevalence = np.nansum(target, axis=0) / np.isfinite(target).sum(0).clip(min=1)
    return prevalence, np.nan_to_num(target - prevalence)


def _aurocs(scores: FloatArray, target: FloatArray, folds: IntArray) -> list[float]:
    """Return the AUROC of each class that has one."""
    aurocs = []
    for class_scores, answers in zip(scores.T, target.T, strict=True):
        weights = np.isfinite(answers)[None].astype(float)
        aurocs.append(float(weighted_auc(class_scores, answers == 1, weights, folds=folds)[0]))
    return [auroc for auroc in aurocs if np.isfinite(auroc)]


def _independence_p_value(kernel: FloatArray, target: FloatArray) -> float:
    """Return the permutation test's p value for independence of a property and the labels."""
    random = np.random.default_rng(0)
    shuffles = [random.permutation(len(target)) for _ in range(_NUM_PERMUTATIONS)]
    orders = np.array([np.arange(len(target)), *shuffles])
    statistics = np.zeros(len(orders))
    for residuals in _centre(target)[1].T:
        if residuals.any():
            shuffled = residuals[orders] / residuals.std()
            statistics += ((shuffled @ kernel) * shuffled).sum(1)
    return float(np.mean((statistics > statistics[0]) | np.isclose(statistics, statistics[0])))
