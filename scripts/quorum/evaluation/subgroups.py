"""Results by sample, the worst first, and by subgroup.

Subgroups come from the table `samples`: its columns `class`, `site` and `covariate_*`, which hold
what the data set knows, such as a nodule's diameter or any column of a user's table.
"""

from collections.abc import Sequence

import numpy as np
import pandas as pd

from quorum.core.bootstrap import Bootstrap
from quorum.core.tables import Row
from quorum.evaluation.analysis_plan import GroupEdges
from quorum.evaluation.comparison import (
    MeasureKey,
    against_single_readers,
    average_seeds,
    central_clicks,
    model_against,
    pair_with_readers,
    run_means,
    untruncated,
)
from quorum.evaluation.scores import MODEL

# ASSUME: numbers are divided into thirds, and texts with more than twelve values are names
# (choice).
_MAX_TEXT_LEVELS = 12
_COVARIATE_PREFIX = "covariate_"
# The readers' ratings are medians.
_MEDIAN_SUFFIX = "_median"
_LEVEL = ["group", "level_order", "level"]


def sample_results(scores: pd.DataFrame) -> pd.DataFrame:
    """Return one experiment's table `sample_results`, without the experiment's name and part.

    Failures come first: samples that the model missed in at least half of its runs. The others
    follow, starting with the one where the model's Dice is furthest below the readers'.
    """
    by_structure = [_structure_results(rows) for _, rows in scores.groupby("structure", sort=False)]
    results = pd.concat(by_structure)
    is_failure = results["is_failure"]
    failures = results[is_failure].sort_values("consensus_iou", kind="stable")
    hits = results[~is_failure].sort_values(["difference", "pair_dice", "consensus_iou"])
    ordered = pd.concat([failures, hits]).reset_index()
    return ordered.assign(place=range(1, len(ordered) + 1))


def sample_groups(samples: pd.DataFrame, planned: GroupEdges) -> pd.DataFrame:
    """Sort samples into subgroups.

    Each column is a group, and is divided into levels:

    - Numbers, if the plan names any of the covariates: at the plan's edges. Columns that it
      doesn't name are skipped.
    - Numbers, if it names none: into thirds.
    - Texts and booleans: a level per value. With more than `_MAX_TEXT_LEVELS`, it is skipped.

    Args:
        samples: The table `samples`.
        planned: The analysis plan's groups.

    Returns:
        A row per sample and group, with the columns sample_id, group, level and level_order.
    """
    covariates = {
        name.removeprefix(_COVARIATE_PREFIX).removesuffix(_MEDIAN_SUFFIX): samples[name]
        for name in samples
        if name.startswith(_COVARIATE_PREFIX)
    }
    planned_edges = {group: edges for group, edges in planned if group in covariates}
    covariates |= {"class": samples["class"], "site": samples["site"]}

    tables = []
    for group, column in covariates.items():
        values = column.dropna()
        if values.empty:
            continue
        is_number = pd.api.types.is_numeric_dtype(values) and values.dtype != bool
        if is_number and group in planned_edges:
            levels = _number_levels(values, planned_edges[group])
        elif is_number and not planned_edges:
            levels = _number_levels(values, _thirds(values))
        elif not is_number and values.astype(str).nunique() <= _MAX_TEXT_LEVELS:
            levels = _text_levels(values)
        else:
            continue
        tables.append(levels.assign(sample_id=samples["sample_id"], group=group))
    if not tables:
        return pd.DataFrame(columns=["sample_id", *_LEVEL])
    return pd.concat(tables, ignore_index=True)


def level_label(edges: Sequence[float], order: int) -> str:
    """Return the name of a bin between edges, such as `below 6`, `6 to 8` or `30 or more`.

    `order` is the bin's number from 0, which is how many of the edges it has passed.
    """
    if order == 0:
        return f"below {edges[0]:g}"
    if order == len(edges):
        return f"{edges[-1]:g} or more"
    return f"{edges[order - 1]:g} to {edges[order]:g}"


