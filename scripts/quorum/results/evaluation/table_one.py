"""Table 1: characteristics of each part of the split, and the model's Dice per subgroup."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np
import pandas as pd

from quorum.agreement.subgroups import level_label
from quorum.agreement.summarizing import model_against
from quorum.core.errors import InputError
from quorum.core.tables import Row
from quorum.data.splits.split import TEST_PART
from quorum.images.dicom.headers import UNKNOWN
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.evaluation.comparison import central_clicks, untruncated


@dataclass(frozen=True)
class Characteristic:
    """A line of Table 1."""

    name: str
    unit: Literal["nodule", "patient", "series"]
    """What is counted."""
    edges: tuple[float, ...] = ()
    """The limits between the groups of a number; empty for a text."""


# ASSUME: limits of numeric groups; a value on a limit belongs to the upper group (diameters as in
# config/analysis_plan.yaml; 1.5 and 2.5 mm are usual limits for thin slices).
CHARACTERISTICS = (
    Characteristic("diameter_mm", "nodule", edges=(6, 8, 15, 30)),
    Characteristic("sex", "patient"),
    Characteristic("age_years", "patient", edges=(50, 60, 70)),
    Characteristic("manufacturer", "series"),
    Characteristic("kernel", "series"),
    Characteristic("contrast", "series"),
    Characteristic("slice_spacing_mm", "series", edges=(1.5, 2.5)),
    Characteristic("pixel_spacing_mm", "series", edges=(0.6, 0.75)),
)

_ID_COLUMNS = {"nodule": "sample_id", "patient": "patient_id", "series": "series_uid"}
_OVERALL = "all"
_QUANTILES = {
    "minimum": 0,
    "lower_quartile": 0.25,
    "median": 0.5,
    "upper_quartile": 0.75,
    "maximum": 1,
}


def characterize_nodules(
    nodules: pd.DataFrame, splits: pd.DataFrame, issues: pd.DataFrame, demographics: pd.DataFrame
) -> pd.DataFrame:
    """Return one row per nodule, with its ids, its `part` and all `CHARACTERISTICS`.

    Args:
        nodules: The table `nodules`.
        splits: The table `splits`.
        issues: The table `issues` of check_images.
        demographics: From `quorum.images.dicom.headers.read_demographics`.

    Raises:
        InputError: If a nodule's patient isn't in the split.
    """
    table = nodules[["sample_id", "patient_id", "series_uid", "diameter_mm"]]
    table = table.merge(splits[["patient_id", "part"]], on="patient_id", how="left")
    unassigned = table.loc[table["part"].isna(), "patient_id"]
    if len(unassigned):
        raise InputError(
            f"the patient {unassigned.iloc[0]} has nodules but is not in the split into folds and "
            "test set",
            "a split that was made from the current table of nodules",
            "take both tables from the same results folder, or split the patients again with "
            "--forcerun split_patients",
        )
    columns = ["series_uid", "manufacturer", "kernel", "slice_spacing_mm", "pixel_spacing_mm"]
    series = issues.drop_duplicates("series_uid")[columns]
    series = series.merge(demographics, on="series_uid", how="left")
    table = table.merge(series, on="series_uid", how="left")
    for characteristic in CHARACTERISTICS:
        is_text = not characteristic.edges
        if is_text:
            texts = table[characteristic.name].astype(object)
            table[characteristic.name] = texts.where(texts.notna(), UNKNOWN)
    return table


def describe_parts(nodules: pd.DataFrame) -> list[Row]:
    """Return the rows of `table_one`: for all patients, for all folds together, and for each part.

    Args:
        nodules: From `characterize_nodules`.
    """
    parts = {_OVERALL: nodules, "folds": nodules[nodules["part"] != TEST_PART]}
    parts.update(list(nodules.groupby("part")))
    rows: list[Row] = []
    for part, members in parts.items():
        rows.append({"part": part, "characteristic": "size", "level": _OVERALL, **_count(members)})
        for characteristic in CHARACTERISTICS:
            describe = _describe_number if characteristic.edges else _describe_text
            names = {
                "part": part,
                "characteristic": characteristic.name,
                "unit": characteristic.unit,
            }
            rows += [level | names for level in describe(members, characteristic)]
    return rows


def performance_rows(
    scores: pd.DataFrame, nodules: pd.DataFrame, bootstrap: Bootstrap
) -> list[Row]:
    """Return the rows of `performance`: each experiment's Dice by part and by characteristic.

    Args:
        scores: The table `scores`.
        nodules: From `characterize_nodules`.
        bootstrap: For the confidence intervals.
    """
    # For each way to group the nodules, every nodule's level. `_OVERALL` puts all into one level.
    levels = {_OVERALL: _OVERALL, "part": nodules["part"]}
    for characteristic in CHARACTERISTICS:
        values = nodules[characteristic.name]
        if characteristic.edges:
            values = bin_numbers(values, characteristic.edges)
        levels[characteristic.name] = values
    grouped = nodules[["sample_id", "patient_id"]].assign(**levels)
    scored = model_dice(scores).merge(grouped, on="sample_id")

    rows = []
    for experiment, experiment_rows in scored.groupby("experiment", sort=False):
        for name in levels:
            for level, members in experiment_rows.groupby(name, observed=True):
                dice = bootstrap.mean(members["dice"], members["patient_id"])
                names = {"experiment": experiment, "characteristic": name, "level": level}
                rows.append(dice.as_row() | names)
    return rows


def bin_numbers(values: pd.Series, edges: Sequence[float], names: Sequence[str] = ()) -> pd.Series:
    """Return the name of each number's group, by default like `6 to 8`; `not known` if missing."""
    names = names or [level_label(edges, order) for order in range(len(edges) + 1)]
    groups = pd.cut(values.astype(float), [-np.inf, *edges, np.inf], right=False, labels=[*names])
    return groups.cat.add_categories(UNKNOWN).fillna(UNKNOWN)


