"""A detector's held-out results on LUNA16's nodules in their cubes, beside another detector's."""

from dataclasses import dataclass

import pandas as pd

from quorum.core.arrays import BoolArray
from quorum.data.datasets.luna16.tables import COORDINATES
from quorum.data.download.node21 import series_of
from quorum.learning.tasks.detection.calibration import LISTING_RATE
from quorum.learning.tasks.detection.froc import Luna16Tables, Matches, hit_matrix, match_candidates
from quorum.learning.tasks.detection.measures import (
    as_luna16,
    candidate_outcomes,
    find_outcomes,
    nodule_groups,
    threshold_at,
)
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.intervals import proportion


@dataclass(frozen=True)
class GroupSensitivity:
    """The share of a group of nodules that each detector lists, with intervals over patients."""

    name: str
    num_nodules: int
    ours: Estimate
    peer: Estimate
    difference: Estimate


@dataclass(frozen=True)
class RealNoduleFigures:
    """What the model card says of a detector."""

    groups: list[GroupSensitivity]
    """All nodules, then those of each size and texture."""
    num_scans: int
    """The whole scans with complete marks."""
    num_false_positives: int
    """In those scans. The peer's threshold gives the same rate in all of its own scans."""
    num_on_marks: int
    """Their other listed candidates: on nodules, and on the findings that LUNA16 excludes."""
    peer_in_same_scans: float
    """The peer's sensitivity if its threshold comes from our scans alone."""
    at_one_per_scan: float
    """Our sensitivity at one false positive per scan, with one threshold from all scored scans."""
    peer_at_one_per_scan: float
    """The peer's at that rate in all of its scans."""
    both_ways: pd.DataFrame
    """The scores `cube` and `scan`, and the `threshold`, of each nodule that is in both."""


def compare_on_cubes(detections: pd.DataFrame, peer: Luna16Tables) -> RealNoduleFigures:
    """Return what a detector lists if each fold's threshold is fixed on the other folds.

    Args:
        detections: Table `detections` of one seed, with at least two folds of `cubes_and_lungs`.
        peer: Another detector's candidates, with LUNA16's reference.
    """
    thresholds = {}
    for fold in detections["fold"].unique():
        others = as_luna16(detections[detections["fold"] != fold], "network")
        thresholds[fold] = threshold_at(match_candidates(others), LISTING_RATE)
    tables = as_luna16(detections.assign(threshold=detections["fold"].map(thresholds)), "network")
    listed = tables.candidates.query("probability >= threshold")
    outcomes = candidate_outcomes(tables._replace(candidates=listed[~listed["is_cube"]]))
    num_false = int((outcomes == "false_positive").sum())
    scans = list(detections.loc[~detections["is_cube"], "sample_id"].unique())
    rate = num_false / len(scans)

    in_series = tables.nodules.assign(seriesuid=tables.nodules["sample_id"].map(series_of))
    peer_matches = match_candidates(peer)
    nodules = tables.nodules.assign(
        ours=find_outcomes(listed, tables.nodules).is_found,
        peer=_is_found(peer, in_series, peer_matches, rate),
    )
    groups = [_sensitivity("all", nodules)]
    for grouping in nodule_groups(nodules):
        by_group = nodules.groupby(grouping, observed=True)
        groups += [_sensitivity(str(name), rows) for name, rows in by_group]

    in_same_scans = match_candidates(peer._replace(series_uids=scans))
    return RealNoduleFigures(
        groups=groups,
        num_scans=len(scans),
        num_false_positives=num_false,
        num_on_marks=len(outcomes) - num_false,
        peer_in_same_scans=float(_is_found(peer, in_series, in_same_scans, rate).mean()),
        at_one_per_scan=float(_is_found(tables, nodules, match_candidates(tables), 1).mean()),
        peer_at_one_per_scan=float(_is_found(peer, in_series, peer_matches, 1).mean()),
        both_ways=_both_ways(tables.candidates, in_series[in_series["seriesuid"].isin(scans)]),
    )


def _is_found(
    detector: Luna16Tables, nodules: pd.DataFrame, matches: Matches, rate: float
) -> BoolArray:
    """Return which nodules a detector lists at the threshold that gives `matches` this rate."""
    return find_outcomes(detector.candidates, nodules, threshold_at(matches, rate)).is_found


def _sensitivity(name: str, nodules: pd.DataFrame) -> GroupSensitivity:
    ours = nodules["ours"].astype(float)
    peer = nodules["peer"].astype(float)
    patients = nodules["patient_id"]
    return GroupSensitivity(
        name=name,
        num_nodules=len(nodules),
        ours=proportion(ours, patients),
        peer=proportion(peer, patients),
        difference=Bootstrap().mean(ours - peer, patients),
    )


def _both_ways(candidates: pd.DataFrame, nodules: pd.DataFrame) -> pd.DataFrame:
    def best_score(sample_id: str, row: int) -> float:
        in_sample = candidates[candidates["sample_id"] == sample_id]
        is_hit = hit_matrix(in_sample[COORDINATES].to_numpy(float), nodules.iloc[[row]])[:, 0]
        return float(in_sample["probability"].to_numpy(float)[is_hit].max(initial=0))

    return nodules[["threshold"]].assign(
        cube=[best_score(name, row) for row, name in enumerate(nodules["sample_id"])],
        scan=[best_score(name, row) for row, name in enumerate(nodules["seriesuid"])],
    )