def group_rows(scores: pd.DataFrame, groups: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return one experiment's rows of the table `by_group`, without its name and part.

    If any sample has enough readers to compare the model with a left-out reader, only such samples
    are included. Truncated nodules appear only in the extra group `is_truncated`.

    Args:
        scores: The experiment's table `scores`.
        groups: From `sample_groups`.
        bootstrap: For the confidence intervals.
    """
    central = central_clicks(scores)
    model = model_against(central)
    samples = average_seeds(run_means(model, "dice")).rename(columns={"value": "consensus_dice"})
    samples["hit_rate"] = average_seeds(run_means(model, "is_hit"))["value"]
    paired = _paired_dice(central)
    samples = samples.join(paired, how="inner" if len(paired) else "left")

    memberships = groups[groups["sample_id"].isin(untruncated(samples).index)]
    if samples["is_truncated"].any():
        memberships = pd.concat([memberships, _truncation_groups(samples)])
    rows = []
    for level, members in memberships.groupby(_LEVEL, sort=False):
        results = _group_results(samples[samples.index.isin(members["sample_id"])], bootstrap)
        rows.append(results | dict(zip(_LEVEL, level, strict=True)))
    return rows


def _paired_dice(central: pd.DataFrame) -> pd.DataFrame:
    """Return the model's and a left-out reader's Dice with the other readers' majority.

    The columns are model_dice, reader_dice and difference, indexed by sample. The table is empty
    if no sample has enough readers.
    """
    columns = ["model_dice", "reader_dice", "difference"]
    paired = pair_with_readers(central).get(MeasureKey("dice", "others"))
    if paired is None:
        return pd.DataFrame(columns=columns, dtype=float)
    paired = paired.rename(columns={"model": "model_dice", "reader": "reader_dice"})
    return average_seeds(paired, columns)[columns]


def _structure_results(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the model's and the readers' results at central clicks, indexed by sample."""
    central = central_clicks(scores)
    model = model_against(central)
    results = model.groupby(["sample_id", "patient_id"]).agg(
        num_runs=("seed", "size"),
        consensus_dice=("dice", "mean"),
        consensus_iou=("iou", "mean"),
        is_failure=("is_hit", lambda hits: hits.mean() <= 0.5),
        structure=("structure", "first"),
        is_truncated=("is_truncated", "first"),
        diameter_mm=("diameter_mm", "first"),
    )
    results = results.reset_index("patient_id")
    # `is_penalized` means that exactly one of the two masks is empty; here it must be the model's.
    empty_predictions = model[model["is_penalized"] & (model["volume_mm3"] == 0)]
    results["is_empty"] = results.index.isin(empty_predictions["sample_id"])

    reader_pairs = against_single_readers(central[central["subject"] != MODEL])
    pair_dice = reader_pairs.groupby("sample_id")["dice"]
    results["pair_dice"] = pair_dice.mean()
    results["lowest_pair_dice"] = pair_dice.min()
    results = results.join(_paired_dice(central))
    # This is the fifth-reader test, not the test set.
    results["is_in_test"] = ~results["is_truncated"].astype(bool) & results["difference"].notna()
    return results


def _text_levels(values: pd.Series) -> pd.DataFrame:
    """Return each value as the text `level`, with its alphabetical rank as `level_order`."""
    order, texts = pd.factorize(values.astype(str), sort=True)
    return pd.DataFrame({"level_order": order, "level": texts[order]}, values.index)


def _number_levels(values: pd.Series, edges: Sequence[float]) -> pd.DataFrame:
    """Return each value's bin between the edges, as `level_order` and the label `level`."""
    order = np.digitize(values.astype(float), edges)
    labels = [level_label(edges, position) for position in order]
    return pd.DataFrame({"level_order": order, "level": labels}, values.index)


def _thirds(values: pd.Series) -> list[float]:
    """Return the edges that divide values into thirds, rounded to three significant digits.

    If many values are equal, there may be only one edge. If neither tertile is above the smallest
    value, that edge is the largest value.
    """
    tertiles = np.quantile(values.astype(float), [1 / 3, 2 / 3])
    rounded = {float(f"{edge:.3g}") for edge in tertiles}
    # A value on an edge belongs to the group above, so an edge at the minimum divides nothing.
    edges = sorted(edge for edge in rounded if edge > values.min())
    return edges or [float(values.max())]


def _truncation_groups(samples: pd.DataFrame) -> pd.DataFrame:
    """Return each sample's level in the group `is_truncated`."""
    is_truncated = samples["is_truncated"].astype(bool)
    return pd.DataFrame(
        {
            "sample_id": samples.index,
            "group": "is_truncated",
            "level_order": is_truncated.astype(int),
            "level": np.where(is_truncated, "extends beyond the cube", "whole"),
        }
    )


def _group_results(samples: pd.DataFrame, bootstrap: Bootstrap) -> Row:
    """Return a subgroup's mean results, with intervals from resampling its patients."""
    consensus_dice = bootstrap.mean(samples["consensus_dice"], samples["patient_id"])
    difference = bootstrap.mean(samples["difference"], samples["patient_id"])
    return {
        "num_nodules": consensus_dice.num_nodules,
        "num_patients": consensus_dice.num_patients,
        "consensus_dice": consensus_dice.value,
        "consensus_low": consensus_dice.low,
        "consensus_high": consensus_dice.high,
        "hit_rate": samples["hit_rate"].mean(),
        "model_dice": samples["model_dice"].mean(),
        "reader_dice": samples["reader_dice"].mean(),
        "difference": difference.value,
        "low": difference.low,
        "high": difference.high,
    }
