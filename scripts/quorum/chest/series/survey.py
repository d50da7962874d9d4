"""Survey what a hospital exported: its series, and which of each study is the one to read.

It reads headers. Only where a patient has several series does it look at a few slices of each, to
see which show the lungs. Copies, viewers, indexes such as DICOMDIR and damaged files are skipped.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeAlias

from quorum.chest.series.choice import UsableSeries, estimate_lung_ml, rank_series
from quorum.chest.series.ct_series import with_slices
from quorum.chest.series.ct_volumes import read_ct_header
from quorum.chest.series.files import on_disk, select_ct_slices, through_archives
from quorum.core.archives import is_archive, locate, unpack
from quorum.core.errors import InputError
from quorum.core.walking import UnusedFile, walk
from quorum.images.dicom.search import DicomFile, find_series, read_file
from quorum.images.dicom.series_info import (
    SeriesInfo,
    patient_labels,
    stored_uid,
)
from quorum.images.dicom.slice_selection import SliceSelection
from quorum.images.limits import BadFile
from quorum.images.volume_files import is_volume


@dataclass(frozen=True)
class SurveyedSeries:
    """A DICOM series or a volume file, and whether it is the one to read.

    Attributes:
        info: Its description.
        source: The folder that `paths` are relative to.
        paths: Its files. A path may lead through archives: `export.zip/CT/1.dcm`.
        is_usable: Whether its headers are those of a CT that can be measured.
        is_chosen: Whether it is the best of its study. A volume file is a study of its own.
        reason: Why it is chosen, or why not.
        lung_ml: Roughly how much lung it shows; 0 unless its patient has several usable series.
    """

    info: SeriesInfo
    source: Path
    paths: tuple[str, ...]
    is_usable: bool = False
    is_chosen: bool = False
    reason: str = ""
    lung_ml: float = 0.0


@dataclass(frozen=True)
class Survey:
    """The series below a folder, and the files that belong to none."""

    series: list[SurveyedSeries]
    unused: list[UnusedFile]


_DAMAGED_SLICE = "one of its slices is damaged, and can't be decoded"
_StudyKey: TypeAlias = tuple[str, str, str]


def survey(path: str | Path) -> Survey:
    """Return the series in a folder, an archive, a volume file or a DICOM file.

    A DICOMDIR stands for its folder. Archives inside are searched too. A damaged file inside raises
    no error: it is listed as unused.

    Raises:
        InputError: If the path doesn't exist, or is itself a damaged archive.
    """
    path = Path(path).resolve()
    if not path.exists():
        raise InputError(
            f"{path} doesn't exist",
            "a folder with DICOM files, a zip or tar archive of it, or a volume file",
            "correct the path",
        )
    if path.is_dir():
        return _survey_entries(path, walk(path))
    if path.name.upper() == "DICOMDIR":
        return survey(path.parent)
    if is_archive(path):
        # Only to raise an error if it is damaged: the survey would just list it as unused.
        unpack(path)
    return _survey_entries(path.parent, [path.name])


def _survey_entries(source: Path, entries: Iterable[str | UnusedFile]) -> Survey:
    """Return the series among files that are relative to `source`, as `walk` yields them."""
    unused = []
    volumes = []
    images = []
    for entry in through_archives(source, entries):
        if isinstance(entry, UnusedFile):
            unused.append(entry)
        elif is_volume(entry):
            volumes.append(_survey_volume(source, entry))
        else:
            try:
                file = read_file(source, entry)
                if file.fault:
                    raise file.fault
                images += [] if file.is_mask else [file]
            except BadFile as error:
                unused.append(UnusedFile(entry, error.reason, error.detail))

    all_series = find_series(images)
    patients = patient_labels([files[0].info for files in all_series.values()])
    series_by_patient: dict[str, dict[str, list[DicomFile]]] = defaultdict(dict)
    for patient, (uid, files) in zip(patients, all_series.items(), strict=True):
        series_by_patient[patient][uid] = files
    surveyed = []
    for series in series_by_patient.values():
        surveyed += _choose_for_patient(source, series)
    return Survey(sorted(surveyed, key=_listing_order) + volumes, unused)


def _survey_volume(source: Path, name: str) -> SurveyedSeries:
    """Return a volume file as a series of its own. It is unusable if its header isn't a CT's."""
    info = SeriesInfo(series_uid=name)
    try:
        header = read_ct_header(locate(source, name).path)
    except BadFile as error:
        return SurveyedSeries(info, source, (name,), reason=error.detail)
    info = replace(info, num_slices=header.shape[0], slice_spacing_mm=header.slice_spacing_mm)
    return SurveyedSeries(
        info, source, (name,), is_usable=True, is_chosen=True, reason="it is a volume file"
    )


def _describe_images(source: Path, series_uid: str, files: list[DicomFile]) -> SurveyedSeries:
    """Return a DICOM series as it is before its slices are selected."""
    thickness_mm = files[0].frames[0].slice_thickness_mm
    info = replace(
        files[0].info,
        series_uid=series_uid,
        num_slices=sum(len(file.frames) for file in files),
        slice_thickness_mm=thickness_mm if thickness_mm > 0 else None,
    )
    return SurveyedSeries(info, source, paths=tuple(file.path for file in files))


def _choose_for_patient(
    source: Path, files_by_uid: Mapping[str, list[DicomFile]]
) -> list[SurveyedSeries]:
    """Return a patient's series, with the best of each study marked as chosen."""
    series = {uid: _describe_images(source, uid, files) for uid, files in files_by_uid.items()}
    selections = {}
    for uid, files in files_by_uid.items():
        images = [frame for file in files for frame in file.frames]
        try:
            selections[uid] = select_ct_slices(source, images)
        except BadFile as error:
            series[uid] = replace(series[uid], reason=error.detail)

    contenders_by_study: dict[_StudyKey, list[UsableSeries]] = defaultdict(list)
    for uid, selection in selections.items():
        info = with_slices(series[uid].info, selection)
        try:
            # This reads pixels, so it is only done if several series are usable.
            lung_ml = _lung_ml(source, selection) if len(selections) > 1 else 0.0
        except InputError:
            # The error names a path, which may identify the patient. A reason goes into reports.
            series[uid] = replace(series[uid], info=info, reason=_DAMAGED_SLICE)
            continue
        series[uid] = replace(series[uid], info=info, is_usable=True, lung_ml=lung_ml)
        contenders_by_study[_visit_of(info)].append(UsableSeries(info, selection, lung_ml))

    for contenders in contenders_by_study.values():
        for rank, (contender, reason) in enumerate(rank_series(contenders)):
            uid = contender.info.series_uid
            series[uid] = replace(series[uid], is_chosen=rank == 0, reason=reason)
    return list(series.values())


def _visit_of(info: SeriesInfo) -> _StudyKey:
    """Return what the series of one visit share. Those with one UID are of different visits."""
    is_uid_shared = info.series_uid != stored_uid(info.series_uid)
    frame_uid = info.frame_of_reference_uid if is_uid_shared or not info.study_uid else ""
    return info.study_uid, str(info.study_date), frame_uid


def _lung_ml(source: Path, selection: SliceSelection) -> float:
    """Return `estimate_lung_ml` of slices with relative paths."""
    located, _files_in_use = on_disk(source, selection)
    return estimate_lung_ml(located)


def _listing_order(series: SurveyedSeries) -> tuple[str, str, str, int, str]:
    """Return the key that sorts series by patient, date, study and number."""
    info = series.info
    number = info.series_number or 0
    return info.patient_id, str(info.study_date), info.study_uid, number, info.series_uid
