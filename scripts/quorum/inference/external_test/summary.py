"""The measures of an external test, over all cases and by site, beside the internal ones."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

import pandas as pd

from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.agreement.measures import STORED_MEASURES
from quorum.agreement.presence import PRESENCE_MEASURES, presence_outcomes
from quorum.agreement.tables import BOOTSTRAP, mean_over_cases
from quorum.core.tables import Row, make_table
from quorum.inference import diagnostic_measures
from quorum.inference.card import ModelCard
from quorum.inference.classes import Classifier
from quorum.inference.description import ClassifierDescription, ModelDescription
from quorum.inference.diagnostic_measures import ALL_CLASSES
from quorum.inference.external_test.scoring import (
    CLASS_SCORES,
    LESION_COUNTS,
    LESION_SCORES,
    STRUCTURE_SCORES,
)
from quorum.inference.results import CaseResult
from quorum.metrics.bootstrap import CohortEstimate
from quorum.metrics.intervals import proportion

SUMMARY = "external_summary"


class TestedModels(Protocol):
    """What the results say of a `Predictor`, or of a model of cubes."""

    @property
    def models(self) -> Sequence[ModelDescription]:
        """The ensembles."""

    @property
    def cards(self) -> Sequence[ModelCard]:
        """Their cards, in the same order."""

    @property
    def classifier(self) -> Classifier | None:
        """The one that classifies, if any."""


def summarize(results: Sequence[CaseResult], predictor: TestedModels) -> pd.DataFrame:
    """Return the table `SUMMARY`, from the results of a `Scorer`."""
    in_order = sorted(results, key=lambda result: result.name)
    lesions = lesion_scores(in_order)
    rows = []
    for model, card in zip(predictor.models, predictor.cards, strict=True):
        table = LESION_COUNTS if lesions.kind == "boxes" else STRUCTURE_SCORES
        measure: Callable[[pd.DataFrame], list[Row]] = partial(_measure_structures, lesions=lesions)
        if isinstance(model, ClassifierDescription):
            table = CLASS_SCORES
            measure = partial(_measure_classes, is_exclusive=model.is_exclusive)
        scores = pd.DataFrame([row for result in in_order for row in result.rows.get(table, ())])
        if scores.empty:
            continue
        if table == STRUCTURE_SCORES:
            scores = _separate_absent_structures(scores)
        model_rows = measure(scores)
        # Instances that are scored as boxes can't be compared with their study.
        if table == CLASS_SCORES or lesions.kind == model.legend.object_kind:
            model_rows = _with_internal(model_rows, card)
        sites = scores["site"].fillna("unknown")
        if sites.nunique() > 1:
            for site, site_scores in scores.groupby(sites):
                model_rows += [row | {"site": site} for row in measure(site_scores)]
        rows += [row | {"experiment": model.name} for row in model_rows]
    return make_table(rows, SUMMARY).round(4)


def lesion_scores(results: Sequence[CaseResult]) -> LesionScores:
    """Return the rows on lesions in the results of a `Scorer`, by their images' names."""
    in_order = sorted(results, key=lambda result: result.name)
    tables = []
    for name in (LESION_SCORES, LESION_COUNTS):
        table = make_table([row for each in in_order for row in each.rows.get(name, ())], name)
        tables.append(table.assign(sample_id=table["image"], seed=0))
    return LesionScores(*tables)


def _measure_classes(scores: pd.DataFrame, *, is_exclusive: bool) -> list[Row]:
    scores = scores.assign(sample_id=scores["image"], fold=0, seed=0)
    summary = diagnostic_measures.summarize(
        scores,
        resamples=BOOTSTRAP.resamples,
        seed=BOOTSTRAP.seed,
        is_exclusive=is_exclusive,
    )
    pooled = diagnostic_measures.with_own_counts(summary, scores).rename(columns={"class": "of"})
    columns = ["of", "measure", "value", "low", "high", "num_samples", "num_patients"]
    rows: list[Row] = pooled[columns].to_dict("records")
    return rows


def _separate_absent_structures(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the scores with `presence_outcomes` in place of an absent structure's measures."""
    is_absent = scores["is_absent"]
    measures = {measure.name: scores[measure.name].mask(is_absent) for measure in STORED_MEASURES}
    outcomes = presence_outcomes(scores, is_absent=is_absent, has_marked=scores["is_marked"])
    return scores.assign(**measures, **outcomes)


def _measure_structures(scores: pd.DataFrame, *, lesions: LesionScores) -> list[Row]:
    scores = scores.rename(columns={"image": "case"})
    if "point" in scores:
        # As in a study of cubes, each lesion is a case.
        scores["case"] += ", point " + scores["point"].astype(str)
    subsets = dict(list(scores.groupby("structure", sort=False)))
    if len(subsets) > 1:
        subsets = {ALL_CLASSES: scores, **subsets}
    summary: list[Row] = []
    for name, rows in subsets.items():
        of_masks = {} if lesions.kind == "boxes" else _measure_masks(rows, name)
        # Classes of objects have a mean, but lesions of several structures don't.
        structures = rows["structure"] if lesions.kind else [name]
        its_lesions = lesions.where("structure", structures).where("sample_id", rows["case"])
        of_lesions = its_lesions.measures() if len(its_lesions.counts) else {}
        means = of_lesions | of_masks if lesions.kind else of_masks | of_lesions
        summary += [{"of": name, "measure": key, **mean.as_row()} for key, mean in means.items()]
    return summary


def _measure_masks(rows: pd.DataFrame, name: str) -> dict[str, CohortEstimate]:
    means = {measure.name: mean_over_cases(rows, measure.name) for measure in STORED_MEASURES}
    for measure in PRESENCE_MEASURES:
        if name != ALL_CLASSES and rows[measure].notna().any():
            means[measure] = proportion(rows[measure], rows["patient_id"])
    return means


def _with_internal(rows: Sequence[Row], card: ModelCard) -> list[Row]:
    """Add the card's figures. A mean over other labels than the folder's wouldn't be comparable."""
    labels = {row["of"] for row in rows}
    has_same_labels = labels == {score.of for score in card.held_out}
    return [
        row | _internal(row, card) if has_same_labels or row["of"] != ALL_CLASSES else row
        for row in rows
    ]


def _internal(row: Row, card: ModelCard) -> Row:
    """Return the card's figure for a row's measure, if it has one."""
    scores = {score.of: score for score in card.held_out if score.measure == row["measure"]}
    # A card doesn't name the only structure of its model.
    score = scores[ALL_CLASSES] if list(scores) == [ALL_CLASSES] else scores.get(str(row["of"]))
    if score is None:
        return {}
    low, high = score.interval or (None, None)
    return {
        "internal": score.value,
        "internal_low": low,
        "internal_high": high,
        "internal_patients": score.num_patients,
    }
