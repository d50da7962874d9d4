"""Group the marks of the same nodule, with at most one annotation per reader.

1. Two marks are linked if they share a voxel, or if their contours come within one slice spacing of
   each other, in mm.
2. Marks of different readers that are connected by links, directly or indirectly, form a cluster. A
   cluster in which no reader has two marks is a nodule.
3. In other clusters, each reader's fragments are merged first: two marks of a reader are fragments
   of one nodule if, among the other readers who overlap either, more than half have a single mark
   that covers both (contains at least half of the voxels of each). If two marks of a reader share
   voxels, that reader drew one nodule twice, and the larger one is kept.
4. Then marks of different readers are merged along the links, best overlap first, as long as no
   reader gets two annotations; links refused for that reason are listed. A refused link is open if
   it is nearly as good as the best accepted one there; both nodules are then unresolved, unless
   config/overrides.csv decides.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import combinations, pairwise, permutations, product
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import FloatArray, IntArray
from quorum.core.errors import InputError
from quorum.data.datasets.lidc.marks import Links, Mark, find_links, mark_voxels, measure_overlap

# ASSUME: a mark covers a fragment if it contains at least half of its voxels, and a majority of the
# other readers decides what is a fragment (our choice; the report counts the affected nodules)
_MIN_COVERED_SHARE = 0.5
# ASSUME: a refused link is open if its IoU is at least 0.8 of that of the link by which one of its
# two marks was assigned (our choice: both options are then about equally good)
_OPEN_IOU_RATIO = 0.8

Action: TypeAlias = Literal["together", "apart"]
DecisionKind: TypeAlias = Literal["joined_pieces", "drawn_twice", "refused_link", "override"]
_Unit: TypeAlias = tuple[int, ...]
"""One reader's fragments of one nodule, as indices of marks. Most units have a single fragment."""


class Override(NamedTuple):
    """A reviewer's verdict that some annotations belong together, or apart."""

    action: Action
    annotation_ids: list[str]


class Decision(NamedTuple):
    """A decision about some marks of one series.

    Attributes:
        decision: What was decided.
        annotation_ids: The marks; for `drawn_twice`, the kept one is first.
        iou: Their overlap.
        gap_mm: The distance between their contours.
        is_open: Whether it is a refused link that is nearly as good as an accepted one.
    """

    decision: DecisionKind
    annotation_ids: list[str]
    iou: float
    gap_mm: float
    is_open: bool


@dataclass
class SeriesGroups:
    """The nodules of one series.

    Attributes:
        nodules: Each nodule's annotation ids, ordered by session; fragments are joined by `+`.
        is_unresolved: Whether each nodule has an open link.
        decisions: All decisions on the way.
    """

    nodules: list[list[str]] = field(default_factory=list)
    is_unresolved: list[bool] = field(default_factory=list)
    decisions: list[Decision] = field(default_factory=list)

    def extend(self, other: SeriesGroups) -> None:
        """Append the nodules and decisions of another part of the series."""
        self.nodules += other.nodules
        self.is_unresolved += other.is_unresolved
        self.decisions += other.decisions


def group_readers(
    marks: Iterable[Mark],
    slice_z_mm: FloatArray,
    overrides: Sequence[Override] = (),
) -> SeriesGroups:
    """Group the marks of one series into nodules. Their order doesn't matter.

    Args:
        marks: The marks.
        slice_z_mm: The ascending z of the series' slices.
        overrides: Reviewed decisions, about this series or any other.

    Raises:
        InputError: If an override can't be followed.
    """
    marks = sorted(marks, key=lambda mark: mark.annotation_id)
    # ASSUME: contours on neighbouring slices touch, so the reach is one slice spacing in mm
    # (measured: any reach from 0.7 to 3 mm gives the same number of nodules)
    reach_mm = float(np.median(np.diff(slice_z_mm))) if len(slice_z_mm) > 1 else 1.0
    links = find_links(marks, reach_mm, slice_z_mm)

    groups = SeriesGroups()
    for indices in _find_clusters(marks, links, overrides):
        members = [marks[k] for k in indices]
        ids = {mark.annotation_id for mark in members}
        # An override concerns this cluster if it names at least two of its marks.
        relevant = [rule for rule in overrides if len(ids & set(rule.annotation_ids)) > 1]
        has_reader_twice = len({mark.session for mark in members}) < len(members)
        if has_reader_twice or relevant:
            cluster = _Cluster(members, _links_within(links, indices), slice_z_mm, relevant)
            groups.extend(cluster.resolve())
        else:
            members.sort(key=lambda mark: mark.session)
            groups.nodules.append([mark.annotation_id for mark in members])
            groups.is_unresolved.append(False)
    return groups


def _find_clusters(
    marks: Sequence[Mark], links: Links, overrides: Sequence[Override]
) -> list[tuple[int, ...]]:
    """Return the indices of the marks in each cluster: those joined by links or by overrides."""
    # Marks of one reader aren't connected by their own link, only through other readers' marks.
    edges = [(i, j) for i, j in links if marks[i].session != marks[j].session]
    index_of = {mark.annotation_id: index for index, mark in enumerate(marks)}
    for override in overrides:
        if override.action == "together":
            ids = [name for name in override.annotation_ids if name in index_of]
            edges += pairwise(index_of[name] for name in ids)
    return _connected_components(range(len(marks)), edges)


