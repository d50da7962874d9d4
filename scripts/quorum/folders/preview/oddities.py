"""Measure every mask of a folder, and find the cases that a person should look at."""

import math
import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from itertools import chain, combinations
from typing import NamedTuple, TypeAlias

import numpy as np

from quorum.core.errors import Dropped, DropReason
from quorum.core.logs import progress
from quorum.folders.cases import Case
from quorum.folders.description import FolderDescription
from quorum.folders.reading import read_masks
from quorum.images.mask import Mask

# ASSUME: something is odd if at most a quarter of the cases have it, and a size if it is three
# times above or below the median and outside Tukey's far fences (choice).
_MAX_RARE_SHARE = 0.25
_MIN_ODD_RATIO = 3
_FENCE_IQRS = 3
_MIN_READERS_DICE = 0.3

_Remarks: TypeAlias = Iterator[tuple[str, str]]
"""Cases' names, each with what is odd about it."""


class Drawing(NamedTuple):
    """A structure in one case.

    Attributes:
        size: The readers' mean volume [mm³] or area [mm²]; without a spacing, in pixels.
        lowest_dice: That of the two readers who differ most; 1 for a single reader.
    """

    size: float
    lowest_dice: float


Drawings: TypeAlias = Mapping[str, Mapping[str, Drawing]]
"""By structure and case. A case in which nobody drew the structure is missing."""


def measure_masks(
    description: FolderDescription, threads: int
) -> tuple[FolderDescription, Drawings]:
    """Read all masks. The returned description also excludes the cases where that fails."""

    def measure(case: Case) -> tuple[Case, dict[str, Drawing]]:
        try:
            masks = read_masks(case, description.root)
        except Dropped as dropped:
            return replace(case, dropped=DropReason(dropped.reason, dropped.detail)), {}
        axes = zip(masks.geometry.shape, masks.geometry.spacing_mm, strict=True)
        voxel_size = math.prod(step_mm for length, step_mm in axes if length > 1)
        sizes = {name: _drawing(drawn, voxel_size) for name, drawn in masks.drawn.items() if drawn}
        return replace(case, unusable=masks.unusable), sizes

    drawings: dict[str, dict[str, Drawing]] = {one.name: {} for one in description.structures}
    usable: list[Case] = []
    excluded = list(description.excluded)
    with ThreadPoolExecutor(threads) as pool:
        outcomes = progress(pool.map(measure, description.cases), "masks", len(description.cases))
        for case, sizes in outcomes:
            (excluded if case.dropped else usable).append(case)
            for structure, drawing in sizes.items():
                drawings[structure][case.name] = drawing
    surveys = {case.name: description.surveys[case.name] for case in usable}
    measured = replace(description, cases=tuple(usable), excluded=tuple(excluded), surveys=surveys)
    return measured, drawings


def find_oddities(description: FolderDescription, drawings: Drawings) -> dict[str, list[str]]:
    """Return what is odd about each odd case, by its name. Those with the most come first."""
    names = [case.name for case in description.cases]
    found = [_odd_masks(structure, drawn, names) for structure, drawn in drawings.items()]
    remarks = defaultdict(list)
    for name, remark in chain(_odd_images(description), *found):
        remarks[name].append(remark)
    return dict(sorted(remarks.items(), key=lambda item: -len(item[1])))


def _drawing(masks: Mapping[str, Mask], voxel_size: float) -> Drawing:
    pairs = combinations(masks.values(), 2)
    dice = [one.dice(other) for one, other in pairs if one.num_voxels or other.num_voxels]
    size = statistics.fmean(mask.num_voxels for mask in masks.values()) * voxel_size
    return Drawing(size, min(dice, default=1.0))


def _odd_images(description: FolderDescription) -> _Remarks:
    for case in description.cases:
        details = dict.fromkeys(file.detail for file in case.unusable)
        yield from ((case.name, f"an unusable mask: {detail}") for detail in details)
    for first, *others in description.copies:
        yield first, f"the same image as {others[0]}"
        yield from ((other, f"the same image as {first}") for other in others)
    surveys = description.surveys.items()
    yield from _outliers("spacing", {name: max(one.spacing_mm) for name, one in surveys})
    yield from _outliers("image size", {name: max(one.shape_vox) for name, one in surveys})
    channels = {name: one.channels[0] for name, one in surveys if one.channels}
    ranges = {name: values.high - values.low for name, values in channels.items()}
    yield from ((name, "a blank image") for name, width in ranges.items() if not width)
    yield from _outliers("range of values", ranges)


def _odd_masks(structure: str, drawn: Mapping[str, Drawing], names: list[str]) -> _Remarks:
    groups = {
        f"{structure} isn't drawn": [name for name in names if name not in drawn],
        f"{structure} is empty": [name for name, one in drawn.items() if not one.size],
        f"one of the few with {structure}": [name for name, one in drawn.items() if one.size],
    }
    for remark, group in groups.items():
        if len(group) <= _MAX_RARE_SHARE * len(names):
            yield from ((name, remark) for name in group)
    yield from _outliers(f"size of {structure}", {name: one.size for name, one in drawn.items()})
    for name, one in drawn.items():
        if one.lowest_dice < _MIN_READERS_DICE:
            yield name, f"two readers of {structure} have a Dice of {one.lowest_dice:.2f}"


def _outliers(quantity: str, values: Mapping[str, float]) -> _Remarks:
    logarithms = {name: math.log(value) for name, value in values.items() if value > 0}
    if not logarithms:
        return
    low, median, high = np.percentile(list(logarithms.values()), [25, 50, 75])
    fence = _FENCE_IQRS * (high - low)
    for name, value in logarithms.items():
        is_outside = not low - fence <= value <= high + fence
        if is_outside and abs(value - median) > math.log(_MIN_ODD_RATIO):
            yield name, f"{quantity}: {math.exp(value - median):.3g} times the median"
