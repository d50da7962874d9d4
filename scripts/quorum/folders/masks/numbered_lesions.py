"""Recognise labels and names that only number an image's objects, and don't tell their kind."""

import contextlib
import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.grids import labels_on_grid
from quorum.cases.label_files import read_labels
from quorum.cases.outlines import has_outlines
from quorum.cases.reading import open_scans, read_grid, split_labels
from quorum.cases.settings import OpenQuestionError
from quorum.core.errors import Dropped
from quorum.folders.masks.readers import change_masks
from quorum.folders.masks.structures import MANY_OBJECTS, MAX_STRUCTURES
from quorum.folders.voxels.survey import MaskValues
from quorum.images.geometry import Geometry
from quorum.images.legend import UNNAMED_STRUCTURE, Structure
from quorum.images.lesions import is_lesion_by_name, match_readers, split_components
from quorum.images.mask import Mask
from quorum.names.files import natural_order

_MAX_READ_CASES = 30
# These are in memory together.
_MAX_KEPT_CASES = 10
# ASSUME: up to this share of the lesions may break a rule by accident, such as two that touch, or
# one whose kind the readers dispute (choice).
_MAX_EXCEPTION_SHARE = 0.2
_NUMBERED_NAME = re.compile(r"(.*?)[\W_]*\d+")
# ASSUME: labels 1 to n count objects if n takes at least four values among the masks, or two if
# they are many. Beyond 32, they aren't vertebrae or teeth (choice).
_MIN_OBJECT_COUNTS = 4
_MAX_COUNTED_ORGANS = 32
# ASSUME: from one image to the next, the line between two organs turns by less than 45 degrees
# (choice).
_MIN_ORGANS_COSINE = 0.7


class _LabelledCase(NamedTuple):
    grid: Geometry
    by_file: list[tuple[str, dict[int, Mask]]]
    """The reader of each mask file, and the mask of each of its labels."""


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


def name_classes(cases: Sequence[FolderCase], files: Mapping[str, MaskValues]) -> list[FolderCase]:
    """Return cases in which single objects, such as `Nodule 1` and `Nodule 2`, have one class.

    The names of files with several objects, and of COCO's and labelme's classes, stay as they are.
    """
    masks = [source for case in cases for source in case.masks]
    named_files = [mask for mask in masks if mask.structure and not (mask.segment or mask.is_dicom)]
    have_several = any(len(set(files[mask.path].labels) - {0}) > 1 for mask in named_files)
    if have_several or any(has_outlines(mask.path) for mask in masks):
        return list(cases)

    def rename(source: MaskSource) -> list[MaskSource]:
        return [replace(source, structure=class_of(source.structure))]

    return change_masks(cases, rename)


def class_of(name: str) -> str:
    """Return an object's name without a number at its end: `Nodule` for `Nodule 2`."""
    match = _NUMBERED_NAME.fullmatch(name)
    return match[1] or UNNAMED_STRUCTURE if match else name


def refuse_numbered_files(cases: Sequence[FolderCase]) -> None:
    """Raise an `InputError` if cases have different numbers of files such as lesion_1.nii."""
    by_case = [{mask.structure for mask in case.masks if not mask.segment} for case in cases]
    names = sorted(set().union(*by_case), key=natural_order)
    are_numbered = all(map(str.isdigit, names)) or numbered_names(list(map(Structure, names)))
    are_counted = all(in_case == set(names[: len(in_case)]) for in_case in by_case)
    if are_numbered and are_counted and len(set(map(len, by_case)) - {0}) > 1:
        raise OpenQuestionError(
            f"the cases have up to {len(names)} numbered mask files, as if each object had its "
            "own file",
            "to be told whether the files are separate objects of one class, such as several "
            "lesions (instances: true), or different structures (instances: false)",
            "instances: true",
            "instances: false",
        )


def refuse_numbered_labels(
    cases: Sequence[FolderCase], files: Mapping[str, MaskValues], root: Path
) -> None:
    """Raise an `InputError` if the labels in some cases' mask files seem to number objects."""
    outside = {*cases[0].legend.background, *cases[0].legend.ignored}
    by_file = [labels for file in files.values() if (labels := set(file.labels) - outside)]
    are_too_many = len(set().union(*by_file)) > MAX_STRUCTURES
    if are_too_many or _look_numbered(by_file, cases, root):
        answers = ["instances: true", f"structures: {{{UNNAMED_STRUCTURE}: null}}"]
        raise OpenQuestionError(
            f"the masks have up to {max(map(len, by_file))} labels, as if each object had its own "
            "number",
            "to be told whether the labels are separate objects such as cells (instances: true), "
            "parts of one structure (the line with structures), or different structures",
            *(answers if are_too_many else [*answers, "instances: false"]),
        )