def _connected_components(
    nodes: Iterable[int], edges: Iterable[tuple[int, int]]
) -> list[tuple[int, ...]]:
    """Return the sorted nodes of each connected component of a graph."""
    components = scipy.cluster.hierarchy.DisjointSet(nodes)
    for i, j in edges:
        components.merge(i, j)
    return [tuple(sorted(component)) for component in components.subsets()]


def _links_within(links: Links, indices: tuple[int, ...]) -> Links:
    """Return the links among some marks, renumbered by their position in `indices`."""
    return {
        (indices.index(i), indices.index(j)): gap_mm
        for (i, j), gap_mm in links.items()
        if i in indices and j in indices
    }


class _UnitLink(NamedTuple):
    """A link between the units of two readers. An override `together` forces it."""

    first: _Unit
    second: _Unit
    iou: float
    gap_mm: float
    is_forced: bool

    def rank(self) -> tuple[bool, float, float, _Unit, _Unit]:
        """Return the key that sorts the best link first."""
        return not self.is_forced, -self.iou, self.gap_mm, self.first, self.second


class _Cluster:
    """Linked marks that aren't plainly one nodule: steps 3 and 4."""

    def __init__(
        self, marks: list[Mark], links: Links, slice_z_mm: FloatArray, overrides: list[Override]
    ) -> None:
        self._ids = [mark.annotation_id for mark in marks]
        self._sessions = [mark.session for mark in marks]
        self._voxels = [mark_voxels(mark, slice_z_mm) for mark in marks]
        self._overlaps = {
            (i, j): measure_overlap(self._voxels[i], self._voxels[j])
            for i, j in permutations(range(len(marks)), 2)
        }
        self._links = links
        self._overrides = overrides
        self._decisions: list[Decision] = []

    def resolve(self) -> SeriesGroups:
        """Separate the cluster into nodules.

        A reader's duplicates are dropped and their fragments joined first.
        """
        indices = list(range(len(self._ids)))
        units = self._join_fragments(self._drop_duplicates(indices))
        groups, doubtful_units = self._join_readers(units)
        return SeriesGroups(
            nodules=[self._annotation_ids(group) for group in groups],
            is_unresolved=[not doubtful_units.isdisjoint(group) for group in groups],
            decisions=self._decisions,
        )

    def _drop_duplicates(self, indices: list[int]) -> list[int]:
        """Return the indices without the smaller of any two overlapping marks by one reader.

        Each dropped mark is recorded as a decision `drawn_twice`.
        """
        dropped: set[int] = set()
        for i, j in self._same_reader_pairs(indices):
            iou = self._overlaps[i, j].iou
            if iou > 0 and dropped.isdisjoint((i, j)):
                larger, smaller = sorted((i, j), key=lambda k: -len(self._voxels[k]))
                dropped.add(smaller)
                self._record("drawn_twice", (larger, smaller), iou, gap_mm=0.0)
        return [k for k in indices if k not in dropped]

    def _join_fragments(self, indices: list[int]) -> list[_Unit]:
        """Return the marks as units: one reader's fragments of a nodule together, others alone."""
        joined_pairs = []
        for i, j in self._same_reader_pairs(indices):
            action = self._override_of((i,), (j,))
            if action == "together" or (action is None and self._are_fragments(i, j, indices)):
                joined_pairs.append((i, j))
                gap_mm = self._links.get((i, j), np.nan)  # nan if they aren't linked
                self._record("joined_pieces", (i, j), 0.0, gap_mm)
        return sorted(_connected_components(indices, joined_pairs))

    def _are_fragments(self, i: int, j: int, indices: list[int]) -> bool:
        """Return whether most other readers who overlap i or j cover both with a single mark."""
        readers_overlapping = set()
        readers_covering_both = set()
        for other in indices:
            if self._sessions[other] == self._sessions[i]:
                continue
            covered_shares = [self._overlaps[fragment, other].share_of_first for fragment in (i, j)]
            if max(covered_shares) > 0:
                readers_overlapping.add(self._sessions[other])
            if min(covered_shares) >= _MIN_COVERED_SHARE:
                readers_covering_both.add(self._sessions[other])
        return 2 * len(readers_covering_both) > len(readers_overlapping)

    def _join_readers(self, units: list[_Unit]) -> tuple[list[list[_Unit]], set[_Unit]]:
        """Merge the units of different readers along their links, the best first.

        This is step 4 of the module's description. A link is refused if it would give a nodule two
        units of one reader, or units that an override keeps apart. Unless an override forbids it,
        a refused link is "open" if it is nearly as good as the one that won.

        Returns:
            The units of each nodule, and the units that have an open link.
        """
        group_of = {unit: [unit] for unit in units}
        best_iou: dict[_Unit, float] = {}
        doubtful_units: set[_Unit] = set()
        for link in self._rank_links(units):
            first_group = group_of[link.first]
            second_group = group_of[link.second]
            if first_group is second_group:
                continue
            merged = first_group + second_group
            indices = link.first + link.second
            has_reader_twice = len({self._session_of(unit) for unit in merged}) < len(merged)
            is_forbidden = self._must_stay_apart(first_group, second_group)

            if has_reader_twice or is_forbidden:
                if link.is_forced:
                    raise self._impossible_override(indices)
                is_open = not is_forbidden and _is_nearly_as_good(link, best_iou)
                self._record("refused_link", indices, link.iou, link.gap_mm, is_open=is_open)
                if is_open:
                    doubtful_units |= {link.first, link.second}
                continue

            if link.is_forced:
                self._record("override", indices, link.iou, link.gap_mm)
            group_of |= dict.fromkeys(merged, merged)
            # Links come best first, so a unit's first accepted link is its best.
            best_iou.setdefault(link.first, link.iou)
            best_iou.setdefault(link.second, link.iou)
        # All units of a nodule share one list.
        distinct_groups = {id(group): group for group in group_of.values()}
        return list(distinct_groups.values()), doubtful_units

    def _rank_links(self, units: list[_Unit]) -> list[_UnitLink]:
        """Return the links between the units of different readers, best first.

        A pair that an override keeps apart gets no link, and is recorded as a decision instead.
        """
        links = []
        voxels = {unit: self._unit_voxels(unit) for unit in units}
        for first, second in combinations(units, 2):
            if self._session_of(first) == self._session_of(second):
                continue
            action = self._override_of(first, second)
            gap_mm = self._gap_mm(first, second)
            iou = measure_overlap(voxels[first], voxels[second]).iou
            if action == "apart":
                self._record("override", first + second, iou, gap_mm)
            elif action == "together" or np.isfinite(gap_mm):
                links.append(_UnitLink(first, second, iou, gap_mm, is_forced=action == "together"))
        return sorted(links, key=_UnitLink.rank)

    def _gap_mm(self, first: _Unit, second: _Unit) -> float:
        """Return the smallest gap between the fragments of two units; inf if none is linked."""
        pairs = [(min(i, j), max(i, j)) for i, j in product(first, second)]
        return min(self._links.get(pair, np.inf) for pair in pairs)

    def _unit_voxels(self, unit: _Unit) -> IntArray:
        """Return the `mark_voxels` of all fragments of a unit together."""
        return np.unique(np.concatenate([self._voxels[k] for k in unit]))

    def _override_of(self, first: _Unit, second: _Unit) -> Action | None:
        """Return the action of the first override that names marks of both units, if any."""
        for override in self._overrides:
            names_first = any(self._ids[k] in override.annotation_ids for k in first)
            names_second = any(self._ids[k] in override.annotation_ids for k in second)
            if names_first and names_second:
                return override.action
        return None

    def _must_stay_apart(self, first_group: list[_Unit], second_group: list[_Unit]) -> bool:
        """Return whether an override separates any unit of one group from any of the other."""
        pairs = product(first_group, second_group)
        return any(self._override_of(first, second) == "apart" for first, second in pairs)

    def _same_reader_pairs(self, indices: list[int]) -> list[tuple[int, int]]:
        pairs = combinations(indices, 2)
        return [(i, j) for i, j in pairs if self._sessions[i] == self._sessions[j]]

    def _session_of(self, unit: _Unit) -> int:
        return self._sessions[unit[0]]

    def _annotation_ids(self, group: list[_Unit]) -> list[str]:
        """Return a nodule's annotation ids, ordered by session, with fragments joined by `+`."""
        units = sorted(group, key=self._session_of)
        return ["+".join(self._ids[k] for k in unit) for unit in units]

    def _record(
        self,
        kind: DecisionKind,
        indices: tuple[int, ...],
        iou: float,
        gap_mm: float,
        *,
        is_open: bool = False,
    ) -> None:
        """Add a `Decision` about the marks at these indices."""
        ids = [self._ids[k] for k in indices]
        self._decisions.append(Decision(kind, ids, iou, gap_mm, is_open))

    def _impossible_override(self, indices: tuple[int, ...]) -> InputError:
        ids = " ".join(self._ids[k] for k in indices)
        return InputError(
            "config/overrides.csv corrects by hand which annotations of LIDC-IDRI belong to one "
            f"nodule, but its override for the annotations {ids} contradicts another line, or "
            "would give one nodule two separate annotations of the same reader",
            "lines that agree with each other, and that list all of a reader's annotations of a "
            "nodule if their action is `together`",
            "complete or remove the line with these annotations in config/overrides.csv",
        )


def _is_nearly_as_good(link: _UnitLink, best_iou: dict[_Unit, float]) -> bool:
    """Return whether a refused link's IoU is nearly that of an accepted link of either unit.

    `best_iou` has the IoU of each unit's best accepted link. If neither unit has one, any overlap
    is enough.
    """
    accepted_ious = [best_iou[unit] for unit in (link.first, link.second) if unit in best_iou]
    return link.iou > 0 and link.iou >= _OPEN_IOU_RATIO * min(accepted_ious, default=0.0)
