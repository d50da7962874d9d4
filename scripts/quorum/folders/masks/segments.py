"""Decide the structures of masks that have names: DICOM's and 3D Slicer's segments, and files."""

import json
import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from difflib import SequenceMatcher

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.patterns import names_match
from quorum.cases.settings import OpenQuestionError, StructureRule
from quorum.images.legend import FIRST_COLOUR, Structure

# ASSUME: a DICOM structure counts if at least half of the annotated series have it (choice).
# Treatment plans have dozens of auxiliary ones.
_MIN_SHARE_OF_SERIES = 0.5
# ASSUME: names that share this much of their letters, as tumor and tumour, may be one (choice).
_MIN_SIMILARITY = 0.8
_SIDE_OR_NUMBER = re.compile(r"\d+|\b(?:l(?=eft\b|t?\b)|r(?=ight\b|t?\b))")
_MAX_NAMED = 6


def choose_names(cases: Sequence[FolderCase]) -> list[str]:
    """Return the names of the structures to use. `Lung_L` and `lung l` are the same."""
    spellings: dict[str, str] = {}
    counts: Counter[str] = Counter()
    certain = set()
    named = [[source for source in case.masks if source.structure] for case in cases]
    has_readers = any(source.reader for sources in named for source in sources)
    for sources in named:
        counts.update({_plain(source.structure) for source in sources})
        for source in sources:
            spellings.setdefault(_plain(source.structure), source.structure)
            if source.reader or not (source.is_dicom or has_readers):
                certain.add(_plain(source.structure))
    if certain:
        return [name for key, name in spellings.items() if key in certain]
    min_count = _MIN_SHARE_OF_SERIES * sum(map(bool, named))
    return sorted(name for key, name in spellings.items() if counts[key] >= min_count)


def refuse_synonyms(cases: Sequence[FolderCase], chosen: Sequence[str]) -> None:
    """Check that none of the chosen structures has another name in some cases.

    Raises:
        InputError: If two names are alike, or one is a program's default, and no case has both.
    """
    owners = defaultdict(set)
    for case in cases:
        for source in case.masks:
            owners[_plain(source.structure)].add((case.name, source.reader))
    for name in sorted(chosen, key=lambda name: -len(owners[_plain(name)])):
        key = _plain(name)
        synonyms = [
            other
            for other in owners
            if other and owners[other].isdisjoint(owners[key]) and _may_be_synonyms(key, other)
        ]
        if synonyms:
            spellings = (r"[ _-]+".join(map(re.escape, text.split())) for text in (key, *synonyms))
            joined: dict[str, str | None] = {
                text: None for text in chosen if _plain(text) not in synonyms
            }
            joined[name] = f"^({'|'.join(spellings)})$"
            raise OpenQuestionError(
                f"some masks are called {name} and others {synonyms[0]}, but no case has both",
                "to be told whether these names mean the same structure (if so, choose the line "
                "that joins them with |) or different structures",
                f"structures: {json.dumps(joined, ensure_ascii=False)}",
                f"structures: {json.dumps(dict.fromkeys(chosen), ensure_ascii=False)}",
            )


def match_segment(source: MaskSource, rules: Mapping[str, StructureRule]) -> list[MaskSource]:
    """Return a named mask once for each structure that it belongs to."""
    return [
        replace(source, structure=name)
        for name, rule in rules.items()
        if (
            names_match(rule, source.structure)
            if isinstance(rule, str)
            else _plain(name) == _plain(source.structure)
        )
    ]


def name_unusable(case: FolderCase, rules: Mapping[str, StructureRule]) -> FolderCase:
    """Return a case whose unusable files have the names of the structures that they belong to."""
    unusable = []
    for file in case.unusable:
        source = MaskSource(file.path, structure=file.structure)
        matches = match_segment(source, rules) if file.structure else []
        unusable += [file._replace(structure=match.structure) for match in matches] or [file]
    return replace(case, unusable=tuple(unusable))


def named_structures(
    sources: Sequence[MaskSource], rules: Mapping[str, StructureRule]
) -> tuple[Structure, ...]:
    """Return the structures of named masks, with their labels if all files agree on these.

    Raises:
        InputError: If no mask matches any rule.
    """
    labels_of = defaultdict(set)
    for source in sources:
        for match in match_segment(source, rules):
            has_label = not match.is_dicom and match.layer == 0
            labels_of[match.structure].add(match.values if has_label else None)
    if not labels_of:
        counts = Counter(source.structure for source in sources)
        commonest = [name for name, _ in counts.most_common(_MAX_NAMED)]
        raise OpenQuestionError(
            f"the masks have no structure in common: {', '.join(commonest)}",
            "a structure name that occurs in at least half of the series, or to be told which "
            "names to use: only the commonest, or all of these together as one structure called "
            "roi",
            f"structures: {json.dumps({commonest[0]: None}, ensure_ascii=False)}",
            f"structures: {json.dumps({'roi': '|'.join(map(re.escape, commonest))})}",
        )
    labels = [next(iter(labels_of[name])) if len(labels_of[name]) == 1 else None for name in rules]
    labels = [_named_colour(name) or values for name, values in zip(rules, labels, strict=True)]
    if all(labels) and len(set(labels)) == len(labels):
        pairs = zip(rules, labels, strict=True)
        return tuple(Structure(name, values, values[0]) for name, values in pairs if values)
    return tuple(Structure(name, label=label) for label, name in enumerate(rules, start=1))


def fill_absent(case: FolderCase, structures: Sequence[Structure]) -> FolderCase:
    """Return a case in which each reader has an empty mask for each missing structure."""
    present = {(source.reader, source.structure) for source in case.masks}
    source_by_reader = {source.reader: source for source in case.masks}
    empty_masks = tuple(
        replace(source, structure=structure.name, values=(), boxes=())
        for reader, source in source_by_reader.items()
        for structure in structures
        if (reader, structure.name) not in present
    )
    return replace(case, masks=case.masks + empty_masks)


def _named_colour(name: str) -> tuple[int, ...]:
    """Return the label of a segment that is named after its colour in the other masks, if it is."""
    match = re.fullmatch(r"colour ([0-9a-f]{6})", name)
    return (FIRST_COLOUR + int(match[1], 16),) if match else ()


def _may_be_synonyms(name: str, other: str) -> bool:
    marks, other_marks = _SIDE_OR_NUMBER.findall(name), _SIDE_OR_NUMBER.findall(other)
    if marks and other_marks and marks != other_marks:
        return False
    if re.fullmatch(r"segment \d+", other):
        return True
    stem, other_stem = (_SIDE_OR_NUMBER.sub("", text).strip() for text in (name, other))
    return SequenceMatcher(None, stem, other_stem).ratio() >= _MIN_SIMILARITY


def _plain(name: str) -> str:
    return re.sub(r"[\s_-]+", " ", name).strip().casefold()
