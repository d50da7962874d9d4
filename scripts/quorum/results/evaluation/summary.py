"""One experiment's results: its means, their spread over runs, its clicks and its volumes."""

from collections.abc import Iterator

import numpy as np
import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.agreement.scoring import CONSENSUS, MODEL
from quorum.agreement.summarizing import (
    MeasureKey,
    SampleValues,
    against,
    average_seeds,
    estimate_mean,
    model_against,
    split_measure,
    summarize_cases,
)
from quorum.core.data_kinds import label_of
from quorum.core.tables import Row
from quorum.data.splits.split import ALL_PARTS, TEST_PART
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.failures import Failures, PairedLead
from quorum.results.evaluation.comparison import (
    CROSS_VALIDATION,
    counted_rows,
    further_values,
    untruncated,
)
from quorum.results.evaluation.distributions import bin_rows
from quorum.results.evaluation.paired_tests import COMPARED

# 95 % of a normal distribution are within this many standard deviations.
_LIMITS_OF_AGREEMENT_SD = 1.96
# ASSUME: a slope needs at least three volumes (choice).
_MIN_SLOPE_POINTS = 3
_TRUNCATED = "truncated"


def summary_rows(
    scores: pd.DataFrame, distributions: pd.DataFrame, bootstrap: Bootstrap, planned: Bootstrap
) -> list[Row]:
    """Return one experiment's rows of the table `summary`.

    There are rows for the untruncated samples (subset `whole`), for the truncated ones, and for
    each structure if there are several.

    Args:
        scores: The experiment's table `scores`, from `separate_absent_structures`.
        distributions: Its table `distributions`.
        bootstrap: For the confidence intervals.
        planned: For those of differences to a reader, which the fifth-reader test also estimates.
    """
    scores = counted_rows(scores)
    data_kind = scores["data_kind"].iloc[0]
    num_runs = len(scores[["fold", "seed"]].drop_duplicates())
    subsets = zip(_subsets(scores), _subsets(distributions), strict=True)
    rows = []
    for (subset, its_scores), (_, its_distributions) in subsets:
        further = further_values(its_scores, its_distributions)
        for row in summarize_cases(its_scores, bootstrap, planned, further):
            row["is_quotable"] = is_quotable(str(row["measure"]), subset, data_kind)
            if row["measure"] == "baseline_gain":
                row |= _lead_over_baseline(further).as_row()
            rows.append(row | {"subset": subset, "num_runs": num_runs})
    return rows


