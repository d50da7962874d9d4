"""Look for signs that a folder's files have the wrong roles, however these came about."""

import contextlib
import functools
import math
import re
import statistics
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, combinations, filterfalse, islice, permutations
from pathlib import Path
from typing import TypeAlias

import numpy as np

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.corrections import without_corrections
from quorum.cases.outlines import has_outlines, read_outlines, shape_kinds
from quorum.cases.reading import CaseMasks
from quorum.cases.settings import OpenQuestionError
from quorum.core.arrays import BoolArray, IntArray
from quorum.core.errors import Dropped
from quorum.folders.file_table import FileTable
from quorum.folders.files.file_tree import find_masks
from quorum.folders.files.formats.annotations import find_foreign_format
from quorum.folders.files.listing import NO_ROLE
from quorum.folders.masks.numbered_lesions import are_connected
from quorum.folders.masks.structures import MANY_OBJECTS
from quorum.folders.voxels.survey import CaseSurvey
from quorum.images.legend import Legend
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.images.sparse_masks import are_strokes

SCATTERED_OBJECTS = (
    "many objects consist of separate parts, as if the masks' labels were classes; but the masks "
    "are read as instances, where each label counts as one object, so give every object a number "
    "of its own, or name each class's label under `structures` in quorum.yaml"
)

# ASSUME: readers of one structure reach a median Dice of 0.3, and half of what other readers do.
_MIN_READERS_DICE = 0.3
_MIN_SHARE_OF_OTHERS = 0.5
# ASSUME: masks with a Dice of 0.5 show the same thing, and those below 0.1 different things.
_SAME_DICE = 0.5
_DIFFERENT_DICE = 0.1
# ASSUME: readers' contours cross. If one mask is always inside the other, but for 2 % of it, and
# their Dice is below 0.75, they may be a structure and its part (choice).
_MIN_NESTED_SHARE = 0.98
_MAX_NESTED_DICE = 0.75
# ASSUME: a structure is clearly larger than another from twice its size on (choice).
_CLEAR_RATIO = 2
_CASES_PER_SOURCE = 5
_MIN_SYSTEMATIC_CASES = 3
# ASSUME: at most a tenth of a mask is outside the field of view (choice).
_MAX_SHARE_OUT_OF_VIEW = 0.1
_CASES_FOR_TOUCHING = 20
# ASSUME: labels may be incomplete if most images have a fifth of the fullest one's (choice).
_MAX_OBJECTS_RATIO = 5
_MAX_READ_OBJECTS = 50
# ASSUME: a separately labelled collection has at least a seventh of all cases (choice).
_MIN_COLLECTION_SHARE = 1 / 7
# ASSUME: among more structures, as in an atlas, two small ones show a sign by chance (choice).
_MAX_STRUCTURES_TO_ASK = 20
_ANNOTATION_FILE = re.compile(r"annot[^/]*(?:/[^/]*)?\.(?:json|xml)$", re.I)

_MasksByReader: TypeAlias = Mapping[str, Mapping[str, Mask]]
"""A case's masks that aren't empty, by reader and structure."""
_Pairs: TypeAlias = Sequence[tuple[Mask, Mask]]
ReadMasks: TypeAlias = Callable[[FolderCase], CaseMasks]
ReadByReader: TypeAlias = Callable[[FolderCase], _MasksByReader]


def cached_reader(cases: Sequence[FolderCase], read_masks: ReadMasks) -> ReadByReader:
    """Return a function that reads the masks of these cases, and keeps a few for the next check."""
    case_by_name = {case.name: case for case in cases}

    @functools.lru_cache(maxsize=4 * _CASES_PER_SOURCE)
    def read_by_name(name: str) -> _MasksByReader:
        return _read_by_reader(case_by_name[name], read_masks)

    return lambda case: read_by_name(case.name)


