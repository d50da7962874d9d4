"""Decide which DICOM frames belong together: a volume, a 2D image, or a loop.

Only the SOP class, the frames' geometry and their dimensions decide, and not the modality. A series
may hold several images, and an image may span several series.
"""

import re
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from typing import Literal, TypeAlias

import numpy as np

from quorum.images.dicom.acquisitions import PixelDigest, by_position
from quorum.images.dicom.dimensions import CARDIAC_PHASE, RESPIRATORY_PHASE, split_volumes
from quorum.images.dicom.files import SliceHeader
from quorum.images.dicom.image_kinds import (
    is_average,
    is_capture,
    is_cross_section,
    is_named_localizer,
    why_no_anatomy,
)
from quorum.images.dicom.series_geometry import positions_along_normal, slice_direction
from quorum.images.dicom.series_info import volume_name
from quorum.images.dicom.slice_selection import group_by_layout, preference_of_stack
from quorum.images.limits import BadFile

FrameKind: TypeAlias = Literal["volume", "slice", "image", "loop"]
"""A `slice` is a lone cross-section. An `image` and a `loop` have no position in the patient."""
FrameKey: TypeAlias = tuple[str, int | None]
"""How a mask refers to a frame: its file's SOPInstanceUID, and its index; None for all."""

# ASSUME: three series at even steps, to a tenth, are the slices of one stack (choice).
_MIN_JOINED_SERIES = 3
_MAX_STEP_DEVIATION = 0.1
# ASSUME: an MR series of up to 15 slices in each of three perpendicular planes is a localizer
# (choice: manufacturers' protocols have 1 to 15).
_MAX_LOCALIZER_SLICES = 15
_MAX_PERPENDICULAR_COSINE = 0.2
_COMPLEX_PARTS = ("phase map", "real", "imaginary", "field map")
_CYCLE = re.compile(f"(?:{CARDIAC_PHASE}|{RESPIRATORY_PHASE})")

_SCREENSHOT = BadFile("screenshot", "it is a screenshot, which accompanies the original images")
_LOCALIZER = BadFile("localizer", "it is a localizer")
_OTHER_STACK = BadFile("other stack", "it has another size or orientation than most of its series")


@dataclass(frozen=True, eq=False)
class FrameSet:
    """The frames of one image.

    Attributes:
        series_uid: That of its series, or of the first of them.
        frames: They may still have duplicates and strays; see `select_slices`.
        name: What tells it from the other volumes of its series, such as `b1000`, `echo 2` or
            `phase 3`; or the number of a loop's frame. It is empty if there are no others.
        fault: Why it is no image of the patient's anatomy, such as a dose screen.
        is_spare: Whether that is only a guess, so that it is used if a mask refers to it.
    """

    series_uid: str
    frames: tuple[SliceHeader, ...]
    name: str = ""
    fault: BadFile | None = None
    is_spare: bool = False

    @property
    def kind(self) -> FrameKind:
        """What its frames form."""
        first = self.frames[0]
        if not is_cross_section(first):
            return "loop" if len(self.frames) > 1 else "image"
        is_lone = all(frame.position_lps_mm == first.position_lps_mm for frame in self.frames)
        return "slice" if is_lone else "volume"

    @property
    def paths(self) -> list[str]:
        """Its files, sorted."""
        return sorted({frame.path for frame in self.frames})

    @property
    def b_value_name(self) -> str:
        """Such as `b1000`, even if it is alone in its series; empty without a b-value."""
        b_value = self.frames[0].dimensions.get("DiffusionBValue")
        return "" if b_value is None else f"b{b_value:g}"

    def is_called(self, name: str) -> bool:
        """Return whether it has this name, in any case. `phase 2` also names a cardiac phase."""
        own_names = (self.name, _CYCLE.sub("phase", self.name))
        return bool(name) and name.casefold() in map(str.casefold, own_names)

    def single_frames(self) -> list[FrameSet]:
        """Return each frame of a loop as an image."""
        return [
            replace(self, frames=(frame,), name=f"frame {number}")
            for number, frame in enumerate(self.frames, start=1)
        ]


def find_frame_sets(
    series: Mapping[str, Sequence[SliceHeader]], digest: PixelDigest
) -> list[FrameSet]:
    """Return the images of one examination. Each frame is in exactly one.

    Args:
        series: Its frames, by the UID of their series.
        digest: Reads a frame's values. It is only called for frames that share a position.
    """
    sets = []
    slices = {}
    for uid, frames in series.items():
        by_fault = defaultdict(list)
        faults = {}
        for frame in frames:
            fault = why_no_anatomy(frame)
            by_fault[fault and fault.reason].append(frame)
            faults[fault and fault.reason] = fault
        anatomy = by_fault.pop(None, [])
        sets += [FrameSet(uid, tuple(by_fault[key]), fault=faults[key]) for key in by_fault]
        sets += _by_file(uid, [frame for frame in anatomy if not is_cross_section(frame)])
        if cross_sections := list(filter(is_cross_section, anatomy)):
            slices[uid] = cross_sections
    for uid, frames in _join_series(slices).items():
        sets += _volumes(uid, frames, digest)
    return _with_companions_spare(sets)


