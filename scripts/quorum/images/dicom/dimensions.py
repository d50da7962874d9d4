"""Split parallel slices that show the same place several times into named volumes.

They are split by what they show (such as magnitude or fat), their b-value, their echo, and last
their time. Each split counts only if its parts really repeat each other's positions.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

import numpy as np

from quorum.images.dicom.acquisitions import (
    MAX_STRAY_SHARE,
    MAX_STRAY_SLICES,
    MIN_REPEATED_SHARE,
    PixelDigest,
    by_position,
    one_acquisition,
)
from quorum.images.dicom.files import SliceHeader
from quorum.images.limits import BadFile

_Slices: TypeAlias = list[SliceHeader]

CARDIAC_PHASE = "cardiac phase"
RESPIRATORY_PHASE = "respiratory phase"

# The values of ImageType that say what an image shows (PS3.3 C.8.13.3.1.5, and manufacturers' own).
_MAGNITUDE = "magnitude"
_COMPONENTS = {
    **dict.fromkeys(("M", "MAGNITUDE"), _MAGNITUDE),
    **dict.fromkeys(("P", "PHASE", "PHASE MAP"), "phase map"),
    **dict.fromkeys(("R", "REAL"), "real"),
    **dict.fromkeys(("I", "IMAGINARY"), "imaginary"),
    **dict.fromkeys(("W", "WATER"), "water"),
    **dict.fromkeys(("F", "FAT"), "fat"),
    **dict.fromkeys(("IP", "IN_PHASE"), "in phase"),
    **dict.fromkeys(("OP", "OPP_PHASE", "OUT_PHASE", "OUT_OF_PHASE"), "opposed phase"),
    **dict.fromkeys(("SUB", "SUBTRACTION"), "subtraction"),
    "FIELD_MAP": "field map",
    "ADC": "ADC",
    "EADC": "eADC",
    "FA": "FA",
}
_TRIGGER_TIMES = ("NominalCardiacTriggerDelayTime", "TriggerTime")
# What may order the volumes in time, the most reliable first.
_TIMES = (
    "TemporalPositionIndex",
    "TemporalPositionIdentifier",
    "NominalPercentageOfCardiacPhase",
    "NominalPercentageOfRespiratoryPhase",
    *_TRIGGER_TIMES,
    "AcquisitionNumber",
    "FrameAcquisitionNumber",
    "FrameReferenceTime",
    "AcquisitionDateTime",
)
# ASSUME: a heartbeat lasts at most three seconds (choice). GE writes the far longer times of a
# contrast-enhanced series into the same element.
_MAX_HEARTBEAT_MS = 3000
# ASSUME: a repetition of less than a fifth of a scan's slices is no volume of its own (choice).
_MIN_VOLUME_SHARE = 0.2


class NamedVolume(NamedTuple):
    """One volume's slices, and what tells it from the others, such as `b1000`; or no name."""

    name: str
    slices: _Slices


def split_volumes(stack: _Slices, digest: PixelDigest) -> list[NamedVolume]:
    """Return the volumes among slices of one layout, in the order of their dimensions.

    Duplicates and a few stray slices stay in their volume, and so do all slices if nothing tells
    their volumes apart. `select_slices` repairs or refuses these.
    """
    volumes = [NamedVolume("", stack)]
    for split in (_by_component, _by_b_value, _by_echo):
        volumes = [part for volume in volumes for part in _within(volume, split(volume.slices))]
    return [part for volume in volumes for part in _within(volume, _by_time(volume, digest))]


def _within(volume: NamedVolume, parts: Sequence[NamedVolume]) -> list[NamedVolume]:
    """Return a volume's parts with their full names; the volume itself if it has none."""
    prefix = volume.name.removeprefix(_MAGNITUDE)
    return [part._replace(name=f"{prefix} {part.name}".strip()) for part in parts] or [volume]


