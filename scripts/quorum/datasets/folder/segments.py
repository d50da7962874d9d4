"""The named masks in DICOM SEG and RTSTRUCT files: which structure each shows, and who drew it."""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, TypeAlias

import pandas as pd

from quorum.core.errors import InputError
from quorum.images.dicom_masks import MaskSource
from quorum.samples.sample import MAX_READERS

StructurePatterns: TypeAlias = Mapping[str, str | None]
"""By a structure's name, a regular expression for its segments' names; None for just that name."""

# ASSUME: a structure counts if at least half of the annotated series have it (choice).
_MIN_SHARE_OF_SERIES = 0.5
_MAX_NAMED = 6


class Segment(NamedTuple):
    """A segment of a SEG file, or an ROI of an RTSTRUCT file.

    Attributes:
        series_uid: The series that it was drawn on.
        path: The file.
        name: Its name in the file.
        structure: That name without the reader's.
        reader: Who drew it if a pattern tells, otherwise the file.
        description: The file's SeriesDescription.
    """

    series_uid: str
    path: str
    name: str
    structure: str
    reader: str
    description: str


def read_segments(masks: pd.DataFrame, root: Path, reader_pattern: str | None) -> list[Segment]:
    """Return the segments of some files.

    Args:
        masks: The files' rows of the table `files`.
        root: The folder that their paths are relative to.
        reader_pattern: Finds the reader in a segment's name or, failing that, in its file's
            description. Segments in which it finds nobody are left out, and so are those whose
            name is only the reader's. If it is None, each file counts as a reader.
    """
    segments = []
    for file in masks.itertuples():
        path = str(root / file.path)
        description = str(file.description)
        for name in json.loads(file.structures):
            structure = name
            if reader_pattern is None:
                reader = path
            elif match := re.search(reader_pattern, name):
                reader = match[0]
                structure = name.replace(reader, "", 1)
            elif match := re.search(reader_pattern, description):
                reader = match[0]
            else:
                continue
            if structure:
                segments.append(
                    Segment(file.series_uid, path, name, structure, reader, description)
                )
    return segments


def choose_structures(
    segments: Sequence[Segment], wanted: StructurePatterns, root: Path
) -> StructurePatterns:
    """Return the wanted structures or, without any, those that at least half the series have.

    Only series with segments count. A structure that is chosen this way has no pattern (None).

    Raises:
        InputError: If there are segments, but none of them shows such a structure.
    """
    # Each structure counts once per series. Unlike a set, the dict keeps the order.
    occurrences = dict.fromkeys((segment.series_uid, segment.structure) for segment in segments)
    series_counts = Counter(structure for _, structure in occurrences)
    num_series = len({segment.series_uid for segment in segments})
    patterns = wanted
    if not patterns:
        min_count = _MIN_SHARE_OF_SERIES * num_series
        common = [name for name, count in series_counts.items() if count >= min_count]
        patterns = dict.fromkeys(sorted(common))

    is_any_shown = any(_shows(segment, name, patterns) for segment in segments for name in patterns)
    if segments and not is_any_shown:
        names = ", ".join(name for name, _ in series_counts.most_common(_MAX_NAMED))
        raise InputError(
            f"the masks of {num_series} series in {root} have no structure in common: {names}",
            "a name that at least half of them have, or source.structures",
            "set source.structures to a regular expression per structure, such as "
            "{tumour: 'gtv|tumou?r'}",
        )
    return patterns


class SegmentSelector:
    """Assigns segments to structures and readers, so that a reader has one bit in all series.

    Args:
        segments: Those of all series.
        patterns: The wanted structures.
        reader_pattern: The pattern that the segments were read with.

    Raises:
        InputError: If that pattern found no reader, or more than a sample can have.
    """

    def __init__(
        self,
        segments: Sequence[Segment],
        patterns: StructurePatterns,
        reader_pattern: str | None = None,
    ) -> None:
        self._patterns = patterns
        # `_bits` has each reader's bit: by structure, and then by `Segment.reader`.
        # Without a pattern, that reader is a file's path, and each structure numbers its own files.
        if reader_pattern is None:
            self._bits = {name: _number_files(self._showing(name, segments)) for name in patterns}
        else:
            self._bits = dict.fromkeys(patterns, _number_readers(segments, reader_pattern))

    def mask_sources(self, segments: Sequence[Segment]) -> tuple[MaskSource, ...]:
        """Return the masks of the wanted structures among one series' segments."""
        return tuple(
            MaskSource(segment.path, segment.name, index, self._bits[name][segment.reader])
            for index, name in enumerate(self._patterns)
            for segment in self._showing(name, segments)
        )

    def _showing(self, structure: str, segments: Iterable[Segment]) -> list[Segment]:
        """Return those of the segments that are of a structure."""
        return [segment for segment in segments if _shows(segment, structure, self._patterns)]


def _shows(segment: Segment, structure: str, patterns: StructurePatterns) -> bool:
    """Return whether a segment's name matches a structure's pattern.

    A structure without a pattern needs a segment of exactly the same name.
    """
    pattern = patterns[structure]
    if pattern is None:
        return segment.structure == structure
    return re.search(pattern, segment.structure, re.IGNORECASE) is not None


def _number_readers(segments: Sequence[Segment], reader_pattern: str) -> dict[str, int]:
    """Return each reader's bit, in alphabetical order; the pattern is for the error message."""
    readers = sorted({segment.reader for segment in segments})
    if not 0 < len(readers) <= MAX_READERS:
        first_readers = readers[: MAX_READERS + 1]
        raise InputError(
            f"source.reader, {reader_pattern!r}, matches {len(readers)} readers {first_readers}",
            f"1 to {MAX_READERS}, named in the structures' names or the files' descriptions",
            "correct it, or omit it if every file is from one reader",
        )
    return {reader: bit for bit, reader in enumerate(readers)}


def _number_files(segments: Sequence[Segment]) -> dict[str, int]:
    """Return a reader's number (from 0) for the file of each segment, by the file's path.

    Within a series, each file is by another reader. Across series, files with the same name, or
    else the same description, are by the same reader. Failing both, they are numbered in order.
    """
    # One segment stands for each file.
    files = list({segment.path: segment for segment in segments}.values())
    reader_by_path = _number_files_by(files, lambda file: Path(file.path).name)
    reader_by_path = reader_by_path or _number_files_by(files, lambda file: file.description)
    if reader_by_path:
        return reader_by_path
    num_earlier: Counter[str] = Counter()
    for file in sorted(files, key=lambda file: file.path):
        reader_by_path[file.path] = num_earlier[file.series_uid]
        num_earlier[file.series_uid] += 1
    return reader_by_path


def _number_files_by(
    files: Sequence[Segment], signature: Callable[[Segment], str]
) -> dict[str, int]:
    """Return a reader's number for each file's path, with one reader per value of `signature`.

    The result is empty unless the signature, such as the file's name, seems to identify readers:
    some series must have several files, the signature must differ between the files of a series
    and recur in other series, and it may have at most `MAX_READERS` values.
    """
    signatures = sorted({signature(file) for file in files})
    is_unique_in_series = len({(file.series_uid, signature(file)) for file in files}) == len(files)
    has_several_per_series = len({file.series_uid for file in files}) < len(files)
    recurs = len(signatures) < len(files)
    if is_unique_in_series and has_several_per_series and recurs and len(signatures) <= MAX_READERS:
        return {file.path: signatures.index(signature(file)) for file in files}
    return {}
