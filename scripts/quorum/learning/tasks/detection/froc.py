"""Score detections by LUNA16's rules: the hits and false positives of `metrics.froc`.

The tables have LUNA16's columns: `seriesuid`, `COORDINATES` (LPS) [mm], and `probability` for
candidates or `diameter_mm` for nodules.

Source: Setio 2017, doi 10.1016/j.media.2017.06.015, and the challenge's evaluation script.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.chest.peaks import MAX_CANDIDATES
from quorum.core.arrays import BoolArray, FloatArray
from quorum.data.datasets.luna16.tables import COORDINATES, UNKNOWN_DIAMETER_MM
from quorum.metrics.froc import Detections


class Luna16Tables(NamedTuple):
    """What a detector reported, and what it should have found."""

    candidates: pd.DataFrame
    nodules: pd.DataFrame
    excluded: pd.DataFrame
    """Findings that count neither way: a candidate on one is no hit, and no false positive."""
    series_uids: list[str]
    """All scans, including those without a candidate or a nodule."""
    cubes: frozenset[str] = frozenset()
    """Those of `series_uids` that only show a nodule. False positives aren't counted in them."""


@dataclass
class MatchCounts:
    """What became of the candidates and nodules of all scans."""

    candidates: int = 0
    """Candidates within the limit per scan."""
    excluded: int = 0
    """Candidates on excluded findings."""
    double: int = 0
    """Hits on a nodule that a more probable candidate hits too."""
    over_limit: int = 0
    """Candidates beyond `MAX_CANDIDATES`."""
    true_positives: int = 0
    false_positives: int = 0
    false_negatives: int = 0
    other_series: int = 0
    """Candidates in scans that aren't listed."""


@dataclass(frozen=True)
class Matches(Detections):
    """The candidates of all scans, matched with their nodules."""

    counts: MatchCounts


def match_candidates(tables: Luna16Tables) -> Matches:
    """Match each scan's candidates with its nodules. A nodule gets its highest probability."""
    scans = zip(
        _split_by_scan(tables.candidates, tables.series_uids),
        _split_by_scan(tables.nodules, tables.series_uids),
        _split_by_scan(tables.excluded, tables.series_uids),
        strict=True,
    )
    is_whole = np.array([uid not in tables.cubes for uid in tables.series_uids], bool)
    counts = MatchCounts()
    rows: list[tuple[int, float, bool]] = []
    num_nodules = []
    for scan, (candidates, nodules, excluded) in enumerate(scans):
        kept = candidates[_is_within_limit(candidates["probability"].to_numpy(float))]
        positions_mm = _positions_mm(kept)
        probabilities = kept["probability"].to_numpy(float)

        hits = hit_matrix(positions_mm, nodules)
        is_miss = ~hits.any(axis=1)
        is_excluded = is_miss & hit_matrix(positions_mm, excluded).any(axis=1)
        true_positives = [probabilities[is_hit].max() for is_hit in hits.T if is_hit.any()]
        false_positives = probabilities[is_miss & ~is_excluded & is_whole[scan]]
        rows += [(scan, probability, True) for probability in true_positives]
        rows += [(scan, probability, False) for probability in false_positives]
        num_nodules.append(len(nodules))

        counts.candidates += len(kept)
        counts.excluded += int(is_excluded.sum())
        counts.double += int(hits.sum()) - len(true_positives)
        counts.over_limit += len(candidates) - len(kept)
        counts.true_positives += len(true_positives)
        counts.false_positives += len(false_positives)
        counts.false_negatives += len(nodules) - len(true_positives)

    counts.other_series = int((~tables.candidates["seriesuid"].isin(tables.series_uids)).sum())
    detections = pd.DataFrame(rows, columns=["scan", "probability", "is_hit"])
    detections = detections.astype({"scan": int, "probability": float, "is_hit": bool})
    return Matches(detections, np.array(num_nodules), is_whole, counts)


def hit_matrix(positions_mm: FloatArray, findings: pd.DataFrame) -> BoolArray:
    """Return which positions (n, 3) are within which findings' radius: (positions, findings).

    A negative diameter means that it is unknown.
    """
    diameter_mm = findings["diameter_mm"].to_numpy(float)
    radius_mm = np.where(diameter_mm < 0, UNKNOWN_DIAMETER_MM, diameter_mm) / 2
    offsets_mm = positions_mm[:, None] - _positions_mm(findings)
    is_hit: BoolArray = (offsets_mm**2).sum(axis=2) < radius_mm**2
    return is_hit


def _split_by_scan(table: pd.DataFrame, series_uids: list[str]) -> list[pd.DataFrame]:
    rows_by_uid = dict(list(table.groupby("seriesuid")))
    no_rows = table.iloc[:0]
    return [rows_by_uid.get(uid, no_rows) for uid in series_uids]


def _is_within_limit(probabilities: FloatArray) -> BoolArray:
    """Return which of a scan's candidates (n,) are among its `MAX_CANDIDATES` most probable.

    Candidates that tie with the first one beyond the limit are left out too.
    """
    if len(probabilities) <= MAX_CANDIDATES:
        return np.ones(len(probabilities), bool)
    first_beyond_limit = np.sort(probabilities)[::-1][MAX_CANDIDATES]
    is_above: BoolArray = probabilities > first_beyond_limit
    return is_above


def _positions_mm(rows: pd.DataFrame) -> FloatArray:
    # Selecting a list of columns takes several times as long, and this runs thrice for each scan.
    return np.column_stack([rows[name].to_numpy(float) for name in COORDINATES])
