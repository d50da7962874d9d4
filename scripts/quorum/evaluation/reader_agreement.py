"""Agreement between a cohort's readers by every measure, for all nodules and for strata.

Krippendorff's alpha and ICC(1,1) are functions of sums over nodules, so a resample of patients only
needs a weighted sum. Tests compare them with the libraries krippendorff and pingouin.
Source: Krippendorff 2011, Computing Krippendorff's alpha-reliability; Shrout and Fleiss 1979, doi
10.1037/0033-2909.86.2.420, case 1.
"""

from collections import Counter
from functools import partial
from itertools import islice

import numpy as np
import pandas as pd

from quorum.core.bootstrap import bootstrap_mean, interval
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.ratings import SCALES
from quorum.images.contours import contours_by_annotation

NOMINAL = ("internal_structure", "calcification")
FLAGGED = ("spiculation", "lobulation")
SIZES = ("diameter_mm", "volume_mm3")
OVERLAPS = ("dice", "iou", "hd95_mm", "assd_mm")
NUM_READERS = 4
NUM_EXTREMES = 6  # number of nodules with the best and worst agreement to show
FLAG_NOTE = "scale reportedly inverted in about 100 early cases; see compare_ratings"
EXISTS_NOTE = "over pairs of readers of whom at least one marked it; no true negatives, so no kappa"
# Upper limits of the strata; the last one is open.
STRATA = {
    "diameter_mm": ((6.0, "up to 6 mm"), (10.0, "6 to 10 mm"), (20.0, "10 to 20 mm"),
                    (np.inf, "over 20 mm")),
    "subtlety_median": ((2.5, "subtle (1, 2)"), (3.5, "moderate (3)"), (4.5, "fairly obvious (4)"),
                        (np.inf, "obvious (5)")),
    "texture_median": ((2.5, "ground glass (1, 2)"), (4.5, "part solid (3, 4)"),
                       (np.inf, "solid (5)")),
    "slice_spacing_mm": ((1.25, "up to 1.25 mm"), (2.0, "1.25 to 2 mm"), (np.inf, "over 2 mm")),
}  # fmt: skip


def summarize(frame: pd.DataFrame, all_nodules, **draws) -> pd.DataFrame:
    """Return the table reader_agreement of the nodules in `nodule_frame`.

    `all_nodules` are those that at least one reader marked: agreement on detection can't be
    measured on a cohort selected by the number of readers. `draws` are the bootstrap's options.
    """
    found = [(names, measures(part, draws)) for *names, part in strata_of(frame)]
    found.append((("all", "all"), existence(all_nodules, draws)))
    rows = [
        {"measure": name, "stratum": stratum, "level": level, **row}
        for (stratum, level), by_measure in found
        for name, row in by_measure.items()
    ]
    frame = pd.DataFrame(rows, columns=column_names("reader_agreement"))
    return frame.round(dict.fromkeys(("value", "low", "high"), 6))


def nodule_frame(nodules, agreement, annotations, series) -> pd.DataFrame:
    """Return one row per nodule: its mean overlaps, strata, and lists of the readers' values.

    The annotations are in the nodules' order.
    """
    means = agreement[agreement["kind"] == "pair"].groupby("sample_id")[list(OVERLAPS)].mean()
    spacing = series.set_index("series_uid")["slice_spacing_mm"].astype(float)
    frame = nodules.set_index("sample_id", drop=False).join(means.astype(float))
    frame["slice_spacing_mm"] = frame["series_uid"].map(spacing)
    for name in SIZES:
        values = iter(annotations[name].astype(float))
        lists = [list(islice(values, len(names))) for names in frame["annotation_ids"]]
        frame[f"{name}_values"] = pd.Series(lists, frame.index, dtype=object)
    return frame


def strata_of(frame: pd.DataFrame):
    """Yield stratum, level and nodules, for all of them and for each non-empty stratum."""
    yield "all", "all", frame
    for column, edges in STRATA.items():
        limits, levels = zip(*edges, strict=True)
        found = pd.cut(frame[column].astype(float), [-np.inf, *limits], labels=levels)
        for level, part in frame.groupby(found, observed=True):
            yield column, level, part


