"""Decide who drew each mask: by the names of files and segments, and by how the masks overlap."""

import re
import statistics
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from itertools import combinations, takewhile
from pathlib import Path

from quorum.core.errors import Dropped, InputError
from quorum.images.dicom_masks.reading import read_author
from quorum.images.folder.cases import ONLY_READER, Case, FolderQuery, MaskSource
from quorum.images.folder.names import (
    SEPARATORS,
    anatomy_in,
    is_reader_name,
    is_version_name,
    split_reader,
    split_roles,
)
from quorum.images.folder.reading import read_masks
from quorum.images.folder.settings import open_question
from quorum.images.folder.survey import Overlap
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask

# ASSUME: readers of one structure reach a median Dice of 0.5, and separate structures hardly touch.
# In between, as with an organ and its tumour, the user must say (choice).
_MIN_READERS_DICE = 0.5
_MAX_SEPARATE_DICE = 0.01
_MIN_PAIRS = 3
# ASSUME: segments that are named like readers' are readers' from a median Dice of 0.2 on (choice).
_MIN_NAMED_READERS_DICE = 0.2
# ASSUME: readers' contours cross. If those of five pairs or more never do, but for 2 % of the
# smaller mask, and their median Dice is below 0.75, they may be a structure and its parts (choice).
_MIN_NESTED_PAIRS = 5
_MAX_STRAY_SHARE = 0.02
_MAX_NESTED_DICE = 0.75
_MAX_COMPARED_CASES = 5
_MAX_NAMED = 4
_REPEATED_RUN = re.compile(r"(?P<reader>.+) (?:run|repeat) ?(?P<repeat>\d+)", re.IGNORECASE)
_WORD = re.compile(r"[^\W\d_]+\d*|\d+")


def change_masks(
    cases: Sequence[Case], change: Callable[[MaskSource], Sequence[MaskSource]]
) -> list[Case]:
    """Return the cases with each mask's source replaced by none, one or several."""
    return [
        replace(case, masks=tuple(new for source in case.masks for new in change(source)))
        for case in cases
    ]


def split_file_names(cases: Sequence[Case]) -> list[Case]:
    """Tell the reader from the structure where masks' paths have both, in any order."""

    def words_of(source: MaskSource) -> str:
        return f"{source.reader} {source.structure}"

    roles = split_roles({words_of(one) for case in cases for one in case.masks if one.reader})

    def split(source: MaskSource) -> list[MaskSource]:
        reader, structure = roles.get(words_of(source), (source.reader, source.structure))
        return [replace(source, reader=reader, structure=structure)]

    return change_masks(cases, split)


def refuse_versions(cases: Sequence[Case]) -> None:
    """Check that no reader is a backup, a correction, a consensus or a model's prediction.

    Raises:
        InputError: If one of several is named so.
    """
    names = sorted({source.reader for case in cases for source in case.masks})
    versions = list(filter(is_version_name, names))
    if versions and len(names) > 1:
        others = [name for name in names if name not in versions] or versions[:1]
        raise open_question(
            f"the masks seem to have several versions, such as {versions[-1]}",
            "to be told which to learn from",
            f"reader: '^({'|'.join(map(re.escape, others))})$'",
            f"reader: '^{re.escape(versions[-1])}$'",
            "masks_are: readers",
        )


def interpret_file_names(
    cases: Sequence[Case], overlaps: Sequence[Overlap], query: FolderQuery
) -> tuple[list[Case], str]:
    """Decide whether files such as x_ann.png and x_bob.png are readers, structures or parts.

    Args:
        cases: As a layout lists them, with `ann` and `bob` as readers.
        overlaps: Those of each two such files of a case.
        query: Has the user's settings.

    Returns:
        The cases, and the evidence.

    Raises:
        InputError: If neither the names nor the overlaps tell.
    """
    names = sorted({source.reader for case in cases for source in case.masks})
    settings = query.settings
    dice = statistics.median(overlap.dice for overlap in overlaps) if overlaps else 1.0
    are_numbered = all(name.isdigit() or not name for name in names)
    origin = f"the masks' names, and their median Dice of {dice:.2f}"
    if settings.masks_are or settings.reader:
        meaning, origin = settings.masks_are or "readers", "your settings"
    elif len(set(filter(None, map(anatomy_in, names)))) > 1:
        meaning, origin = "structures", "the masks are named after structures"
    elif not overlaps or sum(map(is_reader_name, names)) > 1:
        meaning, origin = "readers", "the masks' names" if any(names) else "one mask per image"
    elif dice <= _MAX_SEPARATE_DICE and are_numbered:
        meaning = "parts"
        origin = "numbered masks of an image don't overlap, so they are merged"
    elif dice >= _MIN_READERS_DICE or len(overlaps) < _MIN_PAIRS:
        _refuse_nested(names, dice, [overlap.containment for overlap in overlaps], query)
        meaning, origin = "readers", f"assumed: the masks have a median Dice of {dice:.2f}"
    elif dice <= _MAX_SEPARATE_DICE:
        meaning = "structures"
    else:
        raise open_question(
            f"the masks {', '.join(names[:_MAX_NAMED])} overlap with a median Dice of {dice:.2f}",
            "readers who mostly agree, or structures that are apart",
            "masks_are: readers",
            "masks_are: structures",
        )

    def interpret(source: MaskSource) -> list[MaskSource]:
        if meaning == "structures":
            name = f"{source.reader} {source.structure}".strip()
            return [replace(source, reader="", structure=name or "mask")]
        return [source if meaning == "readers" else replace(source, reader="")]

    return change_masks(cases, interpret), origin


