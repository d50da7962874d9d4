"""Decide which DICOM series of an examination, or volumes of one, are the channels of one image."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import zip_longest
from pathlib import PurePosixPath
from typing import NamedTuple

from quorum.cases.channel_registration import frame_of_reference
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import DropReason
from quorum.core.facts import joined
from quorum.folders.file_table import FileRow, FolderQuery
from quorum.folders.files.dicom_images import DicomImage, group_images
from quorum.folders.files.series_volumes import is_volume_called, pick_volume, why_missing
from quorum.images.dicom.frame_sets import is_in_cycle
from quorum.images.limits import BadFile
from quorum.names.files import natural_order

OTHER_CHANNELS = "other channels"
"""Why a file isn't used: it belongs to a channel that isn't needed."""
UNCLEAR_CHANNELS = "unclear channels"
"""Why a case is excluded: its files don't give exactly one image for each channel."""

_COMMON_NAMES = {"PT": "PET"}
# ASSUME: more volumes than this are a time series or a diffusion tensor's directions, which nobody
# would list as channels (choice).
_MAX_OFFERED_VOLUMES = 8


class _SeriesNames(NamedTuple):
    """What a series may be called. The first ones make the better names for a channel."""

    modality: str
    folder: str
    description: str


def join_series(
    images: Sequence[DicomImage], channels: Sequence[str], volumes: Sequence[str] = ()
) -> None:
    """Make each examination one case, with a volume for each of some channels.

    A channel is the series whose modality, folder or description is that channel's name. Or it is a
    volume of a series, such as `b1000` or `DCE phase 2`. Other volumes become unused. If a channel
    has no volume, or several, the case's rows get a reason.

    Args:
        images: Volumes, whose rows are changed in place. Where a pattern has given them a case,
            that takes the place of the examination.
        channels: The channels' names.
        volumes: For a model's channels, the name of the volume that each was learned from, if any.
    """
    for examination in group_images(images, lambda image: image.examination):
        _, case = examination[0].examination
        channel_of, fault = _find_channels(examination, channels, volumes)
        for image in examination:
            for row in image.rows:
                # A table of files must tell a case's series apart, even if they are no channels.
                row.case, row.channel = case, channel_of.get(image, row.series)
            if fault:
                image.exclude(UNCLEAR_CHANNELS, fault)
            elif image not in channel_of:
                image.set_unused(OTHER_CHANNELS)


def propose_channels(images: Sequence[DicomImage]) -> tuple[str, ...]:
    """Return the most names with which `join_series` gives most patients an image; or none."""
    examinations = list(group_images(images, lambda image: image.examination))
    num_patients = len({image.first.patient for image in images})
    proposals = []
    for kind in _SeriesNames._fields:
        patients_by_name = defaultdict(set)
        for examination in examinations:
            for name, count in Counter(_possible_names(examination, kind)).items():
                if name and count == 1:
                    patients_by_name[name].add(examination[0].first.patient)
        names = [name for name, some in patients_by_name.items() if 2 * len(some) > num_patients]
        complete = {
            examination[0].first.patient
            for examination in examinations
            if len(names) > 1 and not _find_channels(examination, names)[1]
        }
        if 2 * len(complete) > num_patients:
            proposals.append(tuple(sorted(names, key=natural_order)))
    return max(proposals, key=len, default=())


def why_not_overlaid(channels: Mapping[str, FileRow], query: FolderQuery) -> DropReason | None:
    """Return why some channels can't form one image, given a row of each; None if they can.

    The positions of two series can only be compared if they share their frame of reference (DICOM
    PS3.3 C.7.4.1), or with the setting `register` or `series_are_registered`.
    """
    series = [name for name, row in channels.items() if row.series]
    if series and len(series) < len(channels):
        detail = (
            f"among this case's channels, only {joined(series)} is a DICOM series; store all "
            "channels in one format, for example by converting the series to NIfTI"
        )
        return DropReason(UNCLEAR_CHANNELS, detail)
    if len(series) < 2 or query.settings.register or query.settings.series_are_registered:
        return None
    try:
        frame_of = {name: frame_of_reference(query.root / channels[name].path) for name in series}
    except BadFile as error:
        return DropReason(error.reason, error.detail)
    first, *others = series
    if apart := [name for name in others if frame_of[name] != frame_of[first]]:
        detail = (
            f"the DICOM frame of reference of {joined(apart)} isn't that of {first}, so the "
            "series may not be aligned; if they are aligned all the same, add "
            f"`series_are_registered: true` to the file {SETTINGS_FILE} in your data folder, or "
            "else `register: rigid` to align them"
        )
        return DropReason("other frame of reference", detail)
    return None


