"""Find the masks that don't number their objects, although they are read as instances."""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.instance_files import read_instance_classes
from quorum.cases.outlines import has_outlines
from quorum.cases.soft_masks import WHITE
from quorum.folders.voxels.survey import MaskValues


def mark_binary_masks(
    cases: Sequence[FolderCase], files: Mapping[str, MaskValues], background: Sequence[int]
) -> list[FolderCase]:
    """Return cases whose binary masks lack `is_numbered`, so that their components are objects.

    A reader's masks are binary if none has several labels, segments or files for one class. Their
    label maps, their files of segments, and the masks that Quorum wrote are judged separately.
    Among numbered masks, one with a single label is a single object, unless that label is white.

    Args:
        cases: Their masks have structures and readers.
        files: The values of the readers' mask files to consider, by path.
        background: The labels that are no objects.
    """

    def labels_of(source: MaskSource) -> set[int]:
        labels = set(source.values or ())
        if source.path in files:
            present = set(files[source.path].labels).difference(background)
            labels = present if source.values is None else labels & present
        return labels

    def is_own(source: MaskSource) -> bool:
        return source.path in files and bool(files[source.path].covered)

    def kind_of(source: MaskSource) -> tuple[str, bool, bool]:
        return source.reader, bool(source.segment), is_own(source)

    num_parts: Counter[tuple[Hashable, str, str]] = Counter()
    for case in cases:
        for source in case.masks:
            num_parts[kind_of(source), case.name, source.structure] += len(labels_of(source))
    numbering = {kind for (kind, *_), count in num_parts.items() if count > 1}

    def marked(case: FolderCase, source: MaskSource) -> MaskSource:
        is_alone = num_parts[kind_of(source), case.name, source.structure] == 1
        is_binary = kind_of(source) not in numbering or (is_alone and labels_of(source) == {WHITE})
        if is_binary and not _lists_objects(source.path):
            return replace(source, is_numbered=False)
        return source

    return [
        replace(case, masks=tuple(marked(case, source) for source in case.masks)) for case in cases
    ]


def _lists_objects(path: str) -> bool:
    """Return whether a file's format says what each object is, whatever its number of parts."""
    return has_outlines(path) or read_instance_classes(Path(path)) is not None