def match_readers(cases: Sequence[Case], pattern: str) -> list[Case]:
    """Return the cases with only the masks in whose name or description a pattern finds a reader.

    Raises:
        InputError: If it finds none.
    """

    def match(source: MaskSource) -> list[MaskSource]:
        if source.structure and (found := re.search(pattern, source.structure)):
            structure = source.structure.replace(found[0], "", 1).strip(SEPARATORS)
            return [replace(source, reader=found[0], structure=structure)] if structure else []
        texts = _signatures(source.path) if source.is_dicom else [source.reader]
        matches = [found for text in texts if (found := re.search(pattern, text))]
        return [replace(source, reader=found[0]) for found in matches[:1]]

    matched = change_masks(cases, match)
    if not any(case.masks for case in matched):
        raise InputError(
            f"the setting reader, {pattern!r}, matches 0 readers",
            "a part of the masks' names, or of their files' descriptions",
            "correct it, or omit it",
        )
    return matched


def find_readers_in_segments(cases: Sequence[Case], query: FolderQuery) -> list[Case] | None:
    """Turn segments such as GTV(AB) and GTV(DR) into readers of GTV; None if there are none.

    The names must look like readers', and the masks must overlap: two lesions don't.

    Raises:
        InputError: If they may as well be a structure and its parts, such as Tumor_WT and Tumor_TC.
    """

    def split(source: MaskSource) -> list[MaskSource]:
        parts = None if source.reader else split_reader(source.structure)
        return [replace(source, structure=parts[0], reader=parts[1])] if parts else []

    candidates = change_masks(cases, split)
    stems = {source.structure for case in candidates for source in case.masks}
    if not stems:
        return None
    confirmed = _overlapping_structures(candidates, query)
    if not confirmed:
        return None
    readers = {
        source.reader
        for case in candidates
        for source in case.masks
        if source.structure in confirmed
    }
    return change_masks(
        cases, lambda source: [new for new in split(source) if new.reader in readers] or [source]
    )


def name_dicom_readers(cases: Sequence[Case]) -> tuple[list[Case], str | None]:
    """Name the readers of all masks that have none yet; also return the evidence, if any.

    Several DICOM files with the same structure of a series are different readers'. Across series,
    files are the same reader's if they share their creator, description, name or folder.
    """
    rivals: dict[tuple[str, str], list[str]] = defaultdict(list)
    patient_of = {}
    for case in cases:
        for source in case.masks:
            paths = rivals[case.name, source.structure]
            if source.is_dicom and not source.reader and source.path not in paths:
                paths.append(source.path)
                patient_of[source.path] = case.patient

    has_rivals = any(len(paths) > 1 for paths in rivals.values())
    names = _names_by_signature(list(rivals.values()), patient_of) if has_rivals else {}

    def reader_of(source: MaskSource, case: Case) -> str:
        if source.reader or not (has_rivals and source.is_dicom):
            return source.reader or ONLY_READER
        number = sorted(rivals[case.name, source.structure]).index(source.path) + 1
        return names.get(source.path, f"{ONLY_READER} {number}")

    def name(source: MaskSource, case: Case) -> MaskSource:
        if run := _REPEATED_RUN.fullmatch(names.get(source.path, "")):
            return replace(source, reader=run["reader"], repeat=run["repeat"])
        return replace(source, reader=reader_of(source, case))

    named = [replace(case, masks=tuple(name(one, case) for one in case.masks)) for case in cases]
    if names:
        return named, "what differs in the files' creators, descriptions or names"
    return named, "assumed: the order of each series' files" if has_rivals else None


