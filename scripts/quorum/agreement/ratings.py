"""Agreement on the classes and ratings in a user's table."""

import functools
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.agreement.scales import Scale, read_scales
from quorum.agreement.subgroups import list_subgroups
from quorum.cases.data_set import RATING_KEYS
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.tables import Row
from quorum.metrics import reliability
from quorum.metrics.bootstrap import Bootstrap, CohortEstimate
from quorum.names.files import natural_order


class Statistic(NamedTuple):
    """A statistic with each case's terms, as `reliability.estimate` takes them."""

    name: str
    terms: FloatArray
    function: Callable[[FloatArray], FloatArray]
    resampled: Callable[[FloatArray], FloatArray] | None = None
    is_expanded: bool = False

    def estimate(self, patients: pd.Index, bootstrap: Bootstrap) -> CohortEstimate:
        """Return its value and interval."""
        return reliability.estimate(
            self.terms,
            patients,
            self.function,
            bootstrap,
            self.resampled,
            is_expanded=self.is_expanded,
        )


def compare_ratings(
    table: pd.DataFrame,
    patient_by_case: Mapping[str, str],
    bootstrap: Bootstrap,
    stated_scales: Sequence[str] = (),
    subgroups: Mapping[str, Collection[str]] | None = None,
) -> list[Row]:
    """Return the rows of the table `compared_ratings`.

    Agreement between readers is that of their first readings.

    Args:
        table: The `ratings` of a stated data set.
        patient_by_case: For a table without patients. Any other case is a patient of its own.
        bootstrap: For the intervals.
        stated_scales: The setting `scale`.
        subgroups: The cases of further subgroups, by label.

    Raises:
        InputError: If a column's scale is unclear, or it can't be compared.
    """
    if "patient" not in table:
        table = table.assign(patient=[patient_by_case.get(case, case) for case in table["case"]])
    if "repeat" in table:
        table = table.sort_values(
            "repeat", key=lambda texts: texts.map(natural_order), kind="stable"
        )
    table = table.assign(repeat=table.groupby(["case", "reader"]).cumcount())
    scales, groups = read_scales(table.drop(columns=RATING_KEYS), table["reader"], stated_scales)
    patients = dict(zip(table["case"], table["patient"], strict=True))
    columns = table.groupby("case")[groups].first()
    subgroups = {**(subgroups or {}), **list_subgroups(columns, patients)}

    rows: list[Row] = []
    for rating, scale in scales.items():
        rated = table[RATING_KEYS].assign(value=scale.values)
        first = rated[rated["repeat"] == 0]
        between = first.pivot(index=["case", "patient"], columns="reader", values="value")
        within = rated.pivot(index=["case", "patient", "reader"], columns="repeat", values="value")
        parts = {("between", None): between, ("within", None): within} | {
            ("between", label): between[between.index.isin(cases, level="case")]
            for label, cases in subgroups.items()
        }
        rating_rows = [
            row | {"rating": rating, "readers": readers, "subgroup": subgroup}
            for (readers, subgroup), ratings in parts.items()
            for row in _estimates(ratings, scale, bootstrap)
        ]
        if not rating_rows:
            what = (
                f"in the column {rating} of the ratings, no case was rated twice, so agreement "
                "can't be measured"
            )
            raise InputError(
                what,
                "cases that two readers have rated",
                "add a second reader's ratings to that column, or remove the column from the CSV "
                "that you passed as --ratings",
            )
        rows += rating_rows
    return rows


def icc_statistics(values: FloatArray) -> Iterator[Statistic]:
    """Yield ICC(1,1) of values (cases, readers), and ICC(2,1) if no value is missing."""
    if len(values) < 2:
        return
    one_way_terms = reliability.icc_terms(list(values))
    yield Statistic("icc_1_1", one_way_terms, reliability.intraclass_correlation, is_expanded=True)
    if np.isfinite(values).all():
        terms = reliability.two_way_icc_terms(values)
        resampled = reliability.two_way_icc_of_any_readers
        yield Statistic("icc_2_1", terms, reliability.two_way_icc, resampled, is_expanded=True)


def _estimates(ratings: pd.DataFrame, scale: Scale, bootstrap: Bootstrap) -> Iterator[Row]:
    """Yield a row per statistic of the `Scale.values` (cases, readers or readings)."""
    ratings = ratings.dropna(thresh=2).dropna(axis="columns", how="all")
    if ratings.empty:
        return
    values = ratings.to_numpy(float)
    statistics = list(_class_statistics(values, scale)) if scale.classes else []
    if scale.is_numeric:
        terms = reliability.interval_alpha_terms(values)
        statistics.append(Statistic("alpha_interval", terms, reliability.interval_alpha))
        statistics += icc_statistics(values)
    for statistic in statistics:
        yield {
            "scale": scale.describe(),
            "statistic": statistic.name,
            **statistic.estimate(ratings.index.get_level_values("patient"), bootstrap).as_row(),
            "num_cases": ratings.index.get_level_values("case").nunique(),
            "num_readers": ratings.shape[1],
        }


def _class_statistics(values: FloatArray, scale: Scale) -> Iterator[Statistic]:
    positions = np.array(list(scale.classes.values()))
    # (cases, readers, classes). A missing value matches nothing.
    choices = (values[..., None] == positions).astype(float)
    pairs = reliability.coincidences(choices.sum(axis=1).astype(int))
    yield Statistic("observed_agreement", pairs, reliability.observed_agreement)
    has_two = choices.shape[1] == 2
    table = choices[:, 0, :, None] * choices[:, 1, None, :] if has_two else pairs
    yield Statistic("cohen_kappa" if has_two else "fleiss_kappa", table, reliability.kappa)
    yield Statistic("gwet_ac1", pairs, reliability.gwet_ac1)
    alpha = reliability.krippendorff_alpha
    yield Statistic("alpha_nominal", pairs, functools.partial(alpha, level="nominal"))
    if scale.kind == "ordinal":
        steps = np.abs(positions[:, None] - positions)
        for name, distances in (("linear_kappa", steps), ("quadratic_kappa", steps**2)):
            yield Statistic(name, table, functools.partial(reliability.kappa, distances=distances))
        yield Statistic("alpha_ordinal", pairs, functools.partial(alpha, level="ordinal"))
