"""How well a ranking of cases puts the poor results first: the area under the risk-coverage curve.

Cases are accepted in order of decreasing confidence. The curve is the mean risk of the accepted
cases against their share. Its area, the AURC, is the mean risk for a random order; lower is better.
Tied cases count as the mean over all their orders.

Source: Geifman 2019 (arXiv 1805.08206); for masks, Zenk 2025 (arXiv 2406.03323).
"""

import math
from functools import partial

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.tables import Row
from quorum.metrics.bootstrap import MIN_PATIENTS, Bootstrap, Estimate
from quorum.metrics.ranks import weighted_aurc

AGREEMENT = "agreement"
SIZE = "size"
CHANCE = "chance"
IDEAL = "ideal"


def confidence_by_ranking(cases: pd.DataFrame) -> dict[str, FloatArray]:
    """Return each ranking's confidence in the rows of the table `ranked_cases`."""
    confidence = {
        AGREEMENT: cases["expected_quality"].to_numpy(float),
        SIZE: cases["size"].to_numpy(float, na_value=np.nan),
        CHANCE: np.zeros(len(cases)),
        IDEAL: -cases["risk"].to_numpy(float),
    }
    return {name: values for name, values in confidence.items() if np.isfinite(values).all()}


def compare_rankings(cases: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return the measures of the table `rankings` for one experiment's `ranked_cases`."""
    risk = cases["risk"].to_numpy(float)
    num_checked = math.ceil(len(cases) / 5)
    num_worst = min(math.ceil(len(cases) / 10), int(np.count_nonzero(risk)))
    among_worst = _chance_among_lowest(-risk, num_worst)

    areas = {}
    rows: list[Row] = []
    for name, confidence in confidence_by_ranking(cases).items():
        areas[name] = bootstrap.resample(
            partial(weighted_aurc, confidence, risk), cases["patient_id"]
        )
        rows.append(
            {
                "ranking": name,
                "aurc": areas[name][0],
                "num_worst_found": _chance_among_lowest(confidence, num_checked) @ among_worst,
                "num_worst": num_worst,
                "num_checked": num_checked,
                "num_cases": len(cases),
                "num_patients": cases["patient_id"].nunique(),
            }
        )
        if name in (SIZE, CHANCE):
            gain = Estimate.from_resamples(areas[name] - areas[AGREEMENT])
            rows[-1] |= {"gain": gain.value, "low": gain.low, "high": gain.high}
    return rows


def describe_ranking(rankings: pd.DataFrame) -> str:
    """Return in a few sentences whether the ranking works, from one experiment's `rankings`."""
    rows = rankings.set_index("ranking")
    row = rows.loc[AGREEMENT]
    cases = f"{row['num_cases']:.0f} test cases that none of the models learned from"
    if row["num_patients"] < MIN_PATIENTS:
        return f"The ranking can't be judged: the test set has fewer than {MIN_PATIENTS} patients."
    if row["num_worst"] == 0:
        return f"The ranking can't be judged: all {cases} are correct."
    others = [name for name in (SIZE, CHANCE) if name in rows.index]
    areas = " and ".join(f"{rows.loc[name, 'aurc']:.3f} by {name}" for name in others)
    return (
        f"{_verdict(rows)} On {cases}, its area under the risk-coverage curve (AURC, lower is "
        f"better) is {row['aurc']:.3f}, compared with {areas}. The {row['num_checked']:.0f} least "
        f"confident cases included {round(row['num_worst_found'], 1):g} of the worst "
        f"{row['num_worst']:.0f}."
    )


def _verdict(rows: pd.DataFrame) -> str:
    if rows.loc[CHANCE, "gain"] <= 0:
        return "The ranking doesn't work here: it is no better than chance."
    if rows.loc[CHANCE, "low"] <= 0:
        return "The ranking isn't shown to work: its gain over chance may be luck."
    if SIZE not in rows.index:
        return "The ranking works better than chance."
    if rows.loc[SIZE, "low"] > 0:
        return "The ranking works better than chance, and better than checking small masks first."
    comparison = "worse" if rows.loc[SIZE, "high"] < 0 else "not clearly better"
    return (
        f"The ranking works better than chance, but {comparison} than checking small masks first."
    )


def _chance_among_lowest(values: FloatArray, count: int) -> FloatArray:
    """Return each value's probability of being among the `count` lowest, with random ties."""
    # Importing scipy.stats for its ranks would take longer than the whole step.
    ascending = np.sort(values)
    num_lower = np.searchsorted(ascending, values, "left")
    num_tied = np.searchsorted(ascending, values, "right") - num_lower
    chance: FloatArray = np.clip((count - num_lower) / num_tied, 0, 1)
    return chance