def dice_on_test_set(results: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return each experiment's Dice with the consensus and failures, as in `summary_rows`.

    Args:
        results: The table `sample_results`. Only its rows of the test set count.
        bootstrap: For the confidence intervals.
    """
    scores = results[results["part"] == TEST_PART].rename(columns={"consensus_dice": "dice"})
    scores = untruncated(scores.dropna(subset="dice")).sort_values(["sample_id", "structure"])
    return [
        estimate_mean(rows, "dice", bootstrap).as_row()
        | _failures(rows).as_row()
        | {"experiment": name, "subset": subset}
        for name, its_scores in scores.groupby("experiment")
        for subset, rows in _subsets(its_scores)
    ]


def is_quotable(name: str, subset: str, data_kind: str) -> bool:
    """Return whether a row of the summary may be quoted as a main result.

    Never for simulated images, for truncated nodules, or for surface distances in cut-out volumes.
    """
    if label_of(data_kind).is_simulated or subset == _TRUNCATED:
        return False
    _, measure = split_measure(name)
    is_of_surface = measure in MEASURES and MEASURES[measure].is_of_surface
    return not (is_of_surface and data_kind == "cut_out")


def offset_rows(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return one experiment's rows of `offsets`: Dice with the consensus by click offset."""
    rows = []
    for offset_mm, clicks in untruncated(model_against(scores)).groupby("offset_mm", sort=False):
        dice = estimate_mean(clicks, "dice", bootstrap)
        rows.append(dice.as_row() | {"offset_mm": offset_mm, "dice": dice.value})
    return rows


def spread_rows(values: SampleValues) -> list[Row]:
    """Return one experiment's rows of `spread`: how its means vary over folds, seeds and runs."""
    rows: list[Row] = []
    for key in COMPARED:
        if key not in values:
            continue
        runs = untruncated(values[key])  # a row per sample and run
        sample_means = runs.groupby(["fold", "sample_id"], as_index=False)["value"].mean()
        means_by_unit = {
            "folds": sample_means.groupby("fold")["value"].mean(),
            "seeds": runs.groupby("seed")["value"].mean(),
            "runs": runs.groupby(["fold", "seed"])["value"].mean(),
        }
        rows += [
            {
                **key._asdict(),
                "over": unit,
                "num_values": len(means),
                "mean": means.mean(),
                "standard_deviation": means.std(),
                "smallest": means.min(),
                "largest": means.max(),
            }
            for unit, means in means_by_unit.items()
        ]
    return rows


def bland_altman_rows(scores: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return one experiment's rows of `bland_altman`: the bias and spread of volume errors.

    The model is compared with the consensus, and both the model and a left-out reader with the
    other readers' majority. Errors are in mm3, and in percent of the mean of the two volumes.

    Source: Bland and Altman 1986, doi 10.1016/S0140-6736(86)90837-8.
    """
    central = untruncated(counted_rows(scores))
    left_out = against(central, "others")
    is_model = left_out["subject"] == MODEL
    comparisons = {
        (MODEL, CONSENSUS): model_against(central),
        (MODEL, "others"): left_out[is_model],
        ("reader", "others"): left_out[~is_model],
    }
    rows = []
    for (subject, reference), compared in comparisons.items():
        errors_mm3 = compared["volume_error_mm3"].astype(float)
        # The error is the subject's volume minus the reference's, so their mean lies half-way.
        means_mm3 = compared["volume_mm3"].astype(float) - errors_mm3 / 2
        errors_percent = 100 * errors_mm3 / means_mm3.where(means_mm3 > 0)
        for scale, errors in (("mm3", errors_mm3), ("percent", errors_percent)):
            if errors.notna().any():
                volumes = compared.assign(error=errors, mean_mm3=means_mm3)
                row = _limits_of_agreement(volumes, bootstrap)
                rows.append(row | {"subject": subject, "reference": reference, "scale": scale})
    return rows


def pool_calibration(calibration: pd.DataFrame) -> list[Row]:
    """Return one experiment's rows of `calibration`, with the bins of all its runs pooled."""
    num_voxels = calibration["num_voxels"]
    # Back from means to the three sums of `count_bins`, which can be added.
    sums = calibration[["mean_probability", "mean_share"]].mul(num_voxels, axis=0).fillna(0)
    sums.insert(0, "num_voxels", num_voxels)
    pooled = sums.groupby(calibration["bin"]).sum().to_numpy(float)
    part = ALL_PARTS if (calibration["part"] == ALL_PARTS).all() else CROSS_VALIDATION
    return [row | {"part": part} for row in bin_rows(pooled)]


def _failures(results: pd.DataFrame) -> Failures:
    by_patient = results.groupby("patient_id")["is_failure"].any()
    return Failures(int(by_patient.sum()), len(by_patient))


def _lead_over_baseline(further: SampleValues) -> PairedLead:
    baseline, gains = (
        average_seeds(further[MeasureKey(name, CONSENSUS)])
        for name in ("baseline_dice", "baseline_gain")
    )
    return PairedLead.between(
        baseline["value"] + gains["value"], baseline["value"], gains["patient_id"]
    )


def _subsets(rows: pd.DataFrame) -> Iterator[tuple[str, pd.DataFrame]]:
    yield "whole", untruncated(rows)
    if rows["is_truncated"].any():
        yield _TRUNCATED, rows[rows["is_truncated"].astype(bool)]
    if rows["structure"].nunique() > 1:
        yield from untruncated(rows).groupby("structure", sort=False)


def _limits_of_agreement(volumes: pd.DataFrame, bootstrap: Bootstrap) -> Row:
    """Return a Bland-Altman analysis: the bias, the limits of agreement, and the error's slope.

    `volumes` are rows of `scores` with two more columns: the `error` of a volume, and `mean_mm3`,
    the mean of that volume and the reference's.
    """
    bias = estimate_mean(volumes, "error", bootstrap)
    deviation = volumes["error"].std()
    known = volumes[volumes["error"].notna()]
    slope = None
    if len(known) >= _MIN_SLOPE_POINTS and np.ptp(known["mean_mm3"]) > 0:
        slope = np.polyfit(known["mean_mm3"], known["error"], 1)[0]
    return {
        "num_samples": bias.num_samples,
        "num_patients": bias.num_patients,
        "bias": bias.value,
        "bias_low": bias.low,
        "bias_high": bias.high,
        "standard_deviation": deviation,
        "limit_low": bias.value - _LIMITS_OF_AGREEMENT_SD * deviation,
        "limit_high": bias.value + _LIMITS_OF_AGREEMENT_SD * deviation,
        "slope": slope,
    }
