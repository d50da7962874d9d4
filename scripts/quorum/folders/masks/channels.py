"""Decide each channel's name and unit, and whether a new image has the same."""

import math
import re
import statistics
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice, pairwise
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.channel_values import MAX_MAGNITUDE_RATIO, ChannelValues, can_be_hu
from quorum.cases.settings import SETTINGS_FILE, OpenQuestionError
from quorum.core.errors import Dropped, InputError
from quorum.folders.voxels.survey import CaseSurvey
from quorum.images.channel_names import are_same_names, common_names
from quorum.images.dicom.frame_sets import is_in_cycle
from quorum.images.dicom.series_info import volume_name
from quorum.images.dicom.suv import NO_SUV
from quorum.images.identical_channels import group_identical
from quorum.images.legend import (
    ABSOLUTE,
    COLOURS,
    EIGHT_BIT,
    HU,
    RELATIVE,
    SUV,
    SUV_MAGNITUDE,
    Channel,
)
from quorum.images.suffixes import RASTER_SUFFIXES
from quorum.names.labels import match_names

# What a channel's name says, in lower case. nnU-Net leaves the values of `noNorm` as they are.
_UNIT_BY_NAME = {"suv": SUV, "adc": ABSOLUTE, "nonorm": ABSOLUTE}
_MR_NAME = re.compile(r"mri?|flair|t[12](w|c|ce|gd|n|f)?")
_STANDARD_UNITS = {unit.lower(): unit for unit in (HU, EIGHT_BIT, RELATIVE)}
_MAX_NAMED = 3


def count_channels(
    cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey]
) -> tuple[int, ...]:
    """Return the numbers of channels that an image may have. The first is the folder's."""
    counts = Counter(len(surveys[case.name].channels) for case in cases if case.images)
    if len(COLOURS) in counts and _are_2d_images(cases, surveys):
        return (len(COLOURS), 1)
    return tuple(count for count, _ in counts.most_common(1))


def describe_channels(
    cases: Sequence[FolderCase],
    surveys: Mapping[str, CaseSurvey],
    declared: Mapping[str, str] | None,
) -> dict[Channel, str]:
    """Return the channels of some cases with images, each with where its unit comes from.

    Raises:
        InputError: If the images differ in their unit.
    """
    num_channels = count_channels(cases, surveys)[0]
    stated = common_names((case.images for case in cases), num_channels)
    names = list(declared or _channel_names(cases, surveys, num_channels, stated))
    if len(names) != num_channels:
        raise InputError(
            f"the setting `channels` names {len(names)} channels, but the images have "
            f"{num_channels}",
            "one entry for each channel of the images, as in `channels: {CT: HU, PET: SUV}` for "
            "two channels",
            f"list exactly {num_channels} under `channels` in the file {SETTINGS_FILE} in your "
            "data folder",
        )
    channels = {}
    for index, name in enumerate(names):
        # A grey 2D image among coloured ones has one channel for all three.
        values = {
            case.name: surveys[case.name].channels[index % len(surveys[case.name].channels)]
            for case in cases
        }
        if declared and declared[name]:
            unit = _STANDARD_UNITS.get(declared[name].lower(), declared[name])
            origin = "your settings"
        elif cases[0].is_series:
            unit, origin = _series_unit(values)
        else:
            unit, origin = _find_unit(name, values, names)
        channel = _channel(name, unit, list(values.values()))
        if num_channels > 1 and tuple(names) != COLOURS:
            channel = _ignore_bright_spots(channel, list(values.values()))
        if stated and not are_same_names(stated, names):
            channel = replace(channel, name_in_file=stated[index])
        if volume := _learned_volume(cases, index, name):
            channel = replace(channel, name_in_file=volume)
            origin += f"; the volume {volume} of each series"
        channels[channel] = origin
    return channels


def require_suv(channels: Iterable[Channel], survey: CaseSurvey) -> None:
    """Raise `Dropped` if a channel is in SUV, but a case's PET series can't be converted."""
    for channel, values in zip(channels, survey.channels, strict=False):
        if channel.is_suv and values.why_no_suv:
            raise Dropped(NO_SUV, values.why_no_suv)


def suv_warnings(
    channels: Sequence[Channel], cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey]
) -> Iterator[str]:
    """Yield a sentence for each channel that is scaled image by image because a PET has no SUV."""
    for number, channel in enumerate(channels):
        faults = {
            case.name: values.why_no_suv
            for case in cases
            for values in surveys[case.name].channels[number : number + 1]
            if values.why_no_suv
        }
        if not faults or channel.unit != RELATIVE:
            continue
        commonest = Counter(faults.values()).most_common(_MAX_NAMED)
        advice = "correct the headers"
        if len(faults) < len(cases):
            units = {each.name: each.unit for each in channels} | {channel.name: SUV}
            advice += f", or leave their cases out with the line `{_units_line(units)}`"
        yield (
            f"the channel {channel.name} is scaled image by image, not in SUV, because "
            f"{', or '.join(fault for fault, _ in commonest)}; {advice}; this concerns "
            f"{len(faults)} of {len(cases)} cases, such as {', '.join(islice(faults, _MAX_NAMED))}"
        )


