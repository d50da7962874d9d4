"""The fifth-reader test: does the model agree with the readers as well as they do with each other?

It shows agreement with readers who saw each other's marks, not superiority. Endpoints, margin and
groups: config/analysis_plan.yaml.
"""

import numpy as np
import pandas as pd

from quorum.core.bootstrap import bootstrap_mean, weights_of
from quorum.core.run_files import ENSEMBLE
from quorum.evaluation.analysis_plan import TEST
from quorum.evaluation.comparison import NO_CLAIM, average_seeds, beside_readers, central, whole

VOLUME_SHARE = "volume_share"
# By endpoint: the column of the scores, the references, and the plan's margin.
ENDPOINTS = {
    "others": ("dice", "others", "margin_dice"),
    "readers": ("dice", "readers", "margin_dice"),
    "volume": (VOLUME_SHARE, "others", "margin_volume"),
}


def endpoint_values(scores: pd.DataFrame, plan: dict) -> dict:
    """Return model and reader by endpoint, run and nodule, for one experiment and part.

    Each value is a table with model, reader and value (the model's advantage). Nodules with too few
    readers are left out, truncated ones are included.
    """
    rows = central(scores)
    volume, error = (rows[name].astype(float) for name in ("volume_mm3", "volume_error_mm3"))
    # Of the mean of both volumes: then no model gains by outlining too little rather than too much.
    rows = rows.assign(**{VOLUME_SHARE: error.abs() / (volume - error / 2)})
    readers = rows[rows["reference"].str.fullmatch(r"reader\d+") & (rows["subject"] == "model")]
    count = readers.groupby("sample_id")["reference"].nunique()
    enough = count.index[count >= plan["nodules"]["num_readers"]]
    found = beside_readers(rows[rows["sample_id"].isin(enough)], ("dice", VOLUME_SHARE))
    values = {}
    for name, (measure, group, _) in ENDPOINTS.items():
        if (both := found.get((measure, group))) is not None:
            sign = -1 if measure == VOLUME_SHARE else 1  # an error is better if it is smaller
            values[name] = both.assign(value=sign * both["difference"])
    return values


def non_inferiority_p(values, patients, *, margin: float, resamples: int, seed: int) -> float:
    """Return the one-sided p value for a mean difference at or below -margin.

    This is the fraction of resampled means at or below it, from the same resamples as the interval,
    so it is below 0.025 if the interval's lower end is above -margin (to within two resamples). nan
    if there is no interval.
    """
    weights = weights_of(patients, resamples=resamples, seed=seed)[1:]
    means = weights @ np.asarray(values, float) / weights.sum(1)
    return (1 + (means <= -margin).sum()) / (resamples + 1) if len(means) else np.nan


def endpoint_rows(scores: pd.DataFrame, *, part: str, plan: dict) -> list:
    """Return the rows of `fifth_reader` for one experiment and part, without verdict.

    Empty if no nodule has an endpoint.
    """
    rows, num_nodules = [], scores["sample_id"].nunique()
    chance = {"resamples": plan["resamples"], "seed": plan["seed"]}
    truncated = scores.loc[scores["is_truncated"].astype(bool), "sample_id"].nunique()
    for endpoint, frame in endpoint_values(scores, plan).items():
        frame = whole(frame)
        nodules = average_seeds(frame, ("value", "model", "reader"))
        if nodules.empty:
            continue
        found = bootstrap_mean(nodules["value"], nodules["patient_id"], **chance)
        seeds = frame[frame["seed"] != ENSEMBLE].groupby("seed")["value"].mean()
        margin = plan[ENDPOINTS[endpoint][-1]]
        p = non_inferiority_p(nodules["value"], nodules["patient_id"], margin=margin, **chance)
        rows.append({
            **scores[["experiment", "data_kind"]].iloc[0], "part": part, "endpoint": endpoint,
            **found, "num_truncated": truncated,
            "num_too_few_readers": num_nodules - truncated - found["num_nodules"],
            "model": nodules["model"].mean(), "reader": nodules["reader"].mean(),
            "difference": found["value"],
            "seed_smallest": seeds.min(), "seed_largest": seeds.max(),
            "margin": margin, "p_non_inferior": p,
            "is_above_margin": found["low"] > -margin if np.isfinite(found["low"]) else None,
            "num_resamples": plan["resamples"],
        })  # fmt: skip
    return rows


def no_verdict_reason(row: dict, plan: dict, looks: pd.DataFrame, frozen: dict) -> str | None:
    """Return why a row of the test gets no verdict, or None if it gets one.

    `row` is one of `endpoint_rows` with num_seeds, `looks` are the logged uses of the test set for
    this experiment, and `frozen` comes from `read_frozen_plan`.
    """
    if row["data_kind"] in NO_CLAIM:
        return NO_CLAIM[row["data_kind"]]
    if row["part"] != TEST:
        return "cross-validation: the plan requires the locked test set"
    if looks.empty:
        return "the use of the test set was not logged"
    if (looks["plan_sha256"] != frozen["plan_sha256"]).any():
        return "the test set was used under a plan other than the frozen one"
    if (looks["time_utc"] < looks["frozen_utc"]).any():
        return "the test set was used before the plan was frozen"
    if looks["is_exploratory"].iloc[-1]:
        return (
            f"exploratory: this is look {looks['look'].iloc[-1]} at the test set, and the plan "
            f"gives the verdict to the first, at {plan['network']}"
        )
    if row["num_seeds"] < plan["min_seeds"]:
        return f"trained with {row['num_seeds']} seeds, the plan requires {plan['min_seeds']}"
    if row["num_patients"] < plan["min_patients"]:
        return f"{row['num_patients']} patients, the plan requires {plan['min_patients']}"
    return None


def judge(rows: list, plan: dict, looks: pd.DataFrame, frozen: dict) -> list:
    """Return one experiment's and part's rows with a common verdict for all endpoints."""
    reasons = [no_verdict_reason(row, plan, looks, frozen) for row in rows]
    reason = next((text for text in reasons if text), None)
    if reason is None and {row["endpoint"] for row in rows} != set(ENDPOINTS):
        reason = "one of the endpoints has no value"
    passes = all(row["is_above_margin"] for row in rows)
    verdict = "none" if reason else "not_inferior" if passes else "not_shown"
    shared = {"verdict": verdict, "no_verdict_reason": reason, "look": None}
    if len(looks) and rows and rows[0]["part"] == TEST:
        shared["look"] = int(looks["look"].iloc[-1])
    return [{**row, **shared, "plan_sha256": frozen["plan_sha256"]} for row in rows]


def averaging_gain(rows: list) -> dict | None:
    """Return what averaging readers gives, from one experiment's and part's rows, as dicts.

    That is how much better a reader agrees with the majority of the others (`majority`) than with a
    single one (`pair`); None if one of the two is missing.
    """
    found = {row["endpoint"]: row["reader"] for row in rows}
    majority, pair = found.get("others"), found.get("readers")
    if majority is None or pair is None:
        return None
    return {"majority": majority, "pair": pair, "gain": majority - pair}
