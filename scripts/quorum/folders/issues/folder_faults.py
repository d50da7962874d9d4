"""Faults of a whole folder, which stop a run."""

import contextlib
import random
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import islice
from pathlib import Path

import numpy as np

from quorum.cases.case import FolderCase
from quorum.cases.reading import read_channels
from quorum.core.errors import Dropped, InputError
from quorum.core.facts import counted
from quorum.folders.issues.checks import ReadMasks
from quorum.folders.voxels.survey import CaseSurvey
from quorum.images.exclusions import REMEDY_BY_REASON
from quorum.images.mask import Mask

# ASSUME: to lose over a fifth of the annotations, in five cases or more, is systematic (choice).
_MAX_LOST_SHARE = 0.2
_MIN_CASES = 5
_NUM_READ_CASES = 20


def describe_bias(cases: Sequence[FolderCase], boxes_outside: Sequence[str]) -> str:
    """Return a sentence if many annotations are unusable, given the case of each box outside."""
    lost = {file.path: file for case in cases for file in case.unusable}
    num_files = len(lost) + sum(len(case.mask_files) for case in cases)
    num_boxes = len(boxes_outside) + sum(len(mask.boxes) for case in cases for mask in case.masks)
    if len({case.name for case in cases if case.unusable}.union(boxes_outside)) < _MIN_CASES:
        return ""
    effect = "so the remaining ones are a biased sample"
    if len(boxes_outside) > _MAX_LOST_SHARE * num_boxes:
        return f"{len(boxes_outside)} of {num_boxes} boxes are outside their images, {effect}"
    if len(lost) <= _MAX_LOST_SHARE * num_files:
        return ""
    reasons = Counter(file.reason for file in lost.values())
    example = max(lost.values(), key=lambda file: reasons[file.reason])
    remedy = REMEDY_BY_REASON.get(example.reason, "correct these files")
    return (
        f"{len(lost)} of {num_files} annotations are unusable, {effect}: {counted(reasons)}, "
        f"such as this: {example.detail} ({remedy})"
    )


def with_dicom_faults(cases: Sequence[FolderCase], read_masks: ReadMasks) -> Sequence[FolderCase]:
    """Return the cases with their unusable SEG and RTSTRUCT files, if a sample has any."""

    def check(case: FolderCase) -> FolderCase:
        paths = [mask.path for mask in case.masks if mask.is_dicom]
        try:
            unusable = read_masks(case).unusable if paths else ()
            faults = {file.path: Dropped(file.reason, file.detail) for file in unusable}
        except Dropped as error:
            faults = dict.fromkeys(paths, error)
        for path, fault in faults.items():
            case = case.without_file(path, fault)
        return case

    sample = random.Random(0).sample(cases, min(len(cases), _NUM_READ_CASES))
    has_faults = len(cases) >= _MIN_CASES and any(check(case).unusable for case in sample)
    return list(map(check, cases)) if has_faults else cases


def refuse_mask_as_channel(
    cases: Sequence[FolderCase],
    surveys: Mapping[str, CaseSurvey],
    root: Path,
    read_masks: ReadMasks,
) -> None:
    """Raise an `InputError` if a channel is a reader's mask of one structure, or of all."""
    suspects = ((case, number) for case in cases for number in _like_masks(surveys[case.name]))
    for case, number in islice(suspects, _NUM_READ_CASES):
        with contextlib.suppress(Dropped):
            channel = read_channels(case, root).values[number]
            by_reader = list(map(read_masks(case).structures_of, case.legend.readers))
            unions = [Mask.merge(channel.shape, masks) for masks in by_reader]
            marked = (mask.to_array() for masks in (unions, *by_reader) for mask in masks)
            regions = (channel > channel.min(), channel < channel.max())
            if any(np.array_equal(mask, region) for mask in marked for region in regions):
                raise InputError(
                    f"the channel {case.legend.channels[number].name} of {case.name} equals its "
                    "mask, so a model would only learn to copy it",
                    "images that don't contain the answer, but a mask file seems to have been "
                    "read as one of the image's channels",
                    "remove that channel from your images, or say which files are the real "
                    "images, as in --images 'images/{case}.png'",
                )


def _like_masks(survey: CaseSurvey) -> list[int]:
    """Return the channels that have no more values than the masks have."""
    num_labels = sum(
        max(len(file.labels), len(file.segments) + 1) for file in survey.masks.values()
    )
    flat = [
        number
        for number, channel in enumerate(survey.channels)
        if channel.low < channel.high and channel.num_sampled_values <= num_labels
    ]
    if len(flat) < len(survey.channels):
        return flat
    # A phantom without noise has its mask's shape too, but other values.
    labels = {1, 255}.union(*(file.labels for file in survey.masks.values()))
    return [number for number in flat if survey.channels[number].high in labels]
