"""Group the marks that outline the same nodule, with at most one annotation per reader.

1. Two marks are linked if they share a voxel, or if their outlines come within one slice spacing of
   each other, in mm.
2. Marks of different readers that are connected by links, directly or indirectly, form a cluster. A
   cluster in which no reader has two marks is a nodule.
3. In other clusters, pieces by the same reader are merged first: two marks of a reader are pieces
   of one nodule if, among the other readers who overlap either, more than half have a single mark
   that covers both (contains at least half of the voxels of each). If two marks of a reader share
   voxels, that reader outlined one nodule twice, and the larger one is kept.
4. Then marks of different readers are merged along the links, best overlap first, as long as no
   reader gets two annotations; links refused for that reason are listed. A refused link is open if
   it is nearly as good as the best accepted one there; both nodules are then unresolved, unless
   config/overrides.csv decides.
"""

from itertools import combinations, pairwise, permutations
from typing import NamedTuple

import numpy as np
from scipy.cluster.hierarchy import DisjointSet

from quorum.core.errors import InputError
from quorum.datasets.lidc.marks import linked_pairs, mark_voxels, measure_overlap

# ASSUME: a mark covers a piece if it contains at least half of the piece's voxels, and a majority
# of the other readers decides what is a piece (our choice; the report counts the affected nodules)
MIN_HELD = 0.5
# ASSUME: a refused link is open if its IoU is at least 0.8 of that of the link by which one of its
# two marks was assigned (our choice: both options are then about equally good)
OPEN_SHARE = 0.8


class Decision(NamedTuple):
    """A decision about marks in one series."""

    decision: str  # joined_pieces, outlined_twice, refused_link or override
    annotation_ids: list  # for outlined_twice, the kept one first
    iou: float
    gap_mm: float
    is_open: bool  # a refused link that is nearly as good as an accepted one


class SeriesGroups(NamedTuple):
    """The nodules of one series: annotations by session (pieces joined by `+`), and decisions."""

    nodules: list
    is_unresolved: list
    decisions: list


def group_readers(marks: list, slice_z_mm, overrides=(), *, joins: bool = True) -> SeriesGroups:
    """Group the Marks of one series, whose slices' z is ascending.

    `overrides` has `together` or `apart`, and the annotations that were reviewed. Without `joins`,
    step 3 is skipped, to measure the effect of merging pieces.
    """
    marks = sorted(marks, key=lambda mark: mark.annotation_id)
    slice_z_mm = np.asarray(slice_z_mm, float)
    # ASSUME: outlines on neighbouring slices touch, so the reach is one slice spacing in mm
    # (measured: any reach from 0.7 to 3 mm gives the same number of nodules)
    reach_mm = float(np.median(np.diff(slice_z_mm))) if len(slice_z_mm) > 1 else 1.0
    pairs = linked_pairs(marks, reach_mm, slice_z_mm)
    place_of = {mark.annotation_id: place for place, mark in enumerate(marks)}
    # Marks of one reader aren't connected by their own link, only through other readers' marks.
    edges = [(i, j) for i, j in pairs if marks[i].session != marks[j].session]
    for action, ids in overrides:
        if action == "together":
            edges += pairwise(place_of[name] for name in ids if name in place_of)
    groups = SeriesGroups([], [], [])
    for places in connected(range(len(marks)), edges):
        members = [marks[place] for place in places]
        names = {mark.annotation_id for mark in members}
        decided = [(action, ids) for action, ids in overrides if len(names & set(ids)) > 1]
        if len({mark.session for mark in members}) == len(members) and not decided:
            by_session = sorted(members, key=lambda mark: mark.session)
            groups.nodules.append([mark.annotation_id for mark in by_session])
            groups.is_unresolved.append(False)
            continue
        own = {pair: gap for pair, gap in pairs.items() if set(pair) <= set(places)}
        links = {(places.index(i), places.index(j)): gap for (i, j), gap in own.items()}
        found = Cluster(members, links, slice_z_mm, decided).resolve(joins)
        for ours, more in zip(groups, found, strict=True):
            ours.extend(more)
    return groups


def connected(places, edges: list) -> list:
    """Return the places in tuples, each with all that edges connect."""
    sets = DisjointSet(places)
    for pair in edges:
        sets.merge(*pair)
    return [tuple(sorted(own)) for own in sets.subsets()]