def measures(part: pd.DataFrame, draws: dict) -> dict:
    """Return each measure for one stratum, as rows without their stratum."""
    patients = part["patient_id"].to_numpy(str)
    found = {name: bootstrap_mean(part[name], patients, **draws) for name in OVERLAPS}
    found["diversity"] = bootstrap_mean(1 - part["iou"], patients, **draws)
    for rating, scale in SCALES.items():
        counts = value_counts(part[f"{rating}_values"].tolist(), scale)
        rated = counts.sum(axis=1) > 1
        alpha = partial(alpha_of, level="nominal" if rating in NOMINAL else "ordinal")
        pairs, note = coincidences(counts[rated]), FLAG_NOTE if rating in FLAGGED else None
        found[f"alpha_{rating}"] = with_interval(pairs, patients[rated], alpha, draws, note)
    for name in SIZES:
        sums = mean_square_sums(part[f"{name}_values"].tolist())
        rated = sums[:, 0] > 0
        found[f"icc_{name}"] = with_interval(sums[rated], patients[rated], icc_of, draws)
    return found


def with_interval(terms, patients, statistic, draws: dict, note: str | None = None) -> dict:
    """Return a statistic of the nodules' summed terms, its interval, and the numbers behind it."""
    low, high = interval(terms, patients, statistic, **draws)
    size = {"num_nodules": len(terms), "num_patients": len(set(patients)), "note": note}
    return {"value": float(statistic(terms.sum(axis=0))), "low": low, "high": high, **size}


def existence(nodules: pd.DataFrame, draws: dict) -> dict:
    """Return the agreement on whether there is a nodule of at least 3 mm, or any mark."""
    patients = nodules["patient_id"].to_numpy(str)
    statuses = [list(status) for status in nodules["reader_status"]]
    has_sessions = bool(len(statuses)) and all(statuses)
    readers = [len(status) if has_sessions else NUM_READERS for status in statuses]
    marked = nodules["num_annotations"].clip(upper=NUM_READERS).astype(int).tolist()
    note = EXISTS_NOTE if has_sessions else f"{EXISTS_NOTE}; each annotation counts as a reader"
    terms = marking_pairs(marked, readers)
    found = {"existence_outlined": with_interval(terms, patients, both_share, draws, note)}
    if has_sessions:
        seen = [sum(value in (1, 3) for value in status) for status in statuses]
        note = f"any mark counts, also a single point; {EXISTS_NOTE}"
        terms = marking_pairs(seen, readers)
        found["existence_any_mark"] = with_interval(terms, patients, both_share, draws, note)
    for count in range(1, NUM_READERS + 1):
        is_so = np.equal(marked, count)
        found[f"share_marked_by_{count}"] = bootstrap_mean(is_so, patients, **draws)
    return found


def extreme_outlines(nodules, agreement, contours, series) -> pd.DataFrame:
    """Return the table extremes: outlines in the slice that most readers outlined.

    Ties go to the slice nearest to the nodule's centre. Nodules are ranked by the mean IoU over
    pairs of readers; those with a single reader are left out.
    """
    pairs = agreement[agreement["kind"] == "pair"]
    means = pairs.groupby("sample_id")[["iou", "dice"]].mean().astype(float).dropna()
    ranked = means.sort_values("iou", kind="stable")
    least, most = ranked.index[:NUM_EXTREMES], ranked.index[::-1][:NUM_EXTREMES]
    spacing_of = dict(zip(series["series_uid"], series["pixel_spacing_mm"], strict=True))
    nodules = nodules.set_index("sample_id", drop=False)
    wanted = nodules.loc[[*most, *least], "annotation_ids"].explode()
    outlines = contours_by_annotation(contours, set(wanted))
    rows = []
    for kind, chosen in (("most", most), ("least", least)):
        for rank, sample_id in enumerate(chosen, 1):
            nodule = nodules.loc[sample_id]
            head = (kind, rank, sample_id, nodule["patient_id"], *means.loc[sample_id])
            head += (float(nodule["diameter_mm"]), float(spacing_of[nodule["series_uid"]]))
            readers = [outlines[name] for name in nodule["annotation_ids"]]
            z_mm = shown_slice(readers, float(nodule["center_z_mm"]))
            for reader, own in enumerate(readers, 1):
                for outline in own:
                    if outline.z_mm == z_mm:
                        points = outline.rows.tolist(), outline.columns.tolist()
                        rows.append((*head, z_mm, reader, outline.is_inclusion, *points))
    return pd.DataFrame(rows, columns=column_names("extremes"))


