"""Decide which DICOM series of an examination are the channels of one image."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import NamedTuple

import pandas as pd

from quorum.core.errors import DropReason
from quorum.folders.facts import joined
from quorum.folders.file_table import FileRow, FolderQuery
from quorum.folders.names import natural_order
from quorum.folders.settings import SETTINGS_FILE
from quorum.images.dicom.files import read_identity
from quorum.images.limits import BadFile

OTHER_CHANNELS = "other channels"
"""Why a file isn't used: it belongs to a channel that isn't needed."""
UNCLEAR_CHANNELS = "unclear channels"
"""Why a case is excluded: its files don't give exactly one image for each channel."""

_COMMON_NAMES = {"PT": "PET"}


class _SeriesNames(NamedTuple):
    """What a series may be called. The first ones make the better names for a channel."""

    modality: str
    folder: str
    description: str


class _Series(NamedTuple):
    rows: list[FileRow]
    names: _SeriesNames

    def is_called(self, channel: str) -> bool:
        """Only whole names count: `T1 post` and `T2 FLAIR` are neither T1 nor T2."""
        return channel.casefold() in map(str.casefold, (*self.names, self.rows[0].modality))


def join_series(rows: Sequence[FileRow], headers: pd.DataFrame, channels: Sequence[str]) -> None:
    """Make each examination one case, with a series for each of some channels.

    A channel is the series whose modality, folder or description is that channel's name. Other
    series become unused. If a channel has no series, or several, the case's rows get a reason.

    Args:
        rows: The slices' rows, with their series and patients. They are changed in place. Where a
            pattern has given them a case, that takes the place of the examination.
        headers: Their rows of the table `files`.
        channels: The channels' names.
    """
    for (_, case), examination in _examinations(rows, headers).items():
        fault = _why_unclear(examination, channels)
        names = [_channel_of(series, channels) for series in examination]
        for series, name in zip(examination, names, strict=True):
            # A table of files must tell a case's series apart, even if they are no channels.
            channel = name if name and names.count(name) == 1 else series.rows[0].series
            for row in series.rows:
                row.case, row.channel = case, channel
                if fault:
                    row.reason, row.detail = UNCLEAR_CHANNELS, fault
                elif not name:
                    row.set_unused(OTHER_CHANNELS)


def propose_channels(rows: Sequence[FileRow], headers: pd.DataFrame) -> tuple[str, ...]:
    """Return the most names with which `join_series` gives most patients an image; or none.

    The arguments are those of `join_series`, but the rows don't change.
    """
    examinations = _examinations(rows, headers)
    num_patients = len({patient for patient, _ in examinations})
    proposals = []
    for kind in _SeriesNames._fields:
        patients_by_name = defaultdict(set)
        for (patient, _), examination in examinations.items():
            counts = Counter(getattr(series.names, kind) for series in examination)
            for name, count in counts.items():
                if name and count == 1:
                    patients_by_name[name].add(patient)
        names = [name for name, some in patients_by_name.items() if 2 * len(some) > num_patients]
        complete = {
            patient
            for (patient, _), examination in examinations.items()
            if not _why_unclear(examination, names)
        }
        if len(names) > 1 and 2 * len(complete) > num_patients:
            proposals.append(tuple(sorted(names, key=natural_order)))
    return max(proposals, key=len, default=())


def why_not_overlaid(channels: Mapping[str, FileRow], query: FolderQuery) -> DropReason | None:
    """Return why some channels can't form one image, given a row of each; None if they can.

    The positions of two series can only be compared if they share their frame of reference (DICOM
    PS3.3 C.7.4.1), or if the setting `series_are_registered` says so.
    """
    series = [name for name, row in channels.items() if row.series]
    if series and len(series) < len(channels):
        detail = (
            f"among this case's channels, only {joined(series)} is a DICOM series; store all "
            "channels in one format, for example by converting the series to NIfTI"
        )
        return DropReason(UNCLEAR_CHANNELS, detail)
    if len(series) < 2 or query.settings.series_are_registered:
        return None
    try:
        frame_of = {name: _frame_of_reference(query.root / channels[name].path) for name in series}
    except BadFile as error:
        return DropReason(error.reason, error.detail)
    first, *others = series
    if apart := [name for name in others if frame_of[name] != frame_of[first]]:
        detail = (
            f"the DICOM frame of reference of {joined(apart)} isn't that of {first}, so the "
            "series may not be aligned; if they are aligned all the same, add "
            f"`series_are_registered: true` to the file {SETTINGS_FILE} in your data folder"
        )
        return DropReason("other frame of reference", detail)
    return None


def _examinations(
    rows: Sequence[FileRow], headers: pd.DataFrame
) -> dict[tuple[str, str], list[_Series]]:
    """Return the series by their patient and case. Without a case, their study's UID is one."""
    first_headers = headers.drop_duplicates("series_uid").set_index("series_uid")
    study_of = first_headers["study_uid"].fillna("").to_dict()
    description_of = first_headers["description"].fillna("").to_dict()
    rows_by_series = defaultdict(list)
    for row in rows:
        rows_by_series[row.series].append(row)
    examinations = defaultdict(list)
    for uid, slices in rows_by_series.items():
        first = slices[0]
        names = _SeriesNames(
            modality=_COMMON_NAMES.get(first.modality, first.modality),
            folder=PurePosixPath(first.path).parent.name.strip(),
            description=description_of[uid].strip(),
        )
        case = first.case or study_of[uid] or first.patient
        examinations[first.patient, case].append(_Series(slices, names))
    return examinations


def _channel_of(series: _Series, channels: Sequence[str]) -> str:
    """Return the one channel that a series is named after; empty if there are none or several."""
    matches = [channel for channel in channels if series.is_called(channel)]
    return matches[0] if len(matches) == 1 else ""


def _why_unclear(examination: Sequence[_Series], channels: Sequence[str]) -> str:
    counts = Counter(_channel_of(series, channels) for series in examination)
    for channel in channels:
        if counts[channel] != 1:
            return (
                f"{counts[channel]} of its {len(examination)} series have {channel} as their "
                "modality, folder or description, but exactly one must; rename the series' "
                "folders, or write a file pattern with {channel}"
            )
    return ""


def _frame_of_reference(path: Path) -> str:
    header = read_identity(path)
    # ASSUME: series that have lost this UID share their coordinates within a study (choice).
    return str(header.get("FrameOfReferenceUID") or header.get("StudyInstanceUID"))
