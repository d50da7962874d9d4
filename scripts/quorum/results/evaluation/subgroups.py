"""Results by sample, the worst first, and by subgroup.

Subgroups come from the table `samples`: its columns `class`, `site` and `covariate_*`, which hold
what the data set knows, such as a nodule's diameter or any column of a user's table.
"""

import numpy as np
import pandas as pd

from quorum.agreement.scoring import MODEL
from quorum.agreement.subgroups import divide, is_number
from quorum.agreement.summarizing import (
    against,
    average_seeds,
    model_against,
    pair_with_readers,
    run_means,
)
from quorum.chest.rating_scales import RATING_GROUPS, RatingGroups
from quorum.core.tables import Row
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.analysis_plan import GroupEdges
from quorum.results.evaluation.comparison import counted_rows, untruncated

_COVARIATE_PREFIX = "covariate_"
# The readers' ratings are medians.
_MEDIAN_SUFFIX = "_median"
_LEVEL = ["group", "level_order", "level"]


def sample_results(scores: pd.DataFrame) -> pd.DataFrame:
    """Return one experiment's table `sample_results`, without the experiment's name and part.

    Failures come first: samples that the model missed in any of its runs. The others follow,
    starting with the one where the model's Dice is furthest below the readers'.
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

    - LIDC-IDRI's ratings: into their `RATING_GROUPS`, unless the plan has edges for them.
    - Numbers, if the plan names any of the covariates: at the plan's edges. Columns that it
      doesn't name are skipped.
    - Numbers, if it names none: into thirds.
    - Texts and booleans: a level per value. If most values are unique, it is skipped.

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
        if is_number(column) and planned_edges and group not in planned_edges:
            continue
        edges = planned_edges.get(group)
        is_rating = str(column.name).endswith(_MEDIAN_SUFFIX) and group in RATING_GROUPS
        if is_rating and edges is None:
            levels = _rating_levels(column, RATING_GROUPS[group])
        else:
            levels = divide(column, edges)
        if levels is not None:
            tables.append(levels.assign(sample_id=samples["sample_id"], group=group))
    if not tables:
        return pd.DataFrame(columns=["sample_id", *_LEVEL])
    return pd.concat(tables, ignore_index=True)


def group_rows(
    scores: pd.DataFrame, groups: pd.DataFrame, bootstrap: Bootstrap, planned: Bootstrap
) -> list[Row]:
    """Return one experiment's rows of the table `by_group`, without its name and part.

    If any sample has enough readers to compare the model with a left-out reader, only such samples
    are included. Truncated nodules appear only in the extra group `is_truncated`.

    Args:
        scores: The experiment's table `scores`.
        groups: From `sample_groups`.
        bootstrap: For the confidence intervals.
        planned: For those of differences to a reader, which the fifth-reader test also estimates.
    """
    central = counted_rows(scores)
    model = model_against(central)
    measures = ["dice", "is_hit"]
    samples = average_seeds(run_means(model, measures), measures)
    paired = _paired_dice(central)
    samples = samples.join(paired, how="inner" if len(paired) else "left")

    memberships = groups[groups["sample_id"].isin(untruncated(samples).index)]
    if samples["is_truncated"].any():
        memberships = pd.concat([memberships, _truncation_groups(samples)])
    rows = []
    for level, members in memberships.groupby(_LEVEL, sort=False):
        is_member = samples.index.isin(members["sample_id"])
        results = _group_results(samples[is_member], bootstrap, planned)
        rows.append(results | dict(zip(_LEVEL, level, strict=True)))
    return rows


def _rating_levels(medians: pd.Series, groups: RatingGroups) -> pd.DataFrame | None:
    levels = divide(medians.astype(float), groups.edges)
    if levels is None:
        return None
    return levels.assign(level=np.take(groups.names, levels["level_order"]))


def _paired_dice(central: pd.DataFrame) -> pd.DataFrame:
    """Return the model's and a left-out reader's Dice with the other readers' majority.

    The columns are model_dice, reader_dice and difference, indexed by sample. The table is empty
    if no sample has enough readers.
    """
    columns = ["model_dice", "reader_dice", "difference"]
    paired = pair_with_readers(against(central, "others"), ["dice"]).get("dice")
    if paired is None:
        return pd.DataFrame(columns=columns, dtype=float)
    paired = paired.rename(columns={"model": "model_dice", "reader": "reader_dice"})
    return average_seeds(paired, columns)[columns]


def _structure_results(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the model's and the readers' results at central clicks, indexed by sample."""
    central = counted_rows(scores)
    model = model_against(central)
    results = model.groupby(["sample_id", "patient_id"]).agg(
        num_runs=("seed", "size"),
        consensus_dice=("dice", "mean"),
        consensus_iou=("iou", "mean"),
        is_failure=("is_hit", lambda hits: not hits.all()),
        structure=("structure", "first"),
        is_truncated=("is_truncated", "first"),
        diameter_mm=("diameter_mm", "first"),
    )
    results = results.reset_index("patient_id")
    # `is_penalized` means that exactly one of the two masks is empty; here it must be the model's.
    empty_predictions = model[model["is_penalized"] & (model["volume_mm3"] == 0)]
    results["is_empty"] = results.index.isin(empty_predictions["sample_id"])

    reader_pairs = against(central[central["subject"] != MODEL], "readers")
    pair_dice = reader_pairs.groupby("sample_id")["dice"]
    results["pair_dice"] = pair_dice.mean()
    results["lowest_pair_dice"] = pair_dice.min()
    results = results.join(_paired_dice(central))
    # This is the fifth-reader test, not the test set.
    results["is_in_test"] = ~results["is_truncated"].astype(bool) & results["difference"].notna()
    return results


def _truncation_groups(samples: pd.DataFrame) -> pd.DataFrame:
    is_truncated = samples["is_truncated"].astype(bool)
    return pd.DataFrame(
        {
            "sample_id": samples.index,
            "group": "is_truncated",
            "level_order": is_truncated.astype(int),
            "level": np.where(is_truncated, "extends beyond the cube", "whole"),
        }
    )


def _group_results(samples: pd.DataFrame, bootstrap: Bootstrap, planned: Bootstrap) -> Row:
    consensus_dice = bootstrap.mean(samples["dice"], samples["patient_id"])
    difference = planned.mean(samples["difference"], samples["patient_id"])
    return {
        "num_samples": consensus_dice.num_samples,
        "num_patients": consensus_dice.num_patients,
        "consensus_dice": consensus_dice.value,
        "consensus_low": consensus_dice.low,
        "consensus_high": consensus_dice.high,
        "hit_rate": samples["is_hit"].mean(),
        "model_dice": samples["model_dice"].mean(),
        "reader_dice": samples["reader_dice"].mean(),
        "difference": difference.value,
        "low": difference.low,
        "high": difference.high,
    }