def check_masks(
    cases: Sequence[FolderCase], table: FileTable, read_masks: ReadMasks, read: ReadByReader
) -> list[str]:
    """Return a sentence for each sign that masks aren't what they were taken for.

    Only a few cases are read for this.
    """
    warnings = [
        *check_readers(cases, read),
        *_swapped_between_sites(cases, read),
        *_masks_out_of_view(cases, read_masks),
    ]
    if any(row.structure and not row.segment for row in table.rows):
        warnings += _coinciding_structures([read(case) for case in sample_evenly(cases)])
    if not table.is_guessed and any(row.merge for row in table.rows):
        warnings += _merged_readings(cases, read_masks)
    return warnings


def check_readers(cases: Sequence[FolderCase], read: ReadByReader) -> list[str]:
    """Return a sentence for each sign that the readers of a few cases marked different things."""
    compared = [read(case) for case in _cases_to_compare(cases)]
    return [*_disagreeing_readers(compared), *_swapped_between_readers(compared)]


def refuse_contradictions(
    cases: Sequence[FolderCase], read_masks: ReadMasks, read: ReadByReader
) -> None:
    """Ask before a model learns from masks whose labels contradict each other or their settings.

    Only a few cases are read for this.

    Raises:
        InputError: If there is such a sign.
    """
    # In a file of outlines, an object's parts were joined on purpose.
    numbered = [
        case
        for case in cases
        if case.legend.object_kind == "instances" and not any(map(has_outlines, case.mask_files))
    ]
    signs = chain(
        empty_readers(cases, read) if len(_cases_by_reader(cases)) > 1 else (),
        _swapped_between_readers([read(case) for case in _cases_to_compare(cases)]),
        _swapped_between_sites(cases, read),
        _masks_out_of_view(cases, read_masks),
        check_instances(numbered, read_masks),
    )
    if sign := next(signs, ""):
        expected = "corrected masks, or to be told that they are right as they are"
        raise OpenQuestionError(sign, expected, "trusts_masks: true")


def refuse_strokes(cases: Sequence[FolderCase], read: ReadByReader) -> None:
    """Ask if masks look like scribbles on an unlabelled 0. Only a few are read.

    Raises:
        InputError: If they do.
    """
    labelled = [case for case in cases if case.masks and len(case.legend.structures) > 1]
    sampled = sample_evenly([case for case in labelled if not case.legend.ignored])
    if not holds_for_most(sampled, lambda case: _has_only_strokes(read(case))):
        return
    # The strokes on the background surround the others.
    box_sizes: Counter[str] = Counter()
    for masks in (masks for case in sampled for masks in read(case).values()):
        box_sizes.update({name: mask.inside.size for name, mask in masks.items()})
    outermost = max(sampled[0].legend.structures, key=lambda each: box_sizes[each.name])
    raise OpenQuestionError(
        "the masks look like scribbles, so a model would learn everything around the strokes as "
        "background",
        "to be told whether 0 means unlabelled, with another label for your strokes on the "
        "background, or really is the background",
        *(f"ignore: 0\nbackground: {label}" for label in outermost.values[:1]),
        "background: 0",
    )


def check_partial_labels(
    cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey], *, asks: bool
) -> list[str]:
    """Return a sentence if the label maps seem to come from collections with different structures.

    The signs are two common structures that meet less than half as often as by chance, and two
    that many cases lack together. A lesion that only some patients have is neither.

    Raises:
        InputError: If it `asks`, and two organs of a few never meet, or are missing together.
    """
    names, has = _labelled_structures(cases, surveys)
    together = has.T @ has
    counts = together.diagonal()
    min_cases = max(_MIN_SYSTEMATIC_CASES, _MIN_COLLECTION_SHARE * len(has))
    common = np.flatnonzero((counts >= min_cases) & (len(has) - counts >= min_cases))
    legend = cases[0].legend if cases else Legend()
    apart, paired, of_organs = [], [], []
    for first, second in combinations(common, 2):
        num_both = together[first, second]
        if 2 * num_both * len(has) < counts[first] * counts[second]:
            apart.append(
                f"{counts[first]} cases have {names[first]} and {counts[second]} have "
                f"{names[second]}, but {num_both or 'none'} have both"
            )
        elif num_both == counts[first] == counts[second]:
            num_neither = len(has) - num_both
            paired.append(f"{num_neither} cases have neither {names[first]} nor {names[second]}")
        else:
            continue
        are_organs = {names[first], names[second]}.isdisjoint(legend.lesions)
        if are_organs and num_both in (0, max(counts[first], counts[second])):
            of_organs.append(paired[-1] if num_both else apart[-1])
    if asks and of_organs and len(names) <= _MAX_STRUCTURES_TO_ASK:
        raise OpenQuestionError(
            f"{of_organs[0]}, as if the cases were only partly labelled",
            "to be told whether a missing structure wasn't labelled (not_drawn), or really isn't "
            "in the image (absent)",
            "missing: not_drawn",
            "missing: absent",
        )
    advice = (
        "a missing structure is learned and scored as absent, so if the cases are only partly "
        "labelled, add the line `missing: not_drawn` to the file quorum.yaml in your data folder, "
        "and otherwise `missing: absent`"
    )
    return [f"{sign}; {advice}" for sign in (apart + paired)[:1]]


