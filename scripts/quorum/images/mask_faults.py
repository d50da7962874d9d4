"""Find the faults that masks show without a model: skipped slices, empty masks and stray marks.

`measure_case` keeps a few facts of each case. `find_faults` then judges them against those of all
other cases, since what most cases show is anatomy, or the readers' usual disagreement.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple

from quorum.core.arrays import BoolArray
from quorum.images.legend import UNNAMED_STRUCTURE, Legend
from quorum.images.lesions import match_readers
from quorum.images.mask import Mask
from quorum.images.skipped_slices import Interruption, find_interruptions

# ASSUME: a mask is far from another if their Dice is below 0.2 (tuned on the training images of
# cFOS, whose five experts come down to 0.27).
_MIN_READERS_DICE = 0.2
# ASSUME: what over half of the cases show, and more than two, is no fault (choice).
_MAX_FAULTY_SHARE = 0.5
_MAX_ALWAYS_FAULTY = 2
# ASSUME: a structure is expected in a class if five cases, and 80 % of them, have it. Unless
# another class explains the empty masks, they must be rare in all cases too: 5 % without any mask,
# or a single one; 2 % without this structure, or one of at least twenty (choice).
_MIN_PRESENT_CASES = 5
_MAX_EMPTY_IN_CLASS = 0.2
_MAX_BLANK_SHARE = 0.05
_MAX_LACKING_SHARE = 0.02
_MIN_CASES_FOR_ONE = 20
# ASSUME: slices are empty if at most a tenth of what they lack has another label (choice).
_MAX_LABELLED_SHARE = 0.1


class FaultKind(StrEnum):
    """What is wrong with a mask."""

    SKIPPED_SLICES = "skipped_slices"
    EMPTY_MASK = "empty_mask"
    FAR_FROM_READERS = "far_from_readers"


class MaskFault(NamedTuple):
    """A probable fault in one reader's mask of a structure.

    Attributes:
        case: The case's name.
        reader: The reader's name.
        structure: The structure's name.
        kind: What is wrong.
        detail: That as a phrase. It names no case, since pages show pseudonyms.
    """

    case: str
    reader: str
    structure: str
    kind: FaultKind
    detail: str


class DrawnCase(NamedTuple):
    """A case's masks, on the grid that they were drawn on.

    Attributes:
        name: The case's name.
        category: Its class; empty if it has none.
        by_structure: By structure and reader. A reader who didn't draw a structure is missing.
        spacing_mm: Along z, y and x.
        ignored: The voxels (z, y, x) of which nothing is known, if any.
        is_sparse: Whether the masks are scribbles, or on every few slices.
    """

    name: str
    category: str
    by_structure: Mapping[str, Mapping[str, Mask]]
    spacing_mm: Sequence[float]
    ignored: BoolArray | None = None
    is_sparse: bool = False


class CaseFacts(NamedTuple):
    """What is kept of a case until all have been seen.

    Attributes:
        name: The case's name.
        category: Its class; empty if it has none.
        present: The structures in which any reader's mask has voxels.
        empty: The other structures, each with the readers who looked for it.
        signs: What would be faults, unless most cases have them too.
    """

    name: str
    category: str
    present: frozenset[str]
    empty: Mapping[str, Sequence[str]]
    signs: Sequence[MaskFault]


def measure_case(case: DrawnCase, legend: Legend) -> CaseFacts:
    """Return the facts of a case."""
    drawn = {name: masks for name, masks in case.by_structure.items() if masks}
    present = {name for name in drawn if any(mask.num_voxels for mask in drawn[name].values())}
    empty = {}
    signs = []
    # Sparse masks may miss a structure, and each other.
    if not case.is_sparse:
        empty = {name: list(masks) for name, masks in drawn.items() if name not in present}
        signs += [sign for name in drawn for sign in _far_marks(case, name, legend)]
    # The union of a class's objects has gaps wherever they lie above each other.
    if not legend.object_kind:
        readers = dict.fromkeys(reader for masks in drawn.values() for reader in masks)
        signs += [sign for reader in readers for sign in _skipped_slices(case, reader, legend)]
    return CaseFacts(case.name, case.category, frozenset(present), empty, signs)


def find_faults(cases: Sequence[CaseFacts]) -> list[MaskFault]:
    """Return the faults of some cases in their order: at most one for each reader's masks."""
    num_with = Counter(name for case in cases for name in case.present)
    num_showing = Counter(
        sign for case in cases for sign in {(each.structure, each.kind) for each in case.signs}
    )
    unusual = [
        sign
        for case in cases
        for sign in case.signs
        if num_showing[sign.structure, sign.kind]
        <= max(_MAX_ALWAYS_FAULTY, _MAX_FAULTY_SHARE * num_with[sign.structure])
    ]
    first: dict[tuple[str, str], MaskFault] = {}
    for fault in (*_empty_masks(cases), *unusual):
        first.setdefault((fault.case, fault.reader), fault)
    position = {case.name: number for number, case in enumerate(cases)}
    return sorted(first.values(), key=lambda fault: position[fault.case])