def shown_slice(readers: list, center_z_mm: float) -> float:
    """Return the z of the slice that most readers outlined; on a tie, nearest to the centre."""
    counts = Counter(z_mm for own in readers for z_mm in {outline.z_mm for outline in own})
    return float(max(sorted(counts), key=lambda z_mm: (counts[z_mm], -abs(z_mm - center_z_mm))))


def value_counts(values: list, scale: tuple) -> np.ndarray:
    """Return how often each value of a scale was given to each nodule: int (nodules, scale).

    `values` has one list per nodule; nan and values out of range are left out.
    """
    counts = [given.count(value) for given in values for value in scale]
    return np.array(counts, int).reshape(len(values), len(scale))


def coincidences(counts: np.ndarray) -> np.ndarray:
    """Return each nodule's coincidence matrix: pairs of values from two readers, over m - 1.

    Their shape is (nodules, values, values). Nodules with fewer than two values have no pairs.
    """
    counts = np.asarray(counts, float)
    given = counts.sum(axis=1)
    pairs = counts[:, :, None] * counts[:, None, :]
    place = np.arange(counts.shape[1])
    pairs[:, place, place] -= counts
    share = np.divide(1.0, given - 1, out=np.zeros_like(given), where=given > 1)
    return pairs * share[:, None, None]


@np.errstate(invalid="ignore", divide="ignore")
def alpha_of(matrix: np.ndarray, level: str) -> np.ndarray:
    """Return Krippendorff's alpha of coincidence matrices, shape (..., values, values).

    The level is `ordinal` or `nominal`. nan if no disagreement is expected.
    """
    marginal = matrix.sum(axis=-1)
    total = marginal.sum(axis=-1)
    if level == "nominal":
        distance = 1.0 - np.eye(matrix.shape[-1])
    else:
        # Ordinal: squared number of values in between, counting half of both ends.
        middle = np.cumsum(marginal, axis=-1) - marginal / 2
        distance = (middle[..., :, None] - middle[..., None, :]) ** 2
    observed = (matrix * distance).sum(axis=(-2, -1))
    due = (marginal[..., :, None] * marginal[..., None, :] * distance).sum(axis=(-2, -1))
    return 1.0 - (total - 1) * observed / due


def mean_square_sums(values: list) -> np.ndarray:
    """Return the terms of ICC(1,1) per nodule: (1, n, n squared, n mean, n mean squared, SSW).

    Nodules with fewer than two values are all zeros, because they say nothing about agreement.
    """
    sums = np.zeros((len(values), 6))
    for nodule, given in enumerate(values):
        given = np.asarray(given, float)
        given = given[np.isfinite(given)]
        if len(given) < 2:
            continue
        count, mean = len(given), given.mean()
        within = ((given - mean) ** 2).sum()
        sums[nodule] = (1, count, count**2, count * mean, count * mean**2, within)
    return sums


@np.errstate(invalid="ignore", divide="ignore")
def icc_of(sums: np.ndarray) -> np.ndarray:
    """Return ICC(1,1) of summed `mean_square_sums`; one-way random, as readers differ by scan.

    Unequal numbers of readers are handled by the usual average k0 (equal to Shrout and Fleiss's k
    if all are equal). nan with fewer than two nodules.
    """
    nodules, count, squares, first, second, within = np.moveaxis(np.asarray(sums, float), -1, 0)
    between = (second - first**2 / count) / (nodules - 1)
    within = within / (count - nodules)
    k0 = (count - squares / count) / (nodules - 1)
    return (between - within) / (between + (k0 - 1) * within)


def marking_pairs(num_marked, num_readers) -> np.ndarray:
    """Return how many pairs of readers both marked each nodule, and how many at least one: (n, 2).

    Takes the numbers of readers who marked each nodule, and of readers of its series.
    """
    marked, readers = np.asarray(num_marked, float), np.asarray(num_readers, float)
    both = marked * (marked - 1) / 2
    return np.column_stack([both, both + marked * (readers - marked)])


@np.errstate(invalid="ignore", divide="ignore")
def both_share(sums: np.ndarray) -> np.ndarray:
    """Return in how many of the pairs in which one reader marked a nodule both did, from sums.

    Places that nobody marked are unknown, so kappa and alpha can't be computed.
    """
    return sums[..., 0] / sums[..., 1]