def name_repeats(cases: Sequence[Case]) -> tuple[list[Case], dict[str, tuple[str, str]]]:
    """Give each repeated reading a name of its own, and return `Legend.repeats` too."""
    repeats = {}

    def rename(source: MaskSource) -> list[MaskSource]:
        if not source.repeat:
            return [source]
        repeats[source.reading] = (source.reader, source.repeat)
        return [replace(source, reader=source.reading, repeat="")]

    return change_masks(cases, rename), repeats


def _overlapping_structures(cases: Sequence[Case], query: FolderQuery) -> set[str]:
    """Return the structures whose readers overlap, judged by the cases with the most masks."""
    pairs_of: dict[str, list[tuple[Mask, Mask]]] = defaultdict(list)
    readers_of: dict[str, set[str]] = defaultdict(set)
    for case in sorted(cases, key=lambda case: -len(case.masks))[:_MAX_COMPARED_CASES]:
        structures = tuple(map(Structure, {source.structure for source in case.masks}))
        readers = tuple({source.reader for source in case.masks})
        if len(readers) < 2:
            continue
        try:
            masks = read_masks(replace(case, legend=Legend((), structures, readers)), query.root)
        except Dropped:
            # The case is excluded, with this reason, when it is used.
            continue
        for name, drawn in masks.drawn.items():
            for pair in combinations(drawn.values(), 2):
                pairs_of[name].append(pair)
            readers_of[name].update(drawn)

    overlapping = set()
    for name, pairs in pairs_of.items():
        dice = statistics.median(one.dice(other) for one, other in pairs)
        if dice >= _MIN_NAMED_READERS_DICE:
            containments = [one.containment(other) for one, other in pairs]
            _refuse_nested(readers_of[name], dice, containments, query)
            overlapping.add(name)
    return overlapping


def _refuse_nested(
    names: Collection[str], dice: float, containments: Sequence[float], query: FolderQuery
) -> None:
    """Raise an `InputError` before a structure and its parts are learned as one."""
    if query.settings.masks_are or not query.needs_images or any(map(is_reader_name, names)):
        return
    do_cross = any(_MAX_STRAY_SHARE < share < 1 - _MAX_STRAY_SHARE for share in containments)
    if not do_cross and dice < _MAX_NESTED_DICE and len(containments) >= _MIN_NESTED_PAIRS:
        raise open_question(
            f"the masks {', '.join(sorted(names)[:_MAX_NAMED])} are nested, and never cross",
            "to be told whether they are a structure and its parts, or of several readers",
            "masks_are: structures",
            "masks_are: readers",
        )


def _signatures(path: str) -> tuple[str, ...]:
    """Return the texts that may say who made a DICOM file."""
    return (*read_author(Path(path)), Path(path).name.removesuffix(".dcm"), Path(path).parent.name)


def _names_by_signature(
    rivals: Sequence[Sequence[str]], patient_of: Mapping[str, str]
) -> dict[str, str]:
    """Return each file's reader, by the kind of signature that gives the fewest; empty for none.

    It must differ between rival files, and recur in other patients.
    """
    candidates = []
    for texts in zip(*map(_signatures, patient_of), strict=True):
        text_of = dict(zip(patient_of, texts, strict=True))
        tells_apart = all(len({text_of[path] for path in paths}) == len(paths) for paths in rivals)
        recurs = len(set(texts)) < len(set(zip(texts, patient_of.values(), strict=True)))
        if all(texts) and tells_apart and (recurs or len(set(patient_of.values())) == 1):
            candidates.append(text_of)
    if not candidates:
        return {}
    text_of = min(candidates, key=lambda texts: len(set(texts.values())))
    short_names = _without_shared_words(sorted(set(text_of.values())))
    return {path: short_names[text] for path, text in text_of.items()}


def _without_shared_words(texts: Sequence[str]) -> dict[str, str]:
    """Return each text without the words that all start or end with, if that tells them apart."""
    words = [_WORD.findall(text) for text in texts]
    num_first = _count_shared(words)
    num_last = _count_shared([one[::-1] for one in words])
    names = [" ".join(one[num_first : len(one) - num_last]) for one in words]
    are_distinct = all(names) and len(set(names)) == len(texts)
    return dict(zip(texts, names if are_distinct else texts, strict=True))


def _count_shared(words: Sequence[Sequence[str]]) -> int:
    """Return how many words all the lists start with."""
    columns = zip(*words, strict=False)
    return len(list(takewhile(lambda column: len(set(column)) == 1, columns)))
