"""Measure every mask of a folder, and find the cases that a person should look at."""

import math
import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from itertools import chain
from typing import NamedTuple, TypeAlias

import numpy as np

from quorum.cases.case import FolderCase
from quorum.cases.channel_values import ChannelValues
from quorum.cases.reading import CaseMasks, read_masks
from quorum.core.errors import Dropped, DropReason
from quorum.core.logs import progress
from quorum.folders.described import FolderDescription
from quorum.images.intensities import MIN_GREY_LEVELS
from quorum.images.legend import RELATIVE, ObjectKind
from quorum.images.mask_faults import CaseFacts, DrawnCase, MaskFault, find_faults, measure_case

UNUSABLE_FILE = "an unusable file"
"""The start of a remark whose details may name the file."""

# ASSUME: something is unusual if at most a quarter of the cases have it, and a size if it is three
# times above or below the median and outside Tukey's far fences (choice).
_MAX_RARE_SHARE = 0.25
_MIN_OUTLIER_RATIO = 3
_FENCE_IQRS = 3

_Remarks: TypeAlias = Iterator[tuple[str, str]]
"""Cases' names, each with what is unusual about it."""


class MaskStatistics(NamedTuple):
    """A structure in one case.

    Attributes:
        size: The readers' mean volume [mm³] or area [mm²]; without a spacing, in pixels. For
            objects, it is the median of their sizes.
        object_sizes: The volume or area of each reader's instances, or the longest side of their
            boxes [mm].
    """

    size: float
    object_sizes: Sequence[float] = ()


StatisticsByStructure: TypeAlias = Mapping[str, Mapping[str, MaskStatistics]]
"""By structure and case. A case in which nobody drew the structure is missing."""


class MeasuredMasks(NamedTuple):
    """What all masks of a folder show.

    Attributes:
        description: It also excludes the cases whose masks can't be read.
        statistics_of: Their sizes.
        faults: The masks that look wrong.
    """

    description: FolderDescription
    statistics_of: StatisticsByStructure
    faults: list[MaskFault]


def measure_masks(description: FolderDescription, threads: int) -> MeasuredMasks:
    """Read all masks."""

    def measure(case: FolderCase) -> tuple[FolderCase, dict[str, MaskStatistics], CaseFacts | None]:
        try:
            masks = read_masks(case, description.root)
        except Dropped as dropped:
            return replace(case, dropped=DropReason(dropped.reason, dropped.detail)), {}, None
        sizes = {
            name: _mask_statistics(masks, name, case.legend.object_kind)
            for name, by_reader in masks.by_structure.items()
            if by_reader
        }
        return replace(case, unusable=masks.unusable), sizes, _facts(case, masks)

    statistics_of: dict[str, dict[str, MaskStatistics]] = {
        structure.name: {} for structure in description.structures
    }
    usable: list[FolderCase] = []
    excluded = list(description.excluded)
    all_facts = []
    with ThreadPoolExecutor(threads) as pool:
        outcomes = progress(pool.map(measure, description.cases), "masks", len(description.cases))
        for case, sizes, facts in outcomes:
            all_facts += [facts] if facts else []
            (excluded if case.dropped else usable).append(case)
            for structure, mask_statistics in sizes.items():
                statistics_of[structure][case.name] = mask_statistics
    surveys = {case.name: description.surveys[case.name] for case in usable}
    measured = replace(description, cases=tuple(usable), excluded=tuple(excluded), surveys=surveys)
    counts = {
        structure: sum(len(mask.object_sizes) for mask in by_case.values())
        for structure, by_case in statistics_of.items()
    }
    counted = replace(measured, object_counts=counts)
    return MeasuredMasks(counted, statistics_of, find_faults(all_facts))


def find_outliers(
    description: FolderDescription, statistics_of: StatisticsByStructure, faults: Mapping[str, str]
) -> dict[str, list[str]]:
    """Return what is unusual about each outlier, by its name.

    The cases with `faults` come first, and then those with the most remarks.
    """
    of_masks = [
        _unusual_masks(structure, by_case, description.cases)
        for structure, by_case in statistics_of.items()
    ]
    remarks = defaultdict(list)
    for name, remark in chain(faults.items(), _unusual_images(description), *of_masks):
        remarks[name].append(remark)
    return dict(sorted(remarks.items(), key=lambda item: (item[0] not in faults, -len(item[1]))))


def _facts(case: FolderCase, masks: CaseMasks) -> CaseFacts:
    drawn = masks.as_drawn()
    spacing_mm = drawn.geometry.spacing_mm
    category = case.category or ""
    return measure_case(
        DrawnCase(
            case.name, category, drawn.by_structure, spacing_mm, drawn.ignored, masks.is_sparse
        ),
        case.legend,
    )