class Cluster:
    """Linked marks in which some reader has two or more, to be separated.

    `links` has the gaps in mm of the linked pairs, by indices into `members`; `overrides` are those
    about these marks.
    """

    def __init__(self, members: list, links: dict, slice_z_mm, overrides: list):
        self.links, self.overrides, self.decisions = links, overrides, []
        self.names = [mark.annotation_id for mark in members]
        self.session = [mark.session for mark in members]
        self.voxels = [mark_voxels(mark, slice_z_mm) for mark in members]
        self.overlaps = {
            (i, j): measure_overlap(self.voxels[i], self.voxels[j])
            for i, j in permutations(range(len(members)), 2)
        }

    def resolve(self, joins: bool = True) -> SeriesGroups:
        """Return the nodules, which of them are unresolved, and the decisions."""
        places = list(range(len(self.names)))
        units = self.join_pieces(self.keep_larger(places)) if joins else [(k,) for k in places]
        groups, refused = self.join_readers(units)
        nodules = [
            ["+".join(self.names[k] for k in unit) for unit in sorted(group, key=self.session_of)]
            for group in groups
        ]
        is_unresolved = [not refused.isdisjoint(group) for group in groups]
        return SeriesGroups(nodules, is_unresolved, self.decisions)

    def session_of(self, unit: tuple) -> int:
        """Return the reader of a unit: one reader's pieces of a nodule, as a tuple of indices."""
        return self.session[unit[0]]

    def decide(self, decision: str, places, iou=np.nan, gap_mm=np.nan, is_open=False):
        """Record a decision."""
        names = [self.names[place] for place in places]
        self.decisions.append(Decision(decision, names, float(iou), float(gap_mm), is_open))

    def same_reader_pairs(self, places) -> list:
        """Return the pairs of indices whose marks are by the same reader."""
        return [(i, j) for i, j in combinations(places, 2) if self.session[i] == self.session[j]]

    def keep_larger(self, places) -> list:
        """Return the indices without the smaller of two overlapping marks by one reader."""
        dropped = set()
        for i, j in self.same_reader_pairs(places):
            iou = self.overlaps[i, j].iou
            if iou > 0 and not {i, j} & dropped:
                larger, smaller = (i, j) if len(self.voxels[i]) >= len(self.voxels[j]) else (j, i)
                dropped.add(smaller)
                self.decide("outlined_twice", (larger, smaller), iou, 0.0)
        return [place for place in places if place not in dropped]

    def join_pieces(self, places: list) -> list:
        """Return the units: tuples of indices, each with one reader's pieces of a nodule."""
        joined = []
        for i, j in self.same_reader_pairs(places):
            wanted = self.override_of((i,), (j,))
            if wanted == "together" or (wanted is None and self.are_pieces(i, j, places)):
                joined.append((i, j))
                self.decide("joined_pieces", (i, j), 0.0, self.links.get((i, j), np.nan))
        return sorted(connected(places, joined))

    def are_pieces(self, i: int, j: int, places: list) -> bool:
        """Return whether most other readers who overlap i or j cover both with a single mark."""
        others = [k for k in places if self.session[k] != self.session[i]]
        held = {k: [self.overlaps[piece, k].held for piece in (i, j)] for k in others}
        seen = {self.session[k] for k in others if max(held[k]) > 0}
        joiners = {self.session[k] for k in others if min(held[k]) >= MIN_HELD}
        return 2 * len(joiners) > len(seen)

    def override_of(self, first: tuple, second: tuple):
        """Return the reviewed decision about two units: `together`, `apart` or None."""
        ours, theirs = ({self.names[place] for place in unit} for unit in (first, second))
        for action, ids in self.overrides:
            if ours & set(ids) and theirs & set(ids):
                return action
        return None

    def unit_links(self, units: list) -> list:
        """Return (is_forced, IoU, gap, first, second) for units of two readers, best first."""
        links = []
        for first, second in combinations(units, 2):
            if self.session_of(first) == self.session_of(second):
                continue
            action = self.override_of(first, second)
            pairs = [tuple(sorted((i, j))) for i in first for j in second]
            gap_mm = min((self.links[pair] for pair in pairs if pair in self.links), default=np.inf)
            own = [np.unique(np.concatenate([self.voxels[k] for k in u])) for u in (first, second)]
            iou = measure_overlap(*own).iou
            if action == "apart":
                self.decide("override", first + second, iou, gap_mm)
            elif action == "together" or np.isfinite(gap_mm):
                links.append((action == "together", iou, gap_mm, first, second))
        return sorted(links, key=lambda link: (not link[0], -link[1], *link[2:]))

    def join_readers(self, units: list) -> tuple:
        """Return the groups of units, and those with an open refused link."""
        group_of, best, refused = {unit: [unit] for unit in units}, {}, set()
        for is_forced, iou, gap_mm, first, second in self.unit_links(units):
            ours, theirs = group_of[first], group_of[second]
            if ours is theirs:
                continue
            sessions = [self.session_of(unit) for unit in ours + theirs]
            is_apart = any(self.override_of(a, b) == "apart" for a in ours for b in theirs)
            if len(set(sessions)) < len(sessions) or is_apart:
                if is_forced:
                    raise InputError(
                        f"the override of {' '.join(self.names[k] for k in first + second)} would "
                        "give a nodule two annotations of a reader or contradicts another override",
                        "`together` with all pieces of a reader, or `apart`",
                        "correct config/overrides.csv",
                    )
                followed = [best[unit] for unit in (first, second) if unit in best]
                is_open = 0 < iou >= OPEN_SHARE * min(followed, default=0.0) and not is_apart
                self.decide("refused_link", first + second, iou, gap_mm, is_open)
                refused |= {first, second} if is_open else set()
                continue
            if is_forced:
                self.decide("override", first + second, iou, gap_mm)
            merged = ours + theirs
            group_of |= dict.fromkeys(merged, merged)
            # Links are sorted by IoU, so the first is the best.
            best = {first: iou, second: iou} | best
        return list({id(group): group for group in group_of.values()}.values()), refused
