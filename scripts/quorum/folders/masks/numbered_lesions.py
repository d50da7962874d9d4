"""Recognise labels and names that only number a scan's lesions, and so are one structure."""

import contextlib
import math
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.folders.cases import Case
from quorum.folders.voxels.grids import labels_on_grid
from quorum.folders.voxels.label_files import read_labels
from quorum.folders.voxels.reading import open_scans, read_grid
from quorum.images.legend import Structure
from quorum.images.lesions import is_lesion_by_name, match_readers
from quorum.images.mask import Mask

_MAX_READ_CASES = 30
# ASSUME: up to this share of the lesions may break a rule by accident, such as two that touch, or
# one whose kind the readers dispute (choice).
_MAX_EXCEPTION_SHARE = 0.2
_NUMBERED_NAME = re.compile(r"(.*?)[\W_]*\d+")


class _CaseLabels(NamedTuple):
    by_lesion: list[list[set[int]]]
    """For each lesion, the labels that each of its readers gave it."""
    by_reader: list[list[int]]
    """For each reader, the labels of all their lesions, in ascending order."""


def numbered_names(structures: Sequence[Structure]) -> dict[str, str]:
    """Return a rule for `structures` that joins names such as `Nodule 1` and `Nodule 2`.

    It is empty unless several lesions have names, and these differ only in a number at their end.
    """
    names = [each.name for each in structures if is_lesion_by_name(each.name)]
    stems = {(match[1] if (match := _NUMBERED_NAME.fullmatch(name)) else name) for name in names}
    if len(names) < 2 or len({stem.lower() for stem in stems}) > 1:
        return {}
    return {min(stems): "|".join(map(re.escape, names))}


def are_labels_numbers(cases: Sequence[Case], root: Path) -> bool:
    """Return whether the labels in some cases' masks number lesions, and don't tell their kind.

    A lesion must have one label in each mask, unlike a tumour in its organ. And either the readers
    give the same lesion different labels, or each mask counts its lesions from 1.
    """
    labelled = [case for case in cases if case.masks]
    read = list(_read_cases(labelled[:: math.ceil(len(labelled) / _MAX_READ_CASES) or 1], root))
    lesions = [lesion for case in read for lesion in case.by_lesion]
    if not _is_usual([all(len(labels) == 1 for labels in lesion) for lesion in lesions]):
        return False
    agreements = [len(set().union(*lesion)) == 1 for lesion in lesions if len(lesion) > 1]
    if agreements and not _is_usual(agreements):
        return True
    masks = [labels for case in read for labels in case.by_reader if labels]
    are_counted = [labels == list(range(1, len(labels) + 1)) for labels in masks]
    has_unique_labels = _is_usual([len(set(labels)) == len(labels) for labels in masks])
    # With the same labels in every mask, they may as well be organs.
    return has_unique_labels and _is_usual(are_counted) and len(set(map(len, masks))) > 1


def _is_usual(outcomes: Sequence[bool]) -> bool:
    return bool(outcomes) and sum(outcomes) >= (1 - _MAX_EXCEPTION_SHARE) * len(outcomes)


def _read_cases(cases: Sequence[Case], root: Path) -> Iterator[_CaseLabels]:
    for case in cases:
        # Whoever reads the case for its samples counts it, with its reason.
        with contextlib.suppress(Dropped):
            yield _read_case(case, root)


def _read_case(case: Case, root: Path) -> _CaseLabels:
    grid = read_grid(case, open_scans(case, root))
    outside = [*case.legend.background, *case.legend.ignored]
    label_maps: list[Array] = []
    for path, source in {source.path: source for source in case.masks}.items():
        if source.is_dicom:
            return _CaseLabels([], [])
        layers, _ = labels_on_grid(read_labels(source), path, grid, outside[0])
        label_maps.append(layers[0])
    masks = [Mask.of(~np.isin(labels, outside)) for labels in label_maps]

    found = _CaseLabels([], [[] for _ in masks])
    for lesion in match_readers(masks, grid.geometry.spacing_mm):
        if lesion.is_speck:
            continue
        found.by_lesion.append([])
        for reader in lesion.readers:
            mark = lesion.marks[reader]
            labels = set(np.unique(label_maps[reader][mark.box][mark.inside]).tolist())
            found.by_lesion[-1].append(labels)
            found.by_reader[reader].extend(labels)
    return found._replace(by_reader=list(map(sorted, found.by_reader)))
