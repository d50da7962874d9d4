"""How well readers and models agree on a quantity: the ICC, and each one's bias.

Source: Shrout and Fleiss 1979, doi 10.1037/0033-2909.86.2.420; Bland and Altman 1986, doi
10.1016/S0140-6736(86)90837-8. tests/bench/bench_measurements.py measures the intervals' coverage.
"""

from collections.abc import Iterator

import pandas as pd

from quorum.agreement.measurements.quantities import Quantity
from quorum.agreement.ratings import Statistic, icc_statistics
from quorum.agreement.summarizing import BOOTSTRAP, interval_columns
from quorum.core.tables import Row
from quorum.metrics import reliability
from quorum.metrics.bootstrap import CohortEstimate

MEASUREMENT_AGREEMENT = "measurement_agreement"
"""The name of the table of `agreement_rows`."""

_LIMIT_SDS = 1.96


def agreement_rows(quantity: Quantity) -> Iterator[Row]:
    """Yield the readers' ICC, if there is one, and then a row for each source."""
    if between := readers_icc(quantity.values[quantity.readers]):
        yield quantity.key | _icc_columns(*between) | _counts(between[1])
    for source, kind in quantity.source_types.items():
        values = quantity.values[source].dropna()
        row = quantity.key | {"source": source, "source_type": kind, "mean": values.mean()}
        pairs = quantity.beside_readers(source)
        if pairs.empty:
            yield row | {"num_cases": len(values), "num_patients": _patients(values).nunique()}
            continue
        bias = estimate_bias(pairs)
        low, high = limits_of_agreement(pairs["value"] - pairs["reference"])
        row |= interval_columns("bias", bias) | _counts(bias)
        row |= {"lower_limit": low, "upper_limit": high}
        if kind == "model" and len(pairs) > 1:
            row |= _icc_columns("icc_2_1", model_icc(pairs))
        yield row


def readers_icc(values: pd.DataFrame) -> tuple[str, CohortEstimate] | None:
    """Return the name and the estimate of the ICC of (images, readers); None without two images.

    It is ICC(2,1) of the images that all readers have a value for, if most are such images.
    Otherwise, it is ICC(1,1) of those with two values.
    """
    values = values.dropna(thresh=2).dropna(axis="columns", how="all")
    complete = values.dropna()
    if 2 * len(complete) > len(values):
        values = complete
    if len(values) < 2:
        return None
    *_, statistic = icc_statistics(values.to_numpy())
    icc = statistic.estimate(_patients(values), BOOTSTRAP)
    return statistic.name, reliability.allowing_for_skew(icc)


def model_icc(pairs: pd.DataFrame) -> CohortEstimate:
    """Return ICC(2,1) of `Quantity.beside_readers`. It holds for this model and these readers."""
    terms = reliability.two_way_icc_terms(pairs.to_numpy())
    statistic = Statistic("icc_2_1", terms, reliability.two_way_icc, is_expanded=True)
    return reliability.allowing_for_skew(statistic.estimate(_patients(pairs), BOOTSTRAP))


def estimate_bias(pairs: pd.DataFrame) -> CohortEstimate:
    """Return the mean difference of `Quantity.beside_readers`, with its interval."""
    return BOOTSTRAP.mean(pairs["value"] - pairs["reference"], _patients(pairs))


def limits_of_agreement(differences: pd.Series) -> tuple[float, float]:
    """Return the range that holds 95 % of the images' differences, if these are normal."""
    reach = _LIMIT_SDS * differences.std()
    return differences.mean() - reach, differences.mean() + reach


def _patients(values: pd.DataFrame | pd.Series) -> pd.Index:
    return values.index.get_level_values("patient_id")


def _icc_columns(name: str, icc: CohortEstimate) -> Row:
    return {"icc_form": name, **interval_columns("icc", icc)}


def _counts(estimate: CohortEstimate) -> Row:
    return {"num_cases": estimate.num_samples, "num_patients": estimate.num_patients}
