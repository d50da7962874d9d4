"""The check of a DICOM series, for training and reading alike: which of its images are a volume.

A series from a hospital may also hold a localizer, a dose screen, reformats, duplicates, and
several acquisitions of the same region.
"""

import functools
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import mode

import numpy as np

from quorum.images.dicom.acquisitions import PixelDigest, one_acquisition
from quorum.images.dicom.files import SliceHeader
from quorum.images.dicom.image_kinds import is_average, why_no_slice
from quorum.images.dicom.series_geometry import (
    MAX_OFF_AXIS_DEG,
    off_axis_deg,
    positions_along_normal,
)
from quorum.images.dicom.series_info import patient_labels
from quorum.images.limits import BadFile

# ASSUME: derived slices of at least 7 mm that overlap by half or more are a sliding projection,
# even if nothing names it (choice: lung MIPs have 8 to 10 mm, diagnostic slices at most 5 mm).
MIN_SLAB_MM = 7.0
# Cosines, and pixel spacings in mm, that are this close differ only by rounding.
LAYOUT_TOLERANCE = 2e-3


@dataclass(frozen=True)
class SliceSelection:
    """The slices of a series that make one volume.

    Attributes:
        slices: At least two, one per position, in ascending order along their normal.
        repairs: What was skipped and what is in doubt, a phrase each.
        num_duplicates: Slices dropped because a kept one has their position and their values.
        num_different: Other slices dropped because they show the same place again.
    """

    slices: list[SliceHeader]
    repairs: list[str]
    num_duplicates: int
    num_different: int

    @property
    def spacing_mm(self) -> float:
        """The median distance between the slices."""
        return float(np.median(np.diff(positions_along_normal(self.slices))))

    @property
    def thickness_mm(self) -> float | None:
        """The most frequent SliceThickness, if there is any."""
        stated_mm = [header.slice_thickness_mm for header in self.slices]
        valid_mm = [thickness_mm for thickness_mm in stated_mm if thickness_mm > 0]
        return mode(valid_mm) if valid_mm else None

    @property
    def is_axial(self) -> bool:
        """Whether the slices lie across the patient's long axis."""
        return _is_axial(self.slices[0])

    @property
    def is_derived(self) -> bool:
        """Whether the slices were computed from other images, and not from the raw data."""
        return "DERIVED" in self.slices[0].image_type


def select_slices(
    images: Sequence[SliceHeader], modalities: Sequence[str], digest: PixelDigest
) -> SliceSelection:
    """Return the largest volume among the images of a series: one acquisition, axial if possible.

    Args:
        images: All images of the series.
        modalities: Those that are wanted, such as `["CT"]`; none for any.
        digest: Reads a slice's values. It is called only for slices that share a position.

    Raises:
        BadFile: If the series has no such volume. Its `detail` says why.
    """
    if len(set(patient_labels([image.info for image in images]))) > 1:
        raise BadFile("several patients", "its images are of several patients")
    issues = _issues_of_images(images, modalities)
    slices = [image for image, issue in zip(images, issues, strict=True) if issue is None]
    reasons = [(issue.reason, issue.detail) for issue in issues if issue]
    if not slices:
        raise BadFile(*mode(reasons))

    stack = max(group_by_layout(slices), key=preference_of_stack)
    selected, num_duplicates, num_different = one_acquisition(stack, functools.cache(digest))
    if len(selected) < 2:
        raise BadFile("no volume", _why_single_position(len(stack)))

    skipped = Counter(detail for _, detail in reasons)
    skipped["it has another size, spacing or orientation"] = len(slices) - len(stack)
    repairs = [f"{count} images skipped ({why})" for why, count in sorted(skipped.items()) if count]
    if num_duplicates:
        repairs.append(f"{num_duplicates} duplicate slices dropped")
    if num_different:
        repairs.append(
            f"{num_different} slices dropped that are of another acquisition, such as another "
            "phase or scan"
        )
    if is_average(selected[0]):
        repairs.append("it is an average over time, in which moving lesions look too large")
    selection = SliceSelection(selected, repairs, num_duplicates, num_different)
    if _is_sliding_slab(selection):
        raise BadFile("projection", "it is a projection: its thick slabs overlap")
    return selection


def group_by_layout(slices: Sequence[SliceHeader]) -> list[list[SliceHeader]]:
    """Return groups of slices that have the same size, pixel spacing and orientation."""
    groups: list[list[SliceHeader]] = []
    for header in slices:
        for group in groups:
            if _have_same_layout(header, group[0]):
                group.append(header)
                break
        else:
            groups.append([header])
    return groups


def preference_of_stack(stack: Sequence[SliceHeader]) -> tuple[bool, int]:
    """Return a key that is highest for the longest axial stack; one axial image is no stack."""
    return _is_axial(stack[0]) and len(stack) > 1, len(stack)


def _issues_of_images(
    images: Sequence[SliceHeader], modalities: Sequence[str]
) -> list[BadFile | None]:
    """Return for each image why it can't be a slice of the volume, or None."""
    issues = [why_no_slice(image, modalities) for image in images]
    is_rescaled = mode(image.has_rescale for image in images)
    for index, image in enumerate(images):
        if issues[index] is None and is_rescaled and not image.has_rescale:
            issues[index] = BadFile(
                "no rescale", "it has no RescaleSlope or RescaleIntercept, unlike the other slices"
            )
    return issues


def _why_single_position(num_images: int) -> str:
    if num_images == 1:
        return "it is a single slice"
    return f"all of its {num_images} slices have the same position"


def _have_same_layout(first: SliceHeader, second: SliceHeader) -> bool:
    distance = math.dist(
        (*first.orientation, *first.pixel_spacing_mm),
        (*second.orientation, *second.pixel_spacing_mm),
    )
    return first.shape == second.shape and distance <= LAYOUT_TOLERANCE


def _is_axial(header: SliceHeader) -> bool:
    return off_axis_deg(header.orientation) <= MAX_OFF_AXIS_DEG


def _is_sliding_slab(selection: SliceSelection) -> bool:
    """Return whether the slices look like a sliding projection: derived, thick, overlapping."""
    thickness_mm = selection.thickness_mm or 0
    overlaps_by_half = thickness_mm >= 2 * round(selection.spacing_mm, 2)
    return selection.is_derived and thickness_mm >= MIN_SLAB_MM and overlaps_by_half