def _mask_statistics(masks: CaseMasks, structure: str, kind: ObjectKind | None) -> MaskStatistics:
    steps_mm = np.where(np.greater(masks.geometry.shape, 1), masks.geometry.spacing_mm, np.nan)
    voxel_size = float(np.nanprod(steps_mm))
    if kind:
        sizes = [
            np.nanmax(steps_mm * mask.inside.shape)
            if kind == "boxes"
            else mask.num_voxels * voxel_size
            for instances in masks.instances.values()
            for mask in (each.mask for each in instances if each.structure == structure)
        ]
        return MaskStatistics(statistics.median(sizes or [0]), object_sizes=sizes)
    by_reader = masks.by_structure[structure]
    size = statistics.fmean(mask.num_voxels for mask in by_reader.values()) * voxel_size
    return MaskStatistics(size)


def _unusual_images(description: FolderDescription) -> _Remarks:
    for case in description.cases:
        details = dict.fromkeys(file.detail for file in case.unusable)
        yield from ((case.name, f"{UNUSABLE_FILE}: {detail}") for detail in details)
    for first, *others in description.duplicates:
        yield first, f"the same image as {others[0]}"
        yield from ((other, f"the same image as {first}") for other in others)
    surveys = description.surveys.items()
    yield from _outliers("spacing", {name: max(survey.spacing_mm) for name, survey in surveys})
    yield from _outliers("image size", {name: max(survey.shape_vox) for name, survey in surveys})
    channels = {name: survey.channels[0] for name, survey in surveys if survey.channels}
    ranges = {name: values.high - values.low for name, values in channels.items()}
    yield from ((name, "a blank image") for name, width in ranges.items() if not width)
    for channel, names in description.blank_channels().items():
        yield from ((name, f"the channel {channel} is blank") for name in names)
    if any(channel.unit == RELATIVE for channel in description.legend.channels[:1]):
        yield from _unusual_at_any_scale({name: channels[name] for name in ranges if ranges[name]})
    else:
        yield from _outliers("range of values", ranges)


def _unusual_at_any_scale(channels: Mapping[str, ChannelValues]) -> _Remarks:
    """Yield what stays unusual after each image is scaled on its own, as MR images are."""
    # `spot_limit` is a fixed multiple of the usual values' range above the lowest.
    peaks = {
        name: (values.high - values.low) / (values.spot_limit - values.low)
        for name, values in channels.items()
    }
    yield from _outliers("range of values, relative to that of most of its voxels", peaks)
    few_levels = [
        name for name, values in channels.items() if values.num_sampled_values < MIN_GREY_LEVELS
    ]
    with_air = [name for name, values in channels.items() if values.has_air]
    groups = {"few grey levels, like a mask": few_levels, "negative values, like a CT": with_air}
    yield from _rare(groups, len(channels))


def _unusual_masks(
    structure: str, by_case: Mapping[str, MaskStatistics], cases: Sequence[FolderCase]
) -> _Remarks:
    unlabelled = [case.name for case in cases if case.name not in by_case]
    yield from _rare({f"{structure} is unlabelled": unlabelled}, len(cases))
    # An empty mask is usual in a class such as `normal`, however few cases that has.
    names_by_class = defaultdict(list)
    for case in cases:
        names_by_class[case.category].append(case.name)
    for names in names_by_class.values():
        sizes = {name: by_case[name].size for name in names if name in by_case}
        groups = {
            f"no {structure}": [name for name, size in sizes.items() if not size],
            f"one of the few with {structure}": [name for name, size in sizes.items() if size],
        }
        yield from _rare(groups, len(names))
    yield from _outliers(
        f"size of {structure}", {name: mask.size for name, mask in by_case.items()}
    )


def _rare(names_by_remark: Mapping[str, Sequence[str]], num_cases: int) -> _Remarks:
    for remark, names in names_by_remark.items():
        if len(names) <= _MAX_RARE_SHARE * num_cases:
            yield from ((name, remark) for name in names)


def _outliers(quantity: str, values: Mapping[str, float]) -> _Remarks:
    logarithms = {name: math.log(value) for name, value in values.items() if value > 0}
    if not logarithms:
        return
    low, median, high = np.percentile(list(logarithms.values()), [25, 50, 75])
    fence = _FENCE_IQRS * (high - low)
    for name, value in logarithms.items():
        is_outside = not low - fence <= value <= high + fence
        if is_outside and abs(value - median) > math.log(_MIN_OUTLIER_RATIO):
            yield name, f"{quantity}: {math.exp(value - median):.3g} times the median"