def _names_of(image: DicomImage) -> _SeriesNames:
    row = image.first
    return _SeriesNames(
        modality=_COMMON_NAMES.get(row.modality, row.modality),
        folder=PurePosixPath(row.path).parent.name.strip(),
        description=image.frame_set.frames[0].info.description,
    )


def _possible_names(examination: Sequence[DicomImage], kind: str) -> Iterator[str]:
    """Yield a name for each series by one of the `_SeriesNames`, or for each of its few volumes."""
    counts = Counter(image.frame_set.name for image in examination)
    for siblings in group_images(examination, lambda image: image.series):
        series_name = getattr(_names_of(siblings[0]), kind)
        names = [image.frame_set.name for image in siblings]
        if not 1 < len(names) <= _MAX_OFFERED_VOLUMES or any(map(is_in_cycle, names)):
            yield series_name
            continue
        for name in names:
            yield name if counts[name] == 1 else f"{series_name} {name}"


def _find_channels(
    examination: Sequence[DicomImage], channels: Sequence[str], volumes: Sequence[str] = ()
) -> tuple[dict[DicomImage, str], str]:
    """Return the channel of each volume that is one, and why the case is unclear, if it is."""
    channel_of: dict[DicomImage, str] = {}
    faults = []
    for channel, volume in zip_longest(channels, volumes, fillvalue=""):
        matches = _volumes_called(examination, channel)
        if not matches:
            called = [image for image in examination if _is_series_called(image, channel)]
            for siblings in group_images(called, lambda image: image.series):
                if picked := pick_volume(siblings, volume):
                    matches.append(picked)
                else:
                    faults.append(why_missing(siblings, volume))
        if len(matches) == 1 and matches[0] not in channel_of:
            channel_of[matches[0]] = channel
        else:
            faults.append(_why_unclear(examination, channel, len(matches)))
    return channel_of, "" if len(channel_of) == len(channels) else faults[0]


def _volumes_called(examination: Sequence[DicomImage], channel: str) -> list[DicomImage]:
    """Return the volumes that a name means, with or without that of their series before it."""

    def is_called(image: DicomImage) -> bool:
        prefixes = ("", *(f"{name} ".casefold() for name in _names_of(image)))
        names = (channel.casefold().removeprefix(prefix) for prefix in prefixes)
        return any(map(image.frame_set.is_called, names))

    if named := list(filter(is_called, examination)):
        return named
    if any(_is_series_called(image, channel) for image in examination):
        return []
    return [image for image in examination if is_volume_called(image, channel)]


def _is_series_called(image: DicomImage, channel: str) -> bool:
    """Only whole names count: `T1 post` and `T2 FLAIR` are neither T1 nor T2."""
    return channel.casefold() in map(str.casefold, (*_names_of(image), image.first.modality))


def _why_unclear(examination: Sequence[DicomImage], channel: str, count: int) -> str:
    num_series = len({image.series for image in examination})
    names = [image.frame_set.name for image in examination if image.frame_set.name]
    volumes = f", or name a volume, such as {joined(names[:_MAX_OFFERED_VOLUMES])}" if names else ""
    return (
        f"{count} of its {num_series} series have {channel} as their modality, folder or "
        "description, but exactly one must, and for no other channel; rename the series' folders, "
        f"or write a file pattern with {{channel}}{volumes}"
    )
