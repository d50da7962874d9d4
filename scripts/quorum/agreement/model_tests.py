"""The fifth-reader test of the models in a comparison, for all of its structures."""

from collections.abc import Collection, Iterator, Mapping, Sequence

import pandas as pd

from quorum.agreement.fifth_reader.endpoints import Criteria, read_cases, readers_only
from quorum.agreement.fifth_reader.judging import judge
from quorum.agreement.fifth_reader.power import estimate_power
from quorum.agreement.fifth_reader.safeguards import false_positive_structures, for_structure
from quorum.agreement.settings import ComparisonConfig
from quorum.core.tables import Row


def comparison_criteria(config: ComparisonConfig, *, has_objects: bool) -> Criteria:
    """Return the test that a comparison's settings prescribe."""
    return Criteria(
        margin_dice=config.margin_dice,
        margin_volume=config.margin_volume,
        margin_lesions=config.margin_lesions,
        min_patients=config.min_patients,
        margin_boundary=config.margin_boundary,
        lesions=config.lesions or ("auto",),
        objects_iou=config.min_iou if has_objects else None,
    )


def describe_training(cases: Collection[str]) -> str | None:
    """Return why a model that has learned from some of the compared cases gets no verdict."""
    return f"it has learned from {len(cases):,} of these cases" if cases else None


def judge_models(
    votes: pd.DataFrame,
    obstacles: Mapping[str, str | None],
    criteria: Criteria,
    subgroups: Mapping[str, Sequence[str]],
    with_power: Collection[str],
) -> Iterator[tuple[str, Row]]:
    """Yield the rows of `fifth_reader`, `sensitivity` and `power`, each with its table's name.

    A structure has none unless one of its cases has two readers.

    Args:
        votes: The table `compared_votes`.
        obstacles: Every model's name, with the reason why it can get no verdict, or None.
        criteria: From `comparison_criteria`.
        subgroups: The cases of each, by its label.
        with_power: The structures whose power is simulated, which takes the longest.
    """
    by_structure = {
        structure: read_cases(rows, "case")
        for structure, rows in votes.groupby("structure", sort=False)
    }
    all_cases = [case for cases in by_structure.values() for case in cases]
    objections = {model: false_positive_structures(all_cases, model) for model in obstacles}
    for structure, its_cases in by_structure.items():
        if all(len(case.votes.readers) < 2 for case in its_cases):
            continue
        if structure in with_power:
            pilot = readers_only(its_cases)
            for row in estimate_power(pilot, for_structure(criteria, pilot)):
                yield "power", row | {"structure": structure}
        for model, obstacle in obstacles.items():
            cases = [case.select(case.votes.readers, [model]) for case in its_cases]
            if not any(case.votes.sizes.any() for case in cases):
                continue  # such as a label that only another model uses
            asked = for_structure(criteria, cases)
            judgement = judge(cases, asked, subgroups, obstacle, objections[model])
            key: Row = {"structure": structure, "name": model}
            yield from (("fifth_reader", row | key) for row in judgement.rows())
            yield from (("sensitivity", row | key) for row in judgement.analysis_rows())