def describe_faults(
    faults: Sequence[MaskFault], right: Collection[tuple[str, str]] = (), *, names_readers: bool
) -> dict[str, str]:
    """Return a phrase for each case that has faults.

    Args:
        faults: From `find_faults`.
        right: The case and the reader of the masks that the user has called right, which are left
            out. An empty reader stands for all.
        names_readers: Whether to name all readers who have each fault.
    """
    readers_by_detail: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for fault in faults:
        if (fault.case, fault.reader) not in right and (fault.case, "") not in right:
            readers_by_detail[fault.case][fault.detail].append(fault.reader)
    return {
        case: "; ".join(
            f"{detail} ({', '.join(readers)})" if names_readers else detail
            for detail, readers in by_detail.items()
        )
        for case, by_detail in readers_by_detail.items()
    }


def _in_words(structure: str) -> str:
    return "the mask" if structure == UNNAMED_STRUCTURE else structure


def _skipped_slices(case: DrawnCase, reader: str, legend: Legend) -> Iterator[MaskFault]:
    """Yield the structures in which a reader left slices empty, the largest gap first."""
    masks = {name: each[reader] for name, each in case.by_structure.items() if reader in each}
    everything = Mask.merge(next(iter(masks.values())).shape, masks.values())
    # Without these settings, it is Quorum that ignores the slices which look forgotten.
    is_ignored_on_purpose = legend.ignored or legend.has_skipped_slices

    def empty_gaps(mask: Mask) -> Iterator[Interruption]:
        for gap in find_interruptions(mask, case.spacing_mm):
            missing = gap.missing
            # In a label map, another structure may run through this one.
            explained = everything.within(missing.box) & legend.has_disjoint_labels
            if is_ignored_on_purpose and case.ignored is not None:
                explained |= case.ignored[missing.box]
            if explained[missing.inside].mean() <= _MAX_LABELLED_SHARE:
                yield gap

    gaps = [(name, gap) for name, mask in masks.items() for gap in empty_gaps(mask)]
    if not gaps and len(masks) > 1:
        # The slices may be just those in which one structure goes over into the next.
        gaps = [(_adjoining(gap, masks), gap) for gap in empty_gaps(everything)]
    for name, gap in sorted(gaps, key=lambda pair: -pair[1].missing.num_voxels):
        count = "a slice is" if gap.thickness_vox == 1 else f"{gap.thickness_vox} slices are"
        detail = f"{count} empty in the middle of {_in_words(name)}"
        yield MaskFault(case.name, reader, name, FaultKind.SKIPPED_SLICES, detail)


def _adjoining(gap: Interruption, masks: Mapping[str, Mask]) -> str:
    """Return the structure that has the most voxels on both sides of a gap."""
    box = [slice(side.start - 1, side.stop + 1) for side in gap.missing.box]
    return max(masks, key=lambda name: masks[name].within(box).sum())