def require_one_modality(
    surveys: Sequence[CaseSurvey], declared: Mapping[str, str] | None, offer: str
) -> None:
    """Check that each channel's DICOM series are of one modality, unless it has a `declared` unit.

    Raises:
        InputError: If they aren't. Its first answer is the `offer` of channels, if there is one.
    """
    if declared and all(declared.values()):
        return
    by_channel = list(zip(*(survey.channels for survey in surveys), strict=False))
    for channel in by_channel:
        modalities = sorted({values.modality for values in channel} - {""})
        if len(modalities) > 1:
            common_scale = _line(["image"], RELATIVE) if len(by_channel) == 1 else ""
            raise OpenQuestionError(
                f"the DICOM series are of several modalities: {', '.join(modalities)}",
                "to be told how to combine them: as separate channels of one image, or as "
                "separate images that are each normalised by themselves (relative). To use only "
                "one modality, write a file pattern for `images` that matches only its series",
                *filter(None, [offer, common_scale]),
            )


def find_identical(surveys: Iterable[CaseSurvey], num_channels: int) -> tuple[tuple[int, ...], ...]:
    """Return the groups of channels that are the same in some image, as in `Legend`."""
    groups: set[tuple[int, ...]] = set()
    for survey in surveys:
        groups.update(group_identical(channel.digest for channel in survey.channels))
        if len(survey.channels) < num_channels:
            # A grey image among coloured ones.
            groups.add(tuple(range(num_channels)))
    return tuple(sorted(groups))


def inherit_scaling(channels: Sequence[Channel], earlier: Sequence[Channel]) -> tuple[Channel, ...]:
    """Return channels that are scaled like their namesakes in an earlier study, where they can be.

    A study's single channel counts as the namesake of any. Bytes, SUV and values of an unnamed unit
    can be scaled image by image, but nothing becomes HU or bytes, and a CT stays one.
    """
    by_name = {channel.name: channel for channel in earlier}
    namesakes = match_names([channel.name for channel in channels], by_name)
    single = earlier[0] if len(earlier) == 1 else None

    def inherit(channel: Channel) -> Channel:
        other = by_name[namesakes[channel.name]] if channel.name in namesakes else single
        if other is None:
            return channel
        is_rescaled = other.unit == RELATIVE and channel.unit in (EIGHT_BIT, ABSOLUTE, SUV)
        if is_rescaled or other.unit == channel.unit:
            return replace(
                channel,
                unit=other.unit,
                magnitude=other.magnitude,
                has_bright_spots=channel.has_bright_spots or other.has_bright_spots,
            )
        return channel

    return tuple(map(inherit, channels))


def as_absolute(channels: Sequence[Channel], surveys: Sequence[CaseSurvey]) -> tuple[Channel, ...]:
    """Return channels of which the relative ones have one scale in all of some images instead."""

    def convert(index: int, channel: Channel) -> Channel:
        values = [survey.channels[index % len(survey.channels)] for survey in surveys]
        magnitude = _magnitude(max(image.usual_high, -image.low) for image in values)
        return replace(channel, unit=ABSOLUTE, magnitude=magnitude, has_bright_spots=False)

    numbered = enumerate(channels)
    return tuple(convert(k, each) if each.unit == RELATIVE else each for k, each in numbered)


def _are_2d_images(cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey]) -> bool:
    return all(
        len(case.images) == 1
        and (
            surveys[case.name].shape_vox[0] == 1
            or case.dicom_2d
            or Path(case.images[0]).suffix.lower() in RASTER_SUFFIXES
        )
        for case in cases
        if case.images
    )


def _channel_names(
    cases: Sequence[FolderCase],
    surveys: Mapping[str, CaseSurvey],
    num_channels: int,
    stated: Sequence[str],
) -> list[str]:
    names = list(cases[0].channel_names)
    if num_channels == len(COLOURS) and _are_2d_images(cases, surveys):
        return list(COLOURS)
    if len(names) != num_channels or not all(names):
        names = list(stated) or ["image"] * num_channels
    return [f"{name} {k}" if names.count(name) > 1 else name for k, name in enumerate(names)]


def _learned_volume(cases: Sequence[FolderCase], index: int, channel: str) -> str:
    """Return the name of the volume that prediction must take from a series for a channel.

    It is empty if a model of one channel has seen several volumes, or a phase of a cycle that its
    channel isn't named after. Such a model is applied to every volume.
    """
    names = Counter(volume_name(case.images[index]) for case in cases if case.is_series)
    usual = max(names, key=names.__getitem__, default="")
    if len(cases[0].images) > 1:
        return usual
    is_any_phase = is_in_cycle(usual) and not usual.endswith(channel.casefold())
    return "" if is_any_phase or len(names.keys() - {""}) > 1 else usual


