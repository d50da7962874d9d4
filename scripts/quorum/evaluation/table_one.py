"""Table 1: characteristics of each part of the split, and the model's Dice per subgroup."""

from itertools import pairwise

import numpy as np
import pandas as pd

from quorum.core.bootstrap import bootstrap_mean
from quorum.core.errors import InputError
from quorum.evaluation.comparison import central, whole, with_consensus
from quorum.images.dicom_headers import UNKNOWN

# Characteristic: its unit of counting, and whether it is a number.
CHARACTERISTICS = {
    "diameter_mm": ("nodule", True),
    "sex": ("patient", False),
    "age_years": ("patient", True),
    "manufacturer": ("series", False),
    "kernel": ("series", False),
    "contrast": ("series", False),
    "slice_spacing_mm": ("series", True),
    "pixel_spacing_mm": ("series", True),
}
KEYS = {"nodule": "sample_id", "patient": "patient_id", "series": "series_uid"}
# ASSUME: limits of numeric groups; a value on a limit belongs to the upper group (diameters as in
# config/analysis_plan.yaml; 1.5 and 2.5 mm are usual limits for thin slices).
EDGES = {
    "diameter_mm": (6, 8, 15, 30),
    "age_years": (50, 60, 70),
    "slice_spacing_mm": (1.5, 2.5),
    "pixel_spacing_mm": (0.6, 0.75),
}
OVERALL = "all"
QUANTILES = ("minimum", "lower_quartile", "median", "upper_quartile", "maximum")


def join_facts(nodules, splits, findings, facts) -> pd.DataFrame:
    """Return one row per nodule with its part and every characteristic."""
    frame = nodules[["sample_id", "patient_id", "series_uid", "diameter_mm"]].merge(
        splits[["patient_id", "part"]], on="patient_id", how="left"
    )
    if frame["part"].isna().any():
        lost = frame.loc[frame["part"].isna(), "patient_id"].iloc[0]
        raise InputError(
            f"the patient {lost} has nodules but is not in the split",
            "nodules and split of one cohort",
            "recreate the split with split_patients",
        )
    found = findings.drop_duplicates("series_uid")
    columns = ["manufacturer", "kernel", "slice_spacing_mm", "pixel_spacing_mm"]
    series = found[["series_uid", *columns]].merge(facts, how="left", on="series_uid")
    frame = frame.merge(series, on="series_uid", how="left")
    for name, (_, is_number) in CHARACTERISTICS.items():
        if not is_number:
            frame[name] = frame[name].astype(object).where(frame[name].notna(), UNKNOWN)
    return frame


def describe_parts(frame, data_kind: str) -> list:
    """Return Table 1: the rows of all patients, of all folds together, and of each part."""
    parts = {OVERALL: frame, "folds": frame[frame["part"] != "test"]}
    parts |= dict(list(frame.groupby("part")))
    return [row for part, own in parts.items() for row in describe_part(part, own, data_kind)]


def count_rows(rows) -> dict:
    """Return the numbers of patients, series and nodules in some rows."""
    keys = {"num_patients": "patient_id", "num_series": "series_uid", "num_nodules": "sample_id"}
    return {name: rows[key].nunique() for name, key in keys.items()}


def describe_part(part: str, rows, data_kind: str) -> list:
    """Return Table 1's rows for one part."""
    base = {"part": part, "data_kind": data_kind}
    table = [{**base, "characteristic": "size", "level": OVERALL, **count_rows(rows)}]
    for name, (unit, is_number) in CHARACTERISTICS.items():
        own = rows.drop_duplicates(KEYS[unit])
        if is_number:
            values = own[name].dropna().astype(float)
            numbers = dict(zip(QUANTILES, values.quantile([0, 0.25, 0.5, 0.75, 1]), strict=True))
            known = rows[rows[name].notna()]
            numbers["share"] = len(values) / max(len(own), 1)
            table.append({**base, "characteristic": name, "level": "known", "unit": unit,
                          **count_rows(known), **numbers})  # fmt: skip
            continue
        for level, count in own[name].value_counts().sort_index().items():
            counts = count_rows(rows[rows[name] == level])
            table.append({**base, "characteristic": name, "level": str(level), "unit": unit,
                          **counts, "share": count / len(own)})  # fmt: skip
    return table


def cut(values, edges) -> pd.Series:
    """Return the group of each number, `not known` if missing."""
    names = [f"< {edges[0]}", *[f"{a} to < {b}" for a, b in pairwise(edges)]]
    names.append(f">= {edges[-1]}")
    cuts = pd.cut(values.astype(float), [-np.inf, *edges, np.inf], right=False, labels=names)
    return cuts.cat.add_categories(UNKNOWN).fillna(UNKNOWN)


def model_dice(scores) -> pd.DataFrame:
    """Return the model's Dice with the consensus, one row per experiment and nodule.

    Truncated nodules are left out, as in all other means.
    """
    own = whole(with_consensus(central(scores)))
    return own.groupby(["experiment", "sample_id"], as_index=False)["dice"].mean()


def performance_rows(scores, frame, data_kind: str, **chance) -> list:
    """Return the rows of performance.csv; `chance` are the options of `bootstrap_mean`."""
    groups, rows = {OVERALL: OVERALL, "part": frame["part"]}, []
    for name, (_, is_number) in CHARACTERISTICS.items():
        groups[name] = cut(frame[name], EDGES[name]) if is_number else frame[name]
    levels = pd.DataFrame(groups, frame.index).add_prefix("level ")
    joined = model_dice(scores).merge(frame.join(levels), on="sample_id", how="inner")
    for experiment, own in joined.groupby("experiment", sort=False):
        for name in groups:
            for level, chosen in own.groupby(f"level {name}", observed=True):
                found = bootstrap_mean(chosen["dice"], chosen["patient_id"], **chance)
                rows.append({"experiment": experiment, "characteristic": name, "level": level,
                             "data_kind": data_kind, **found})  # fmt: skip
    return rows


def one_kind(findings, scores) -> str:
    """Return the common data_kind of series and scores, or refuse them."""
    if scores.empty:
        raise InputError(
            "the scores are empty", "a scored run", "train and score an experiment first"
        )
    kinds = set(findings["data_kind"].dropna()) | set(scores["data_kind"])
    if len(kinds) > 1:
        raise InputError(
            f"series and scores contain {' and '.join(sorted(kinds))} data",
            "one kind",
            "keep the results of each source in a separate folder",
        )
    return kinds.pop()
