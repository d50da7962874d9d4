"""Agreement between a cohort's readers by every measure, for all nodules and for strata."""

import functools
import itertools
from collections import Counter
from collections.abc import Iterator, Sequence

import numpy as np
import pandas as pd

from quorum.agreement.measures import COMMON_MEASURES
from quorum.chest.rating_scales import SCALES
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.data.datasets.lidc.ratings import NUM_READERS
from quorum.data.datasets.lidc.reader_nodules import ReaderStatus, join_annotations
from quorum.images.contours import SliceContour, contours_by_annotation
from quorum.metrics import reliability
from quorum.metrics.bootstrap import Bootstrap, CohortEstimate
from quorum.metrics.intervals import proportion

_NOMINAL_RATINGS = ("internal_structure", "calcification")
_INVERTED_RATINGS = ("spiculation", "lobulation")
_SIZES = ("diameter_mm", "volume_mm3")
# How many nodules with the best agreement are shown, and how many with the worst.
_NUM_EXTREMES = 6
_DECIMALS = 6
_OVERALL = "all"
_INVERTED_NOTE = "scale reportedly inverted in about 100 early cases"
_EXISTENCE_NOTE = (
    "over pairs of readers of whom at least one marked it; no true negatives, so no kappa"
)
# The upper limit of each level, inclusive.
_STRATA = {
    "diameter_mm": {
        "up to 6 mm": 6.0,
        "6 to 10 mm": 10.0,
        "10 to 20 mm": 20.0,
        "over 20 mm": np.inf,
    },
    "subtlety_median": {
        "subtle (1, 2)": 2.5,
        "moderate (3)": 3.5,
        "fairly obvious (4)": 4.5,
        "obvious (5)": np.inf,
    },
    "texture_median": {"ground glass (1, 2)": 2.5, "part solid (3, 4)": 4.5, "solid (5)": np.inf},
    "slice_spacing_mm": {"up to 1.25 mm": 1.25, "1.25 to 2 mm": 2.0, "over 2 mm": np.inf},
}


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


def extreme_contours(
    nodules: pd.DataFrame, agreement: pd.DataFrame, contours: pd.DataFrame, series: pd.DataFrame
) -> list[Row]:
    """Return the rows of `extremes`: contours of the nodules with the best and worst agreement.

    Nodules are ranked by the mean IoU over pairs of readers; those with a single reader are left
    out. The arguments are the tables of their names.
    """
    overlaps = _mean_overlaps(agreement)[["iou", "dice"]].dropna()
    ascending = overlaps.sort_values("iou", kind="stable").index
    extremes = {"most": ascending[::-1][:_NUM_EXTREMES], "least": ascending[:_NUM_EXTREMES]}
    nodules = nodules.set_index("sample_id")
    shown_ids = nodules.loc[[*extremes["most"], *extremes["least"]], "annotation_ids"].explode()
    contours_of = contours_by_annotation(contours, set(shown_ids))
    pixel_spacing_mm = dict(zip(series["series_uid"], series["pixel_spacing_mm"], strict=True))

    rows = []
    for kind, sample_ids in extremes.items():
        for rank, sample_id in enumerate(sample_ids, start=1):
            nodule = nodules.loc[sample_id]
            description = {
                "kind": kind,
                "rank": rank,
                "sample_id": sample_id,
                "patient_id": nodule["patient_id"],
                "mean_iou": overlaps.loc[sample_id, "iou"],
                "mean_dice": overlaps.loc[sample_id, "dice"],
                "diameter_mm": float(nodule["diameter_mm"]),
                "pixel_spacing_mm": float(pixel_spacing_mm[nodule["series_uid"]]),
            }
            readers = [contours_of[annotation_id] for annotation_id in nodule["annotation_ids"]]
            rows += [row | description for row in _slice_rows(readers, nodule["center_z_mm"])]
    return rows


def _mean_overlaps(agreement: pd.DataFrame) -> pd.DataFrame:
    """Return each nodule's `COMMON_MEASURES`, averaged over pairs of readers, by `sample_id`."""
    pairs = agreement[agreement["kind"] == "pair"]
    return pairs.groupby("sample_id")[list(COMMON_MEASURES)].mean().astype(float)


def _strata(cohort: pd.DataFrame) -> Iterator[tuple[str, str, pd.DataFrame]]:
    """Yield the cohort's subgroups as (column, level, nodules), starting with the whole cohort.

    A level is a range of a column's values in `_STRATA`. Levels without nodules are skipped.
    """
    yield _OVERALL, _OVERALL, cohort
    for column, limits in _STRATA.items():
        edges = [-np.inf, *limits.values()]
        levels = pd.cut(cohort[column].astype(float), edges, labels=list(limits))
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


def _slice_rows(readers: Sequence[Sequence[SliceContour]], center_z_mm: float) -> list[Row]:
    """Return rows of `extremes` for the contours in the slice that most readers drew in.

    Of several such slices, it takes the one nearest to `center_z_mm`, and of two such, the lower.
    """
    num_readers_by_z: Counter[float] = Counter()
    for contours in readers:
        num_readers_by_z.update({contour.z_mm for contour in contours})
    shown_z_mm = max(
        sorted(num_readers_by_z),
        key=lambda z_mm: (num_readers_by_z[z_mm], -abs(z_mm - center_z_mm)),
    )
    return [
        {
            "z_mm": float(shown_z_mm),
            "reader": reader,
            "is_inclusion": contour.is_inclusion,
            "rows": contour.rows.tolist(),
            "columns": contour.columns.tolist(),
        }
        for reader, contours in enumerate(readers, start=1)
        for contour in contours
        if contour.z_mm == shown_z_mm
    ]