def check_instances(cases: Sequence[FolderCase], read_masks: ReadMasks) -> Iterator[str]:
    """Yield a sentence if the objects in a few cases aren't single objects."""
    objects = []
    for case in sample_evenly([case for case in cases if case.masks]):
        with contextlib.suppress(Dropped):
            masks = read_masks(replace(case, masks=case.masks[:_MAX_READ_OBJECTS]))
            drawn = (each.mask for instances in masks.instances.values() for each in instances)
            objects += _without_ignored_slices(drawn, masks.ignored)
    if objects and not are_connected(objects):
        yield SCATTERED_OBJECTS


def _without_ignored_slices(objects: Iterable[Mask], ignored: BoolArray | None) -> list[Mask]:
    """Return objects with their labelled slices pushed together, so that no gap divides them."""
    if ignored is None:
        return list(objects)
    is_labelled = ~np.asarray(ignored.all(axis=(1, 2)))
    stacks = (mask.inside[is_labelled[mask.box[0]]] for mask in objects)
    return [Mask.of(stack) for stack in stacks if stack.any()]


def check_object_counts(surveys: Mapping[str, CaseSurvey]) -> Iterator[str]:
    """Yield a sentence if only a few of the objects seem to be labelled in most images."""
    files = (file for survey in surveys.values() for file in survey.masks.values())
    counts = [len(file.labels) - 1 for file in files if len(file.labels) > 1] or [0]
    usual, most = statistics.median_high(counts), max(counts)
    if usual < MANY_OBJECTS <= most and most > _MAX_OBJECTS_RATIO * usual:
        yield (
            f"most masks have at most {usual} objects, but one has {most}, so most images may be "
            "only partly labelled; unlabelled objects are learned as background, so use only the "
            "images in which all objects are labelled"
        )


def check_outlines(cases: Sequence[FolderCase], read: ReadByReader) -> Iterator[str]:
    """Yield a hint if the outlines are rectangles, and one if those of a class touch."""
    outlined = [case for case in cases if any(map(has_outlines, case.mask_files))]
    if outlined and set(shape_kinds(outlined[0].mask_files[0])) == {"rectangle"}:
        yield (
            "the outlines are rectangles, and are read as masks; if they are meant as bounding "
            "boxes, add the line `boxes: true` to the file quorum.yaml in your data folder"
        )
    for case in sample_evenly(outlined, _CASES_FOR_TOUCHING):
        for source in case.masks:
            mask = read(case).get(source.reader, {}).get(source.structure)
            if mask and _count_outlines(source, mask.shape) > len(split_components(mask)):
                yield (
                    "outlines of the same class are merged into one mask; add the line "
                    "`instances: true` to quorum.yaml to keep apart the outlines that touch, such "
                    f"as those of {case.name}"
                )
                return


def has_sparse_masks(case: FolderCase, read_masks: ReadMasks) -> bool:
    """Return whether a case has usable masks that are scribbles, or on every few slices."""
    try:
        return bool(case.masks) and read_masks(case).is_sparse
    except Dropped:
        return False