def are_connected(objects: Sequence[Mask]) -> bool:
    """Return whether nearly all masks are one connected component, apart from small fragments."""
    shares = [split_components(mask)[0].num_voxels / mask.num_voxels for mask in objects]
    return _is_usual([share >= 1 - _MAX_EXCEPTION_SHARE for share in shares])


def are_labels_numbers(cases: Sequence[FolderCase], root: Path) -> bool:
    """Return whether the labels in some cases' masks number lesions, and don't tell their kind.

    A lesion must have one label in each mask, unlike a tumour in its organ. And either the readers
    give the same lesion different labels, or each mask counts its lesions from 1.
    """
    return _number_lesions(_read_cases(cases, root, _MAX_READ_CASES), min_counts=2)


def _look_numbered(by_file: Sequence[set[int]], cases: Sequence[FolderCase], root: Path) -> bool:
    counts = set(map(len, by_file))
    most = max(counts, default=0)
    are_counted = all(max(labels) == len(labels) for labels in by_file)
    has_readers = len(by_file) > len(cases)
    if most < 2 or not (most >= MANY_OBJECTS or has_readers or (are_counted and len(counts) > 2)):
        return False
    read = list(_read_cases(cases, root, _MAX_KEPT_CASES))
    objects = [mask for case in read for _, masks in case.by_file for mask in masks.values()]
    # In the frames of a film, cells keep their numbers and places as organs do.
    if most >= MANY_OBJECTS and all(1 in mask.shape for mask in objects) and are_connected(objects):
        return True
    if are_counted and len(counts) >= (2 if most >= MANY_OBJECTS else _MIN_OBJECT_COUNTS):
        return most > _MAX_COUNTED_ORGANS or not _have_fixed_places(read)
    if _have_fixed_places(read) or not are_connected(objects):
        return False
    # With one or two labels per mask, the second may be a lesion beside an organ.
    return most >= MANY_OBJECTS or _number_lesions(read, min_counts=3)


def _have_fixed_places(cases: Sequence[_LabelledCase]) -> bool:
    """Return whether each label lies in the same direction from the next in nearly all cases."""
    directions = defaultdict(list)
    for grid, by_file in cases:
        for reader, masks in by_file:
            for first, second in pairwise(masks):
                step_mm = (masks[second].center_vox - masks[first].center_vox) * grid.spacing_mm
                if length_mm := np.linalg.norm(step_mm):
                    direction_lps = grid.direction @ step_mm[::-1] / length_mm
                    directions[reader, first, second].append(direction_lps)
    pairs = (pair for in_cases in directions.values() for pair in pairwise(in_cases))
    return _is_usual([float(first @ second) > _MIN_ORGANS_COSINE for first, second in pairs])


def _number_lesions(cases: Iterable[_LabelledCase], min_counts: int) -> bool:
    read = [_labels_of_lesions(case) for case in cases]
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
    return has_unique_labels and _is_usual(are_counted) and len(set(map(len, masks))) >= min_counts


def _is_usual(outcomes: Sequence[bool]) -> bool:
    return bool(outcomes) and sum(outcomes) >= (1 - _MAX_EXCEPTION_SHARE) * len(outcomes)


def _read_cases(cases: Sequence[FolderCase], root: Path, max_cases: int) -> Iterator[_LabelledCase]:
    """Yield some of the cases that have label maps."""
    labelled = [case for case in cases if any(not mask.is_dicom for mask in case.masks)]
    for case in labelled[:: math.ceil(len(labelled) / max_cases) or 1]:
        # Whoever reads the case for its samples counts it, with its reason.
        with contextlib.suppress(Dropped):
            yield _read_case(case, root)


def _read_case(case: FolderCase, root: Path) -> _LabelledCase:
    grid = read_grid(case, open_scans(case, root))
    outside = [*case.legend.background, *case.legend.ignored]
    by_file = []
    for path, source in {mask.path: mask for mask in case.masks if not mask.is_dicom}.items():
        layers, _ = labels_on_grid(read_labels(source), path, grid, outside[0])
        by_file.append((source.reader, split_labels(layers[0], outside)))
    return _LabelledCase(grid.geometry, by_file)


def _labels_of_lesions(case: _LabelledCase) -> _CaseLabels:
    by_label = [masks for _, masks in case.by_file]
    unions = [Mask.merge(case.grid.shape, masks.values()) for masks in by_label]
    found = _CaseLabels([], [[] for _ in unions])
    for lesion in match_readers(unions, case.grid.spacing_mm):
        if lesion.is_speck:
            continue
        found.by_lesion.append([])
        for reader in lesion.readers:
            mark = lesion.marks[reader]
            labels = {label for label, mask in by_label[reader].items() if mark.num_shared(mask)}
            found.by_lesion[-1].append(labels)
            found.by_reader[reader].extend(labels)
    return found._replace(by_reader=list(map(sorted, found.by_reader)))
