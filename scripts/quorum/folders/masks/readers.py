"""Decide who drew each segment: by a pattern of its name, or by the header of its DICOM file."""

import os
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import ONLY_READER, FolderCase, MaskSource
from quorum.cases.patterns import PatternEntry, parse_pattern
from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.images.dicom_masks.reading import read_author
from quorum.names.spellings import person_key, usual_spellings

UNMATCHED = "its name doesn't match the pattern of segments"

# GTV(AB), GTV_reader2 and GTV-1vis-2. A number only counts after another, because GTV-1 and GTV-2
# are lesions.
_ORDINARY_SEGMENTS = (
    r"{structure}({reader,(?!CT|MR|PE?T)[A-Z]{2,3}})",
    r"{structure}_{reader,(?:reader|rater|observer)\d+}",
    r"{structure,.*\d[a-z]+}-{reader,\d+}",
)
_REPEATED_RUN = re.compile(r"(?P<reader>.+) (?:run|repeat) ?(?P<repeat>\d+)", re.IGNORECASE)
_MAX_NAMED = 6
_WORD = re.compile(r"[^\W\d_]+\d*|\d+")


def change_masks(
    cases: Sequence[FolderCase], change: Callable[[MaskSource], Iterable[MaskSource]]
) -> list[FolderCase]:
    """Return the cases with each mask's source replaced by none, one or several."""
    return [
        replace(case, masks=tuple(new for source in case.masks for new in change(source)))
        for case in cases
    ]


def join_spellings(cases: Sequence[FolderCase], settings: FolderSettings) -> list[FolderCase]:
    """Give each reader one name, such as `Ann` for `ann`: that in the settings, or the usual one.

    Raises:
        InputError: If two spellings have each drawn a structure of one case.
    """
    names = [source.reader for case in cases for source in case.masks]
    usual = usual_spellings(names, person_key)
    in_settings = [*(settings.structures_of or ()), *(settings.scale_of or ())]
    stated = {person_key(name): name for name in in_settings}
    name_of = {name: stated.get(person_key(name), usual[name]) for name in usual}
    if all(name == new_name for name, new_name in name_of.items()):
        return list(cases)
    for case in cases:
        first_of: dict[tuple[str, str, str], str] = {}
        for source in case.masks:
            drawing = (name_of[source.reader], source.repeat, source.structure)
            if (first := first_of.setdefault(drawing, source.reader)) != source.reader:
                raise InputError(
                    f"a case has masks by {first} and by {source.reader}, who may be one reader",
                    "clearly different names for different readers",
                    "rename one of the two; or, if one reader has drawn twice, tell the drawings "
                    "apart with the wildcard {repeat} in the masks' pattern",
                )
    return change_masks(cases, lambda source: [replace(source, reader=name_of[source.reader])])


def may_name_a_reader(segment: str) -> bool:
    """Return whether a segment's name has one of the ordinary forms with a reader."""
    return any(parse_pattern(text).match(segment) for text in _ORDINARY_SEGMENTS)


def name_readers(
    segments: Sequence[FileRow], table: FileTable, query: FolderQuery, *, may_guess: bool
) -> None:
    """Fill in the structures and readers of segments, by their names or else by their files.

    Raises:
        InputError: If the setting `segments` matches none.
    """
    entries = query.settings.segments
    if may_guess and entries is None and (entries := _propose_pattern(segments)):
        table.is_guessed = True
        table.patterns = FolderSettings(segments=entries)
    for row in segments:
        values = match_segment_name(row.segment, entries)
        if values is None:
            row.set_unused(UNMATCHED)
        for name, value in (values or {}).items():
            setattr(row, name, value)
        row.structure = row.structure or row.segment
    if entries:
        _require_a_match(segments, entries)
        table.reader_origin = "the segments' names"
    unnamed = [row for row in segments if row.role == "mask" and not (row.reader or row.merge)]
    table.reader_origin = _name_by_files(unnamed, query.root) or table.reader_origin


