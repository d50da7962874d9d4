"""Decide the structures of masks that have names: DICOM's and 3D Slicer's segments, and files."""

import functools
import json
import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from difflib import SequenceMatcher

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.patterns import names_match
from quorum.cases.settings import OpenQuestionError, StructureRule
from quorum.images.legend import FIRST_COLOUR, Structure
from quorum.names.labels import label_key

# ASSUME: a DICOM structure counts if at least half of the annotated series have it (choice).
# Treatment plans have dozens of auxiliary ones.
_MIN_SHARE_OF_SERIES = 0.5
# ASSUME: names that share this much of their letters, as tumor and tumour, may be one (choice).
_MIN_SIMILARITY = 0.8
_SIDE_OR_NUMBER = re.compile(r"\d+|\b(?:l(?=eft\b|t?\b)|r(?=ight\b|t?\b))")
_MAX_NAMED = 6
_NUMBER_AS_NAME = re.compile(r"label (?P<label>-?\d{1,9})|colour (?P<colour>[0-9a-f]{6})", re.I)


def choose_names(cases: Sequence[FolderCase]) -> list[str]:
    """Return the names of the structures to use, each in its usual spelling.

    `Lung_L`, `lung l` and `left lung` are the same, unless a reader's masks of a case have both.
    """
    named = [
        [
            source
            for source in case.masks
            if source.structure and not is_background(source.structure)
        ]
        for case in cases
    ]
    key_of = _keys_of_names(named)
    spellings: dict[Hashable, Counter[str]] = defaultdict(Counter)
    counts: Counter[Hashable] = Counter()
    certain = set()
    has_readers = any(source.reader for sources in named for source in sources)
    for sources in named:
        counts.update({key_of[source.structure] for source in sources if source.is_dicom})
        for source in sources:
            spellings[key_of[source.structure]][source.structure] += 1
            if source.reader or not (source.is_dicom or has_readers):
                certain.add(key_of[source.structure])
    usual = {key: names.most_common(1)[0][0] for key, names in spellings.items()}
    num_series = sum(any(source.is_dicom for source in sources) for sources in named)
    min_count = _MIN_SHARE_OF_SERIES * num_series
    common = set() if has_readers else {key for key in counts if counts[key] >= min_count}
    others = [name for key, name in usual.items() if key in certain - common]
    return sorted(usual[key] for key in common) + others


def is_background(name: str) -> bool:
    """Return whether a segment is the background, as the one that Grow from seeds needs is."""
    return _plain(name) == "background"


def number_in(name: str) -> int | None:
    """Return the label that a name such as `label 2` or `colour ff0000` stands for, if any."""
    match = _NUMBER_AS_NAME.fullmatch(name)
    if match is None:
        return None
    return FIRST_COLOUR + int(match["colour"], 16) if match["colour"] else int(match["label"])


def refuse_synonyms(cases: Sequence[FolderCase], chosen: Sequence[str]) -> None:
    """Check that none of the chosen structures has another name in some cases.

    Raises:
        InputError: If two names are alike, or one is a program's default, and no case has both.
    """
    owners = defaultdict(set)
    rules = dict.fromkeys(chosen)
    for case in cases:
        for source in case.masks:
            match, *_ = match_segment(source, rules) or [source]
            owners[_plain(match.structure)].add((case.name, source.reader))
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
            rarer = min(key, synonyms[0], key=lambda text: len(owners[text]))
            masks = (source for case in cases for source in case.masks)
            example = next((mask for mask in masks if _plain(mask.structure) == rarer), None)
            # The path of a DICOM file may name a patient.
            where = f" (see {example.path})" if example and not example.is_dicom else ""
            raise OpenQuestionError(
                f"some masks are called {name} and others {synonyms[0]}{where}, but no case has "
                "both",
                "to be told whether these names mean the same structure (if so, choose the line "
                "that joins them with |) or different structures",
                f"structures: {json.dumps(joined, ensure_ascii=False)}",
                f"structures: {json.dumps(dict.fromkeys(chosen), ensure_ascii=False)}",
            )


def match_segment(source: MaskSource, rules: Mapping[str, StructureRule]) -> list[MaskSource]:
    """Return a named mask once for each structure that it belongs to."""
    name = source.structure
    spelled = {
        structure
        for structure, rule in rules.items()
        if not isinstance(rule, str) and _plain(structure) == _plain(name)
    }
    return [
        replace(source, structure=structure)
        for structure, rule in rules.items()
        if (
            names_match(rule, name)
            if isinstance(rule, str)
            else structure in spelled or (not spelled and label_key(structure) == label_key(name))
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
    labels = [
        values if (number := number_in(name)) is None else (number,)
        for name, values in zip(rules, labels, strict=True)
    ]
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


def _keys_of_names(named: Sequence[Sequence[MaskSource]]) -> dict[str, Hashable]:
    """Return what each name shares with its other spellings, given each case's named masks."""
    distinct: set[Hashable] = set()
    for sources in named:
        names = {(source.reader, _plain(source.structure)): source.structure for source in sources}
        counts = Counter((reader, label_key(name)) for (reader, _), name in names.items())
        distinct.update(key for (_, key), count in counts.items() if count > 1)
    first_of: dict[str, str] = {}
    key_of: dict[str, Hashable] = {}
    for name in dict.fromkeys(source.structure for sources in named for source in sources):
        key = label_key(first_of.setdefault(_plain(name), name))
        key_of[name] = _plain(name) if key in distinct else key
    return key_of


def _may_be_synonyms(name: str, other: str) -> bool:
    marks, other_marks = _SIDE_OR_NUMBER.findall(name), _SIDE_OR_NUMBER.findall(other)
    if marks and other_marks and marks != other_marks:
        return False
    if re.fullmatch(r"segment \d+", other):
        return True
    stem, other_stem = (_SIDE_OR_NUMBER.sub("", text).strip() for text in (name, other))
    return SequenceMatcher(None, stem, other_stem).ratio() >= _MIN_SIMILARITY


@functools.lru_cache(maxsize=4096)
def _plain(name: str) -> str:
    return re.sub(r"[\s_-]+", " ", name).strip().casefold()