def _far_marks(case: DrawnCase, structure: str, legend: Legend) -> Iterator[MaskFault]:
    """Yield the readers whose mask, or one of whose lesions, is far from all other readers'."""
    masks = case.by_structure[structure]
    name = _in_words(structure)
    details = {}
    for reader, mask in masks.items():
        others = [
            other
            for owner, other in masks.items()
            if legend.reader_of(owner) != legend.reader_of(reader)
        ]
        if others and (evidence := _how_far(mask, others)):
            details[reader] = f"{name} {evidence}"
    if not details and len(masks) > 2 and structure in legend.lesions:
        for reader in _with_misplaced_lesion(masks, case.spacing_mm):
            details[reader] = f"{name} lacks a lesion of all other readers, and has one of none"
    for reader, detail in details.items():
        yield MaskFault(case.name, reader, structure, FaultKind.FAR_FROM_READERS, detail)


def _how_far(mask: Mask, others: Sequence[Mask]) -> str:
    """Return the evidence that a mask is far from all others; empty if it isn't."""
    filled = [other for other in others if other.num_voxels]
    if not mask.num_voxels:
        return "is empty, but no other reader's is" if len(filled) == len(others) else ""
    if not filled:
        # Of two readers, the one with the empty mask is named.
        return "is empty for all other readers" if len(others) > 1 else ""
    dice = max(map(mask.dice, filled))
    if dice >= _MIN_READERS_DICE:
        return ""
    if dice:
        return f"has a Dice of at most {dice:.2f} with the other readers'"
    return "overlaps no other reader's"


def _with_misplaced_lesion(masks: Mapping[str, Mask], spacing_mm: Sequence[float]) -> list[str]:
    """Return the readers who alone lack one lesion, and alone have another.

    Readers often disagree on whether something is a lesion, so these must be the only two disputes.
    """
    lesions = match_readers(list(masks.values()), spacing_mm)
    everyone = set(range(len(masks)))
    panels = (set(lesion.readers) for lesion in lesions if not lesion.is_speck)
    disputed = sorted((panel for panel in panels if panel != everyone), key=len)
    return [
        reader for number, reader in enumerate(masks) if disputed == [{number}, everyone - {number}]
    ]


def _empty_masks(cases: Sequence[CaseFacts]) -> Iterator[MaskFault]:
    """Yield the masks that all readers left empty, although the cases of their class have one."""
    for structure in dict.fromkeys(name for case in cases for name in case.empty):
        labelled = [case for case in cases if structure in case.present or structure in case.empty]
        by_class = defaultdict(list)
        for case in labelled:
            by_class[case.category].append(case)
        shares = {name: _empty_share(each, structure) for name, each in by_class.items()}
        has_empty_class = max(shares.values()) > 1 - _MAX_EMPTY_IN_CLASS
        if not (has_empty_class or _is_rarely_empty(labelled, structure)):
            continue
        for category, members in by_class.items():
            empty = [case for case in members if structure in case.empty]
            num_present = len(members) - len(empty)
            if num_present < _MIN_PRESENT_CASES or shares[category] > _MAX_EMPTY_IN_CLASS:
                continue
            whose = f"cases of the class {category}" if category else "cases"
            usual = f"unlike in {num_present} of the {len(members)} {whose}"
            for case in empty:
                detail = f"{_in_words(structure) if case.present else 'the mask'} is empty, {usual}"
                for reader in case.empty[structure]:
                    yield MaskFault(case.name, reader, structure, FaultKind.EMPTY_MASK, detail)


def _is_rarely_empty(cases: Sequence[CaseFacts], structure: str) -> bool:
    empty = [case for case in cases if structure in case.empty]
    if not any(case.present for case in empty):
        return len(empty) <= max(_MAX_BLANK_SHARE * len(cases), 1)
    return len(empty) <= max(_MAX_LACKING_SHARE * len(cases), len(cases) >= _MIN_CASES_FOR_ONE)


def _empty_share(cases: Sequence[CaseFacts], structure: str) -> float:
    return sum(structure in case.empty for case in cases) / len(cases)