def match_segment_name(name: str, entries: Sequence[PatternEntry] | None) -> dict[str, str] | None:
    """Return the structure, reader and repeat that the setting `segments` finds in a name.

    The result is None if no pattern matches, and empty if there are no patterns.
    """
    for entry in entries or ():
        if (values := parse_pattern(entry).match(name)) is not None:
            return {key: values[key] for key in ("structure", "reader", "repeat") if key in values}
    return None if entries else {}


def name_repeats(
    cases: Sequence[FolderCase],
) -> tuple[list[FolderCase], dict[str, tuple[str, str]]]:
    """Give each reading a name, also a repeated or unnamed one. Return `Legend.repeats` too."""
    repeats = {}

    def rename(source: MaskSource) -> list[MaskSource]:
        if source.repeat:
            repeats[source.reading] = (source.reader or ONLY_READER, source.repeat)
        return [replace(source, reader=source.reading, repeat="")]

    return change_masks(cases, rename), repeats


def _propose_pattern(segments: Sequence[FileRow]) -> tuple[str, ...]:
    """Return the ordinary pattern by which a case has several readers of a structure, if any."""
    for text in _ORDINARY_SEGMENTS:
        pattern = parse_pattern(text)
        readers = defaultdict(set)
        for row in segments:
            if values := pattern.match(row.segment):
                readers[row.case, values["structure"]].add(values["reader"])
        if any(len(names) > 1 for names in readers.values()):
            return (text,)
    return ()


def _require_a_match(segments: Sequence[FileRow], entries: Sequence[PatternEntry]) -> None:
    if segments and all(row.role == "unused" for row in segments):
        names = ", ".join(sorted({row.segment for row in segments})[:_MAX_NAMED])
        raise InputError(
            f"the pattern {entries[0]} matches no segment in the masks, so there are no masks to "
            "use",
            f"a pattern that matches the names of the segments in your mask files, such as {names}",
            "correct the setting `segments` in the file quorum.yaml in your data folder; for "
            "example, '{structure}_{reader}' matches a segment called GTV_ann",
        )


def _name_by_files(segments: Sequence[FileRow], root: Path) -> str:
    """Name the readers if a case has a structure in several DICOM files; return the evidence.

    Across cases, files are one reader's if they share their creator, description, name or folder.
    """
    segments = [row for row in segments if row.numbers]
    rivals = defaultdict(set)
    for row in segments:
        rivals[row.case or row.patient, row.structure].add(str(root / row.path))
    if all(len(paths) == 1 for paths in rivals.values()):
        return ""
    patient_of = {str(root / row.path): row.patient for row in segments}
    names = _names_by_signature(list(rivals.values()), patient_of)
    for row in segments:
        path = str(root / row.path)
        number = sorted(rivals[row.case or row.patient, row.structure]).index(path) + 1
        row.reader = names.get(path, f"{ONLY_READER} {number}")
        if run := _REPEATED_RUN.fullmatch(row.reader):
            row.reader, row.repeat = run["reader"], run["repeat"]
    if names:
        return "what differs in the files' creators, descriptions or names"
    return "assumed: the order of each series' files"


def _signatures(path: str) -> tuple[str, ...]:
    """Return the texts that may say who made a DICOM file."""
    return (*read_author(Path(path)), Path(path).name.removesuffix(".dcm"), Path(path).parent.name)


def _names_by_signature(
    rivals: Sequence[set[str]], patient_of: Mapping[str, str]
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
    num_first = len(os.path.commonprefix(words))  # noqa: RUF071 (they are no paths)
    num_last = len(os.path.commonprefix([phrase[::-1] for phrase in words]))  # noqa: RUF071
    names = [" ".join(phrase[num_first : len(phrase) - num_last]) for phrase in words]
    are_distinct = all(names) and len(set(names)) == len(texts)
    return dict(zip(texts, names if are_distinct else texts, strict=True))