def _by_component(slices: _Slices) -> list[NamedVolume]:
    def components(header: SliceHeader) -> frozenset[str]:
        return frozenset(_COMPONENTS[word] for word in header.image_type if word in _COMPONENTS)

    groups = _repetitions(slices, components)
    shared = frozenset.intersection(*groups) if groups else frozenset()
    parts = [
        NamedVolume(" ".join(sorted(names - shared - {_MAGNITUDE})) or _MAGNITUDE, group)
        for names, group in groups.items()
    ]
    if len({part.name for part in parts}) < len(parts):
        return []
    return sorted(parts, key=lambda part: (part.name != _MAGNITUDE, part.name))


def _by_b_value(slices: _Slices) -> list[NamedVolume]:
    # Some scanners leave out a b-value of 0.
    groups = _repetitions(slices, lambda header: header.dimensions.get("DiffusionBValue", 0))
    return [NamedVolume(f"b{b_value:g}", groups[b_value]) for b_value in sorted(groups)]


def _by_echo(slices: _Slices) -> list[NamedVolume]:
    for keyword in ("EffectiveEchoTime", "EchoTime", "EchoNumbers"):
        if groups := _repetitions(slices, _dimension(keyword)):
            return _numbered("echo", [groups[time] for time in sorted(groups)])
    return []


def _by_time(volume: NamedVolume, digest: PixelDigest) -> list[NamedVolume]:
    parts = next(filter(None, _splits_in_time(volume.slices, digest)), [])
    if not parts:
        return []
    firsts = [part[0].dimensions for part in parts]

    def values(keyword: str) -> set[float]:
        return {dimensions.get(keyword, 0) for dimensions in firsts}

    triggers_ms = max(map(values, _TRIGGER_TIMES), key=len)
    is_within_heartbeat = len(triggers_ms) > 1 and max(triggers_ms) <= _MAX_HEARTBEAT_MS
    if "DiffusionBValue" in firsts[0] and (max(values("DiffusionBValue")) or "b0" in volume.name):
        # They differ in the direction of their gradient, or are repeated to be averaged.
        return _numbered("volume", parts)
    if is_within_heartbeat or len(values("NominalPercentageOfCardiacPhase")) > 1:
        return _numbered(CARDIAC_PHASE, parts)
    if len(values("NominalPercentageOfRespiratoryPhase")) > 1:
        return _numbered(RESPIRATORY_PHASE, parts)
    return _numbered("phase", parts)


def _splits_in_time(slices: _Slices, digest: PixelDigest) -> Iterator[list[_Slices]]:
    """Yield the volumes by each kind of evidence, the most reliable first; none where it fails."""
    # At each position: the copies of each frame.
    places = [list(_group(place, _identity).values()) for place in by_position(slices)]
    num_repeats = sum(map(len, places)) - len(places)
    if num_repeats > min(MAX_STRAY_SLICES, MAX_STRAY_SHARE * len(places)):
        for keyword in _TIMES:
            yield _by_value(slices, places, keyword)
            yield _by_rank(places, _dimension(keyword))
            if keyword in _TRIGGER_TIMES:
                yield _by_even_steps(places, _dimension(keyword))
        yield _by_numbering(places, digest)
    if len(places) > 1 and (len(slices) > len(places) or slices[0].is_ct):
        yield _by_acquisition(slices, digest)


def _by_value(slices: _Slices, places: list[list[_Slices]], keyword: str) -> list[_Slices]:
    """Return the volumes, if each has its own value of an element."""
    groups = _repetitions(slices, _dimension(keyword))
    if len(groups) != max(map(len, places)) or not _tells_apart(places, _dimension(keyword)):
        return []
    return [groups[time] for time in sorted(groups)]


def _by_rank(places: list[list[_Slices]], time_of: Callable[[SliceHeader], float]) -> list[_Slices]:
    """Return the first frame of each position, the second, and so on, if all have as many."""
    if len(set(map(len, places))) > 1 or not _tells_apart(places, time_of):
        return []
    ordered = [sorted(place, key=lambda copies: time_of(copies[0])) for place in places]
    return [
        [header for copies in volume for header in copies] for volume in zip(*ordered, strict=True)
    ]