def have_conflicting_masks(
    cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey], read_masks: ReadMasks
) -> bool:
    """Return whether two of a few cases have the very same image, but masks of different things."""
    for first, second in combinations(cases[:_CASES_PER_SOURCE], 2):
        hashes = (surveys[case.name].perceptual_hash for case in (first, second))
        if len({each.digest for each in hashes if each}) > 1:
            continue
        ours, theirs = (_read_by_reader(case, read_masks) for case in (first, second))
        for reader in ours.keys() & theirs.keys():
            for name in ours[reader].keys() & theirs[reader].keys():
                mask, other = ours[reader][name], theirs[reader][name]
                if mask.shape == other.shape and mask.dice(other) < _DIFFERENT_DICE:
                    return True
    return False


def unread_masks(table: FileTable, root: Path) -> Iterator[str]:
    """Yield a sentence if unused files look like masks."""
    unused = [row.path for row in table.rows if row.reason == NO_ROLE]
    if masks := list(find_masks(root, unused)):
        yield f"{len(masks)} unused files look like masks, such as {masks[0]}"


def unread_annotations(table: FileTable, root: Path) -> Iterator[str]:
    """Yield a sentence if unused files look like annotations."""
    paths = [row.path for row in table.with_role("unused")]
    if foreign := find_foreign_format(root, paths):
        known, path = foreign
        yield f"{path} wasn't read, because it is in {known.name}"
    elif not table.unused_boxes and (path := next(filter(_ANNOTATION_FILE.search, paths), "")):
        yield f"some unused files look like annotations, such as {path}"


def holds_for_most(cases: Sequence[FolderCase], condition: Callable[[FolderCase], bool]) -> bool:
    """Return whether a condition holds for over half of the cases; stop once it fails for half."""
    half = math.ceil(len(cases) / 2)
    exceptions = list(islice(filterfalse(condition, cases), half))
    return len(exceptions) < half