def _series_unit(values: Mapping[str, ChannelValues]) -> tuple[str, str]:
    """Return the unit of a channel of DICOM series, and the evidence for it."""
    modalities = {series.modality for series in values.values()}
    if modalities == {"PT"}:
        has_suv = not any(series.why_no_suv for series in values.values())
        return SUV if has_suv else RELATIVE, "the PET's headers"
    return HU if modalities == {"CT"} else RELATIVE, "DICOM's Modality"


def _find_unit(
    name: str, values: Mapping[str, ChannelValues], all_names: Sequence[str]
) -> tuple[str, str]:
    """Return a channel's unit and the evidence for it, given its values in each case."""
    word = name.split()[0].lower()
    if _MR_NAME.fullmatch(word):
        return RELATIVE, "its name: MR is scaled image by image"
    are_bytes = [image.dtype == "uint8" for image in values.values()]
    if all(are_bytes):
        return EIGHT_BIT, "the type of all images"
    if any(are_bytes) and not any(image.has_air for image in values.values()):
        return RELATIVE, "the images differ in bit depth, so each is scaled by itself"

    if word in _UNIT_BY_NAME:
        _require_one_magnitude(values, all_names)
        return _UNIT_BY_NAME[word], "its name"
    with_air = [case for case, image in values.items() if image.has_air]
    not_hu = [case for case, image in values.items() if not (image.has_fat and can_be_hu(image))]
    is_mostly_ct = word == "ct" or 2 * len(with_air) >= len(values)
    if with_air and (not_hu or not is_mostly_ct):
        other = (not_hu or [case for case in values if case not in with_air])[0]
        raise OpenQuestionError(
            f"{len(with_air)} of {len(values)} images have air below -500 as in CT, such as "
            f"{with_air[0]}, but the values of {other} don't look like HU "
            f"({values[other].low:.4g} to {values[other].high:.4g})",
            "to be told whether all images are CT in Hounsfield units (HU), or each image should "
            "be normalised by itself, as for MR (relative)",
            _line(all_names, HU),
            _line(all_names, RELATIVE),
        )
    if with_air:
        return HU, f"{len(with_air)} of {len(values)} images have air below -500"
    if word != "ct":
        return RELATIVE, "assumed: no file names a unit, and no image has the air of a CT"
    if all(map(can_be_hu, values.values())):
        return HU, "its name"
    _require_one_magnitude(values, all_names)
    return ABSOLUTE, "it is called CT, but its values aren't HU"


def _require_one_magnitude(values: Mapping[str, ChannelValues], all_names: Sequence[str]) -> None:
    """Raise an `InputError` for a leap among images' highest values, as from SUV to Bq/ml."""
    highest = ((image.usual_high, case) for case, image in values.items())
    ascending = sorted((high, case) for high, case in highest if high > 0)
    for (lower, case), (higher, other) in pairwise(ascending):
        if higher > MAX_MAGNITUDE_RATIO * lower:
            raise OpenQuestionError(
                f"the images' intensities differ widely: the values of {case} reach {lower:.4g}, "
                f"but those of {other} reach {higher:.4g}",
                "the same unit in all images (convert them if necessary), or to be told to "
                "normalise each image by itself, as for MR (relative)",
                _line(all_names, RELATIVE),
            )


def _channel(name: str, unit: str, values: Sequence[ChannelValues]) -> Channel:
    if unit.upper() == SUV and any(image.modality == "PT" for image in values):
        # The survey has only the central slices' values, and those before their conversion.
        return Channel(name, SUV, SUV_MAGNITUDE, has_air=False)
    with_air = {image.has_air for image in values}
    has_air = with_air.pop() if len(with_air) == 1 else None
    if unit == HU:
        return Channel(name, unit, has_air=has_air, has_fat=all(image.has_fat for image in values))
    if unit in _STANDARD_UNITS.values():
        return Channel(name, unit, has_air=has_air)
    return Channel(name, unit, _magnitude(max(image.high, -image.low) for image in values), has_air)


def _ignore_bright_spots(channel: Channel, values: Sequence[ChannelValues]) -> Channel:
    """Return one of several channels with a scale that a few very bright voxels don't decide."""
    # The survey has the values of a PET series before they are converted to SUV.
    if channel.is_physical and not any(image.modality == "PT" for image in values):
        highest = (max(image.usual_high, -image.low) for image in values)
        return replace(channel, magnitude=_magnitude(highest))
    has_spots = any(image.usual_high < image.high for image in values)
    return replace(channel, has_bright_spots=has_spots and channel.unit == RELATIVE)


def _magnitude(highest_values: Iterable[float]) -> float:
    """Return a power of ten, so that one more image seldom changes the samples of all others."""
    return 10.0 ** round(math.log10(statistics.median(highest_values) or 1))


def _line(names: Sequence[str], unit: str) -> str:
    return _units_line(dict.fromkeys(names, unit))


def _units_line(units: Mapping[str, str]) -> str:
    return "channels: {" + ", ".join(f"{name}: {unit}" for name, unit in units.items()) + "}"