def frames_of_volume(
    uid: str, frames: Sequence[SliceHeader], digest: PixelDigest
) -> list[SliceHeader]:
    """Return the frames of a volume, given those of its files, which may hold others too.

    `uid` is that of its series, with its `volume_name` if it has one.

    Raises:
        BadFile: If the files no longer hold it.
    """
    name = volume_name(uid)
    if not name or all(frame.frame_index is None for frame in frames):
        return list(frames)
    sets = find_frame_sets({uid: frames}, digest)
    # Files that only hold this volume don't show its name.
    for frame_set in sets:
        if frame_set.name == name or len(sets) == 1:
            return list(frame_set.frames)
    raise BadFile("changed", f"its files no longer hold the volume {name}")


def first_choice(sets: Sequence[FrameSet]) -> FrameSet:
    """Return the volume that stands for its series: the first complete one that is no average."""
    return min(sets, key=lambda each: (is_average(each.frames[0]), -_count_positions(each.frames)))


def equal_choices(sets: Sequence[FrameSet]) -> list[FrameSet]:
    """Return a series' volumes that a reader may have drawn on: complete ones that show anatomy."""
    num_positions = [_count_positions(each.frames) for each in sets]
    return [
        each
        for each, count in zip(sets, num_positions, strict=True)
        if count == max(num_positions) and not each.name.startswith(_COMPLEX_PARTS)
    ]


def is_in_cycle(name: str) -> bool:
    """Return whether a volume's name is that of a phase of the heartbeat or the breath."""
    return _CYCLE.search(name) is not None


def frame_keys(frames: Iterable[SliceHeader]) -> set[FrameKey]:
    """Return all that a mask may call some frames."""
    keys: set[FrameKey] = set()
    for frame in frames:
        # A mosaic's slices are all in its only frame.
        index = frame.frame_index if frame.stored_pixels.num_frames > 1 else 0
        keys |= {(frame.sop_instance_uid, index), (frame.sop_instance_uid, None)}
    return keys


def _count_positions(frames: Sequence[SliceHeader]) -> int:
    return len({frame.position_lps_mm for frame in frames})


def _by_file(series_uid: str, frames: Sequence[SliceHeader]) -> Iterator[FrameSet]:
    by_path = defaultdict(list)
    for frame in frames:
        by_path[frame.path].append(frame)
    for own_frames in by_path.values():
        yield FrameSet(series_uid, tuple(own_frames))


def _join_series(series: Mapping[str, list[SliceHeader]]) -> dict[str, list[SliceHeader]]:
    """Join series of one position each that form a stack, as Siemens stores a cine's slices."""
    candidates: dict[Hashable, list[str]] = defaultdict(list)
    for uid, frames in series.items():
        if _count_positions(frames) == 1:
            info = frames[0].info
            protocol = re.sub(r"\d+", "", info.description)
            candidates[info.frame_of_reference_uid, info.modality, protocol].append(uid)

    joined = dict(series)
    for uids in candidates.values():
        uid_of = {series[uid][0]: uid for uid in uids}
        for firsts in group_by_layout(list(uid_of)):
            if len(firsts) >= _MIN_JOINED_SERIES and _are_evenly_spaced(firsts):
                members = [uid_of[first] for first in firsts]
                joined[min(members)] = [frame for uid in members for frame in joined.pop(uid)]
    return joined


def _are_evenly_spaced(slices: Sequence[SliceHeader]) -> bool:
    steps_mm = np.diff(np.sort(positions_along_normal(slices)))
    return bool(np.ptp(steps_mm) < _MAX_STEP_DEVIATION * np.median(steps_mm))


def _volumes(uid: str, slices: Sequence[SliceHeader], digest: PixelDigest) -> Iterator[FrameSet]:
    """Yield the volumes of a series' main stack, and then those of its other stacks as spare."""
    stacks = sorted(group_by_layout(slices), key=preference_of_stack, reverse=True)
    is_localizer = is_named_localizer(slices[0]) or _is_three_plane_localizer(stacks)
    for number, stack in enumerate(stacks, start=1):
        prefix = f"stack {number} " if number > 1 else ""
        doubt = _LOCALIZER if is_localizer else _OTHER_STACK if number > 1 else None
        for name, frames in split_volumes(stack, digest):
            yield FrameSet(uid, tuple(frames), (prefix + name).strip(), doubt, doubt is not None)


def _is_three_plane_localizer(stacks: Sequence[Sequence[SliceHeader]]) -> bool:
    if len(stacks) != 3 or max(map(len, stacks)) > _MAX_LOCALIZER_SLICES:
        return False
    normals = [slice_direction(stack[0].orientation) for stack in stacks]
    cosines = [abs(float(first @ second)) for first, second in combinations(normals, 2)]
    has_repeats = any(len(by_position(stack)) < len(stack) for stack in stacks)
    return max(cosines) < _MAX_PERPENDICULAR_COSINE and not has_repeats


def _with_companions_spare(sets: list[FrameSet]) -> list[FrameSet]:
    """Mark captures as screenshots if there are originals. Alone, they are converted images."""
    has_originals = any(not (each.fault or is_capture(each.frames[0])) for each in sets)
    return [
        replace(each, fault=_SCREENSHOT, is_spare=True)
        if has_originals and not each.fault and is_capture(each.frames[0])
        else each
        for each in sets
    ]