def sample_evenly(
    cases: Sequence[FolderCase], count: int = _CASES_PER_SOURCE
) -> Sequence[FolderCase]:
    """Return at most `count` cases, from all over the list."""
    return cases[:: max(1, len(cases) // count)][:count]


def _count_outlines(source: MaskSource, shape: Sequence[int]) -> int:
    try:
        objects = read_outlines(source.path, shape, is_numbered=True).segments
    except Dropped:
        return 0
    return sum(each.name == source.segment for each in objects)


def _read_by_reader(case: FolderCase, read_masks: ReadMasks) -> _MasksByReader:
    by_reader: dict[str, dict[str, Mask]] = defaultdict(dict)
    # Whoever uses the case reports why it can't be read.
    with contextlib.suppress(Dropped):
        for structure, masks in read_masks(case).as_drawn().by_structure.items():
            for reader, mask in masks.items():
                by_reader[reader] |= {structure: mask} if mask.num_voxels else {}
    return by_reader


def _labelled_structures(
    cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey]
) -> tuple[list[str], IntArray]:
    """Return the structures of one label each, and 1 or 0 for each (case with any, structure)."""
    structures = cases[0].legend.structures if cases else ()
    label_of = {item.name: item.values[0] for item in structures if len(item.values) == 1}
    rows = []
    for case in cases:
        labels = {label for file in surveys[case.name].masks.values() for label in file.labels}
        if not labels.isdisjoint(label_of.values()):
            rows.append([label in labels for label in label_of.values()])
    return list(label_of), np.array(rows, int).reshape(len(rows), len(label_of))


def _has_only_strokes(by_reader: _MasksByReader) -> bool:
    return any(are_strokes(list(masks.values())) for masks in by_reader.values())


def _cases_by_reader(cases: Sequence[FolderCase]) -> dict[str, list[FolderCase]]:
    by_reader = defaultdict(list)
    for case in cases:
        for reader in dict.fromkeys(source.reader for source in case.masks):
            by_reader[reader].append(case)
    return by_reader


def _cases_to_compare(cases: Sequence[FolderCase]) -> list[FolderCase]:
    """Return a few cases of each reader that others have labelled too."""
    shared = [case for case in cases if len({source.reader for source in case.masks}) > 1]
    chosen = (case for group in _cases_by_reader(shared).values() for case in sample_evenly(group))
    return list({case.name: case for case in chosen}.values())


def empty_readers(cases: Sequence[FolderCase], read: ReadByReader) -> Iterator[str]:
    """Yield a sentence for each reader whose masks are all empty."""
    by_reader = _cases_by_reader(cases)
    for reader, reader_cases in by_reader.items():
        if all(read(case).get(reader) == {} for case in reader_cases):
            whose = f" of {reader}" if len(by_reader) > 1 else ""
            yield f"the masks{whose} are empty in all {len(reader_cases)} cases"


def _masks_out_of_view(cases: Sequence[FolderCase], read_masks: ReadMasks) -> Iterator[str]:
    for case in sample_evenly([case for case in cases if case.field_of_view]):
        with contextlib.suppress(Dropped):
            masks = read_masks(case)
            everything = (
                mask for by_reader in masks.by_structure.values() for mask in by_reader.values()
            )
            union = Mask.merge(masks.geometry.shape, everything)
            if masks.ignored is not None and union.num_voxels:
                share = masks.ignored[union.box][union.inside].mean()
                if share > _MAX_SHARE_OUT_OF_VIEW:
                    yield (
                        "masks are outside their field of view (the valid part of the image, "
                        "which the files in the setting `field_of_view` mark), such as those of "
                        f"{case.name}"
                    )
                    return


def _union(masks: Mapping[str, Mask]) -> Mask:
    return Mask.merge(next(iter(masks.values())).shape, masks.values())


def _disagreeing_readers(compared: Sequence[_MasksByReader]) -> Iterator[str]:
    pairs = defaultdict(list)
    for by_reader in compared:
        unions = {reader: _union(masks) for reader, masks in sorted(by_reader.items()) if masks}
        for first, second in combinations(unions, 2):
            pairs[first, second].append((unions[first], unions[second]))
    dice = {names: _median_dice(both) for names, both in pairs.items()}

    if len(dice) == 1 and min(dice.values()) < _MIN_READERS_DICE:
        ((first, second), value), *_ = dice.items()
        yield f"the readers {first} and {second} hardly agree: their median Dice is {value:.2f}"
        return
    for reader in sorted({name for names in dice for name in names}):
        best = max(value for names, value in dice.items() if reader in names)
        others = [value for names, value in dice.items() if reader not in names]
        if best < max(_MIN_READERS_DICE, _MIN_SHARE_OF_OTHERS * statistics.median(others or [0])):
            yield (
                f"the reader {reader} is far from all others in what they segmented: even with "
                f"the closest one, the median Dice is {best:.2f}"
            )
            return
    for (first, second), both in pairs.items():
        if len(both) < _MIN_SYSTEMATIC_CASES:
            continue
        if dice[first, second] < _DIFFERENT_DICE:
            yield (
                f"the readers {first} and {second} drew different things: their masks hardly "
                "overlap, so they may be two structures rather than two readers"
            )
            return
        if len(pairs) == 1 and _are_nested(both):
            yield (
                f"the masks of {first} and {second} are nested, like a structure and its part, so "
                "they may be two structures rather than two readers"
            )


def _swapped_between_readers(compared: Sequence[_MasksByReader]) -> Iterator[str]:
    """Yield the first structure that one reader always has where another has a different one."""
    matches = defaultdict(list)
    for by_reader in compared:
        for reader, other in combinations(sorted(by_reader), 2):
            for structure, mask in by_reader[reader].items():
                if by_reader[other]:
                    matches[reader, other, structure].append(
                        _match(structure, mask, by_reader[other])
                    )
    for (reader, other, structure), names in matches.items():
        is_systematic = len(set(names)) == 1 and len(names) >= min(
            len(compared), _MIN_SYSTEMATIC_CASES
        )
        if is_systematic and names[0] != structure:
            yield f"labels seem swapped: {reader} has {structure} where {other} has {names[0]}"
            return


def _match(structure: str, mask: Mask, others: Mapping[str, Mask]) -> str:
    """Return the other reader's name for a mask; its own, unless another clearly fits instead."""
    if structure in others and mask.dice(others[structure]) >= _DIFFERENT_DICE:
        return structure
    return next((name for name in others if mask.dice(others[name]) >= _SAME_DICE), structure)


def _swapped_between_sites(cases: Sequence[FolderCase], read: ReadByReader) -> Iterator[str]:
    """Yield two structures whose order of size is reversed between two sites, or two parts."""
    by_source = defaultdict(list)
    for case in cases:
        if case.masks and len(case.legend.structures) > 1:
            by_source[str(case.labels.get("site") or case.published_part)].append(case)
    sources = {name: group for name, group in by_source.items() if len(group) >= _CASES_PER_SOURCE}
    if len(sources) < 2:
        return
    source_of_order: dict[tuple[str, str], str] = {}
    for source, group in sources.items():
        for larger, smaller in sorted(
            set.intersection(*map(_orders, map(read, sample_evenly(group))))
        ):
            source_of_order[larger, smaller] = source
            if other := source_of_order.get((smaller, larger)):
                yield (
                    f"labels seem swapped: {larger} is much larger than {smaller} in {source}, "
                    f"but much smaller in {other}"
                )
                return


def _orders(by_reader: _MasksByReader) -> set[tuple[str, str]]:
    """Return the pairs of structures of which the first is clearly the larger."""
    sizes = {name: mask.num_voxels for masks in by_reader.values() for name, mask in masks.items()}
    return {(a, b) for a, b in permutations(sizes, 2) if sizes[a] >= _CLEAR_RATIO * sizes[b]}


def _coinciding_structures(sampled: Sequence[_MasksByReader]) -> Iterator[str]:
    """Yield the first two files that were taken for structures, but overlap as readers do."""
    pairs = defaultdict(list)
    for masks in (masks for by_reader in sampled for masks in by_reader.values()):
        for name, other in combinations(masks, 2):
            pairs[name, other].append((masks[name], masks[other]))
    for (name, other), both in pairs.items():
        if (dice := _median_dice(both)) >= _SAME_DICE and not _are_nested(both):
            yield (
                f"the structures {name} and {other} have a Dice of {dice:.2f}, so they may be two "
                "readers' masks of one structure"
            )
            return


def _merged_readings(cases: Sequence[FolderCase], read_masks: ReadMasks) -> Iterator[str]:
    """Yield a sentence if files that are merged into one mask overlap as readers' masks do."""
    merged = [(case, pair) for case in cases if (pair := _merged_files(case))]
    pairs = []
    for case, sources in merged[:_CASES_PER_SOURCE]:
        files = [_read_by_reader(replace(case, masks=(source,)), read_masks) for source in sources]
        masks = [mask for file in files for by_name in file.values() for mask in by_name.values()]
        if len(masks) == 2:
            pairs.append((masks[0], masks[1]))
    if pairs and (dice := _median_dice(pairs)) >= _SAME_DICE and not _are_nested(pairs):
        yield (
            f"files that are merged into one mask have a Dice of {dice:.2f}, so they may be "
            "different readers' masks"
        )


def _merged_files(case: FolderCase) -> tuple[MaskSource, MaskSource] | None:
    """Return two files that are parts of one reader's mask of a structure, if there are such."""
    first_of: dict[tuple[str, str], MaskSource] = {}
    for source in without_corrections(case).masks:
        first = first_of.setdefault((source.reader, source.structure), source)
        if first.path != source.path:
            return first, source
    return None


def _median_dice(pairs: _Pairs) -> float:
    return statistics.median(mask.dice(other) for mask, other in pairs)


def _are_nested(pairs: _Pairs) -> bool:
    is_inside = all(mask.containment(other) >= _MIN_NESTED_SHARE for mask, other in pairs)
    return is_inside and _median_dice(pairs) < _MAX_NESTED_DICE