def model_dice(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the model's Dice with the consensus, one row per experiment and untruncated nodule."""
    rows = untruncated(model_against(central_clicks(scores)))
    return rows.groupby(["experiment", "sample_id"], as_index=False)["dice"].mean()


def _count(nodules: pd.DataFrame) -> Row:
    return {
        "num_patients": nodules["patient_id"].nunique(),
        "num_series": nodules["series_uid"].nunique(),
        "num_samples": nodules["sample_id"].nunique(),
    }


def _value_per_unit(nodules: pd.DataFrame, characteristic: Characteristic) -> pd.Series:
    """Return a characteristic once per nodule, patient or series, whichever it belongs to."""
    return nodules.drop_duplicates(_ID_COLUMNS[characteristic.unit])[characteristic.name]


def _describe_number(nodules: pd.DataFrame, characteristic: Characteristic) -> list[Row]:
    """Return Table 1's one row for a numeric characteristic: its quantiles where it is known.

    The row's `share` is the fraction of the nodules, patients or series for which it is known.
    """
    values = _value_per_unit(nodules, characteristic)
    known = values.dropna().astype(float)
    row = _count(nodules[nodules[characteristic.name].notna()])
    row |= {name: known.quantile(quantile) for name, quantile in _QUANTILES.items()}
    return [row | {"level": "known", "share": len(known) / max(len(values), 1)}]


def _describe_text(nodules: pd.DataFrame, characteristic: Characteristic) -> list[Row]:
    """Return Table 1's rows for a categorical characteristic, one per level."""
    values = _value_per_unit(nodules, characteristic)
    rows = []
    for level, count in values.value_counts().sort_index().items():
        members = nodules[nodules[characteristic.name] == level]
        rows.append(_count(members) | {"level": str(level), "share": count / len(values)})
    return rows