def _by_even_steps(
    places: list[list[_Slices]], time_of: Callable[[SliceHeader], float]
) -> list[_Slices]:
    """Return the phases of a cine that lacks some frames. Each slice has its own heart rate."""
    if min(map(len, places)) < 2 or not _tells_apart(places, time_of):
        return []
    places = [sorted(place, key=lambda copies: time_of(copies[0])) for place in places]
    times_ms = [[time_of(copies[0]) for copies in place] for place in places]
    start_ms = min(map(min, times_ms))
    usual_step_ms = np.median(np.concatenate(list(map(np.diff, times_ms))))
    phases: dict[float, _Slices] = defaultdict(list)
    for place, own_ms in zip(places, times_ms, strict=True):
        # Each step is rounded by itself, so that another heart rate doesn't add up.
        numbers = np.rint(np.diff(own_ms, prepend=start_ms) / usual_step_ms).cumsum().tolist()
        if len(set(numbers)) < len(numbers):
            return []
        for number, copies in zip(numbers, place, strict=True):
            phases[number] += copies
    return (
        [phases[number] for number in sorted(phases)]
        if len(phases) == max(map(len, places))
        else []
    )


def _by_numbering(places: list[list[_Slices]], digest: PixelDigest) -> list[_Slices]:
    """Return the volumes by their files' and frames' numbers, if all positions count alike."""
    try:
        are_duplicates = len({digest(copies[0]) for copies in places[len(places) // 2]}) == 1
    except BadFile:
        return []
    for number_of in (_dimension("InstanceNumber"), lambda header: header.instance_number or 0):
        numbers = [sorted(number_of(copies[0]) for copies in place) for place in places]
        is_regular = len({tuple(np.diff(each).tolist()) for each in numbers}) == 1
        if is_regular and not are_duplicates and (volumes := _by_rank(places, number_of)):
            return volumes
    return []


def _by_acquisition(slices: _Slices, digest: PixelDigest) -> list[_Slices]:
    """Return scans that `one_acquisition` tells apart, such as those at other positions."""
    volumes: list[_Slices] = []
    rest = slices
    while rest:
        try:
            kept, _, num_different = one_acquisition(rest, digest)
        except BadFile:
            return []
        if num_different <= max(MAX_STRAY_SLICES, _MIN_VOLUME_SHARE * len(kept)):
            break
        volumes.append(kept)
        taken = set(kept)
        rest = [header for header in rest if header not in taken]
    return sorted([*volumes, rest], key=_first_number) if volumes else []


def _repetitions[LabelT: Hashable](
    slices: _Slices, label_of: Callable[[SliceHeader], LabelT]
) -> dict[LabelT, _Slices]:
    """Return the slices by their labels, if these are several, and each repeats the largest."""
    groups = _group(slices, label_of)
    if len(groups) == 1:
        return {}
    number_of = {
        header: number for number, place in enumerate(by_position(slices)) for header in place
    }
    places = [{number_of[header] for header in group} for group in groups.values()]
    largest = max(places, key=len)
    are_repetitions = all(
        len(each & largest) >= MIN_REPEATED_SHARE * len(each)
        and len(each) >= max(_MIN_VOLUME_SHARE * len(largest), min(2, len(largest)))
        for each in places
    )
    return groups if are_repetitions else {}


def _tells_apart(places: list[list[_Slices]], time_of: Callable[[SliceHeader], float]) -> bool:
    """Return whether all frames have a time, and no two at one position have the same."""
    counts = [Counter(time_of(copies[0]) for copies in place) for place in places]
    return all(-math.inf not in times and max(times.values()) == 1 for times in counts)


def _dimension(keyword: str) -> Callable[[SliceHeader], float]:
    return lambda header: header.dimensions.get(keyword, -math.inf)


def _identity(header: SliceHeader) -> Hashable:
    return header.instance_number, header.acquisition, tuple(header.dimensions.items())


def _first_number(slices: _Slices) -> int:
    return min(header.instance_number or 0 for header in slices)


def _numbered(word: str, volumes: Sequence[_Slices]) -> list[NamedVolume]:
    return [NamedVolume(f"{word} {number}", slices) for number, slices in enumerate(volumes, 1)]


def _group[LabelT: Hashable](
    slices: _Slices, label_of: Callable[[SliceHeader], LabelT]
) -> dict[LabelT, _Slices]:
    groups = defaultdict(list)
    for header in slices:
        groups[label_of(header)].append(header)
    return dict(groups)
