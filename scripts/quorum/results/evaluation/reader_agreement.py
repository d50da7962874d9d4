"""Agreement between a cohort's readers by every measure, for all nodules and for strata."""

import functools
import itertools
from collections.abc import Iterator

import numpy as np
import pandas as pd

from quorum.agreement.measures import COMMON_MEASURES
from quorum.chest.rating_scales import RATING_GROUPS, SCALES
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.data.datasets.lidc.reader_nodules import ReaderStatus, join_annotations
from quorum.metrics import reliability
from quorum.metrics.bootstrap import Bootstrap, CohortEstimate
from quorum.metrics.intervals import proportion
from quorum.results.evaluation.table_one import CHARACTERISTICS, bin_numbers

_NOMINAL_RATINGS = ("internal_structure", "calcification")
_INVERTED_RATINGS = ("spiculation", "lobulation")
_SIZES = ("diameter_mm", "volume_mm3")
_DECIMALS = 6
_OVERALL = "all"
_INVERTED_NOTE = "scale reportedly inverted in about 100 early cases"
_EXISTENCE_NOTE = (
    "over pairs of readers of whom at least one marked it; no true negatives, so no kappa"
)
_STRATA = ("diameter_mm", "subtlety_median", "texture_median", "slice_spacing_mm")


def add_reader_values(
    nodules: pd.DataFrame, agreement: pd.DataFrame, annotations: pd.DataFrame, series: pd.DataFrame
) -> pd.DataFrame:
    """Return the table `nodules` with the further columns that `agreement_table` needs.

    These are each nodule's mean overlap over pairs of readers, its slice spacing, and the lists
    of its readers' diameters and volumes.
    """
    table = nodules.set_index("sample_id", drop=False).join(_mean_overlaps(agreement))
    slice_spacing_mm = series.set_index("series_uid")["slice_spacing_mm"].astype(float)
    table["slice_spacing_mm"] = table["series_uid"].map(slice_spacing_mm)

    readers = join_annotations(annotations, nodules["annotation_ids"].explode().tolist())
    for size in _SIZES:
        # One value per annotation, in the nodules' order; each nodule takes as many as it has.
        values = iter(readers[size].astype(float))
        lists = [list(itertools.islice(values, len(ids))) for ids in table["annotation_ids"]]
        table[f"{size}_values"] = pd.Series(lists, table.index, dtype=object)
    return table


def agreement_table(
    cohort: pd.DataFrame, all_nodules: pd.DataFrame, bootstrap: Bootstrap
) -> pd.DataFrame:
    """Return the table `reader_agreement`.

    Args:
        cohort: From `add_reader_values`.
        all_nodules: The table `nodules` of all that at least one reader marked. Agreement on
            detection can't be measured on a cohort that was selected by the number of readers.
        bootstrap: For the confidence intervals.
    """
    rows = []
    for stratum, level, nodules in _strata(cohort):
        names = {"stratum": stratum, "level": level}
        rows += [row | names for row in _stratum_rows(nodules, bootstrap)]
    names = {"stratum": _OVERALL, "level": _OVERALL}
    rows += [row | names for row in _detection_rows(all_nodules, bootstrap)]
    table = pd.DataFrame(rows, columns=column_names("reader_agreement"))
    return table.round(dict.fromkeys(("value", "low", "high"), _DECIMALS))


def _mean_overlaps(agreement: pd.DataFrame) -> pd.DataFrame:
    """Return each nodule's `COMMON_MEASURES`, averaged over pairs of readers, by `sample_id`."""
    pairs = agreement[agreement["kind"] == "pair"]
    return pairs.groupby("sample_id")[list(COMMON_MEASURES)].mean().astype(float)


def _strata(cohort: pd.DataFrame) -> Iterator[tuple[str, str, pd.DataFrame]]:
    """Yield the cohort's subgroups as (column, level, nodules), starting with the whole cohort.

    The levels are those of the models' tables. Levels without nodules are skipped.
    """
    yield _OVERALL, _OVERALL, cohort
    edges = {each.name: each.edges for each in CHARACTERISTICS}
    for column in _STRATA:
        if groups := RATING_GROUPS.get(column.removesuffix("_median")):
            levels = bin_numbers(cohort[column], groups.edges, groups.names)
        else:
            levels = bin_numbers(cohort[column], edges[column])
        for level, nodules in cohort.groupby(levels, observed=True):
            yield column, level, nodules


