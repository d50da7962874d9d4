"""The measures of an external test, over all cases and by site, beside the internal ones."""

from collections.abc import Callable, Sequence
from functools import partial

import pandas as pd

from quorum.agreement.fifth_reader.endpoints import Criteria, is_testable, read_cases
from quorum.agreement.fifth_reader.judging import judge
from quorum.agreement.fifth_reader.safeguards import for_structure
from quorum.agreement.lesion_scores.summary import LesionScores
from quorum.agreement.measurements import MEASUREMENTS
from quorum.agreement.scoring import CONSENSUS
from quorum.agreement.summarizing import BOOTSTRAP, separate_absent_structures, summarize_cases
from quorum.core.tables import Row, make_table, round_table
from quorum.inference import diagnostic_measures
from quorum.inference.card import ModelCard
from quorum.inference.description import ClassifierDescription
from quorum.inference.diagnostic_measures import ALL_CLASSES
from quorum.inference.external_test.scoring import (
    CLASS_SCORES,
    HEAT_MAP_SCORES,
    LESION_COUNTS,
    LESION_SCORES,
    SCORES,
    VOTES,
)
from quorum.inference.heat_map_scores import summarize_heat_maps, with_fixed_point
from quorum.inference.predictor import Predictor
from quorum.inference.results import CaseResult
from quorum.metrics.bootstrap import Bootstrap

SUMMARY = "external_summary"


def summarize(
    results: Sequence[CaseResult], predictor: Predictor, planned: Bootstrap
) -> pd.DataFrame:
    """Return the table `SUMMARY`, from the results of a `Scorer`; see `summarize_cases`."""
    lesions = lesion_scores(results)
    rows = []
    for model, card in zip(predictor.models, predictor.cards, strict=True):
        table = LESION_COUNTS if lesions.kind == "boxes" else SCORES
        measure: Callable[[pd.DataFrame], list[Row]] = partial(
            _measure_structures, lesions=lesions, planned=planned
        )
        if isinstance(model, ClassifierDescription):
            table = CLASS_SCORES
            measure = partial(_measure_classes, is_exclusive=model.is_exclusive)
        scores = _table_of(results, table)
        if scores.empty:
            continue
        if table == SCORES:
            scores = separate_absent_structures(scores)
        model_rows = measure(scores)
        # Instances that are scored as boxes can't be compared with their study.
        if table == CLASS_SCORES or lesions.kind == model.legend.object_kind:
            model_rows = _with_internal(model_rows, card)
        sites = scores["site"].fillna("unknown")
        if sites.nunique() > 1:
            for site, site_scores in scores.groupby(sites):
                model_rows += [row | {"site": site} for row in measure(site_scores)]
        if table == CLASS_SCORES and (heat_maps := heat_map_scores(results)) is not None:
            model_rows += summarize_heat_maps(heat_maps)
        rows += [row | {"experiment": model.name} for row in model_rows]
    return round_table(make_table(rows, SUMMARY), 4)


def judge_model(
    results: Sequence[CaseResult], planned: Criteria, objection: str | None
) -> list[Row]:
    """Return the fifth-reader test of each structure with several readers, with sites as subgroups.

    An `objection` prevents a pass.
    """
    votes = _table_of(results, VOTES)
    rows = []
    for structure, its_votes in votes.groupby("structure", sort=False) if len(votes) else ():
        cases = read_cases(its_votes)
        if not any(is_testable(case.votes) for case in cases):
            continue
        criteria = for_structure(planned, cases, is_located="point" in votes)
        by_site = its_votes.groupby("site")["sample_id"]
        sites = {f"site: {site}": list(names) for site, names in by_site if len(by_site) > 1}
        judgement = judge(cases, criteria, sites, objection=objection)
        rows += [row | {"structure": structure} for row in judgement.rows()]
    return rows


def measurements_of(results: Sequence[CaseResult]) -> pd.DataFrame:
    """Return the measurements of the images that have a reader's mask."""
    in_order = sorted(results, key=lambda result: result.name)
    rows = [row for result in in_order for row in result.rows.get(MEASUREMENTS, ())]
    return make_table([row for row in rows if "patient_id" in row], MEASUREMENTS)


def lesion_scores(results: Sequence[CaseResult]) -> LesionScores:
    """Return the rows on lesions in the results of a `Scorer`, by their images' names."""
    in_order = sorted(results, key=lambda result: result.name)
    tables = []
    for name in (LESION_SCORES, LESION_COUNTS):
        table = make_table([row for each in in_order for row in each.rows.get(name, ())], name)
        tables.append(table.assign(sample_id=table["image"], seed=0))
    return LesionScores(*tables)


def heat_map_scores(results: Sequence[CaseResult]) -> pd.DataFrame | None:
    """Return the table `evaluated_heat_maps`, if the results of a `Scorer` have any such rows."""
    scores = _table_of(results, HEAT_MAP_SCORES)
    return None if scores.empty else with_fixed_point(scores).drop(columns="sample_id")


def _table_of(results: Sequence[CaseResult], name: str) -> pd.DataFrame:
    """Return a table's rows with a `sample_id`. As in a study of cubes, each point is a sample."""
    return pd.DataFrame(
        row
        | {"sample_id": f"{result.name}, point {row['point']}" if "point" in row else result.name}
        for result in sorted(results, key=lambda result: result.name)
        for row in result.rows.get(name, ())
    )


def _measure_classes(scores: pd.DataFrame, *, is_exclusive: bool) -> list[Row]:
    scores = scores.assign(fold=0, seed=0)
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


def _measure_structures(
    scores: pd.DataFrame, *, lesions: LesionScores, planned: Bootstrap
) -> list[Row]:
    subsets = dict(list(scores.groupby("structure", sort=False)))
    if len(subsets) > 1:
        subsets = {ALL_CLASSES: scores, **subsets}
    summary: list[Row] = []
    for name, rows in subsets.items():
        of_masks = [] if lesions.kind == "boxes" else summarize_cases(rows, planned=planned)
        # Classes of objects have a mean, but lesions of several structures don't.
        structures = rows["structure"] if lesions.kind else [name]
        its_lesions = lesions.where("structure", structures).where("sample_id", rows["image"])
        estimates = its_lesions.measures() if len(its_lesions.counts) else {}
        of_lesions = [{"measure": key, **mean.as_row()} for key, mean in estimates.items()]
        means = of_lesions + of_masks if lesions.kind else of_masks + of_lesions
        summary += [row | {"of": name} for row in means]
    return summary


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
    if score is None or row.get("reference", CONSENSUS) != CONSENSUS:
        return {}
    low, high = score.interval or (None, None)
    return {
        "internal": score.value,
        "internal_low": low,
        "internal_high": high,
        "internal_patients": score.num_patients,
    }