def _stratum_rows(nodules: pd.DataFrame, bootstrap: Bootstrap) -> Iterator[Row]:
    """Yield the readers' agreement on some nodules: overlap, alpha of ratings, ICC of sizes."""
    patients = nodules["patient_id"].to_numpy(str)
    for measure in COMMON_MEASURES:
        yield _row(measure, bootstrap.mean(nodules[measure], patients))
    yield _row("diversity", bootstrap.mean(1 - nodules["iou"], patients))
    for rating in SCALES:
        note = _INVERTED_NOTE if rating in _INVERTED_RATINGS else None
        yield _row(f"alpha_{rating}", _alpha_of_rating(nodules, rating, bootstrap), note)
    for size in _SIZES:
        yield _row(f"icc_{size}", _icc_of_size(nodules, size, bootstrap))


def _alpha_of_rating(nodules: pd.DataFrame, rating: str, bootstrap: Bootstrap) -> CohortEstimate:
    """Return Krippendorff's alpha of a rating, over the nodules that two readers or more rated."""
    patients = nodules["patient_id"].to_numpy(str)
    counts = reliability.value_counts(nodules[f"{rating}_values"].tolist(), SCALES[rating])
    has_pair = counts.sum(axis=1) > 1
    level: reliability.MeasurementLevel = "nominal" if rating in _NOMINAL_RATINGS else "ordinal"
    alpha = functools.partial(reliability.krippendorff_alpha, level=level)
    terms = reliability.coincidences(counts[has_pair])
    return reliability.estimate(terms, patients[has_pair], alpha, bootstrap)


def _icc_of_size(nodules: pd.DataFrame, size: str, bootstrap: Bootstrap) -> CohortEstimate:
    """Return the intraclass correlation of one of `_SIZES`, where two readers or more drew."""
    patients = nodules["patient_id"].to_numpy(str)
    terms = reliability.icc_terms(nodules[f"{size}_values"].tolist())
    has_pair = terms.any(axis=1)  # all terms are 0 for a nodule with fewer than two values
    icc = reliability.intraclass_correlation
    return reliability.estimate(terms[has_pair], patients[has_pair], icc, bootstrap)


def _detection_rows(nodules: pd.DataFrame, bootstrap: Bootstrap) -> Iterator[Row]:
    """Yield rows on how well the readers agree that a nodule exists.

    `existence_drawn` counts a reader who drew it as a nodule of at least 3 mm, and
    `existence_any_mark` one who marked it in any way. The latter needs each reader's status.
    `share_marked_by_<n>` is the share of the nodules that exactly n readers drew.
    """
    patients = nodules["patient_id"].to_numpy(str)
    num_outlining = nodules["num_annotations"].clip(upper=NUM_READERS).astype(int).tolist()
    statuses = [list(readers) for readers in nodules["reader_status"]]

    def agreement_on(num_marking: list[int], num_readers: list[int] | int) -> CohortEstimate:
        terms = reliability.marking_pairs(num_marking, num_readers)
        return reliability.estimate(terms, patients, reliability.share_both_marked, bootstrap)

    # A nodule's list of statuses is empty if it isn't known what each reader did.
    has_statuses = bool(statuses) and all(statuses)
    if has_statuses:
        num_readers = [len(readers) for readers in statuses]
        yield _row("existence_drawn", agreement_on(num_outlining, num_readers), _EXISTENCE_NOTE)
        any_mark = (ReaderStatus.MARKED, ReaderStatus.OTHER_MARK)
        num_marking = [sum(status in any_mark for status in readers) for readers in statuses]
        note = f"any mark counts, also a single point; {_EXISTENCE_NOTE}"
        yield _row("existence_any_mark", agreement_on(num_marking, num_readers), note)
    else:
        note = f"{_EXISTENCE_NOTE}; each annotation counts as a reader"
        yield _row("existence_drawn", agreement_on(num_outlining, NUM_READERS), note)

    for count in range(1, NUM_READERS + 1):
        share = proportion(np.equal(num_outlining, count), patients)
        yield _row(f"share_marked_by_{count}", share)


def _row(measure: str, estimate: CohortEstimate, note: str | None = None) -> Row:
    """Return a row of the table `reader_agreement`, without its stratum."""
    return estimate.as_row() | {"measure": measure, "note": note}
