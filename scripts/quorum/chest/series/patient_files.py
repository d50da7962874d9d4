"""Tell whose files a folder holds."""

import contextlib
import posixpath
from collections import defaultdict
from pathlib import Path

from quorum.chest.series.ct_volumes import read_ct_header
from quorum.chest.series.files import through_archives
from quorum.chest.series.survey import Survey
from quorum.core.archives import SUFFIXES as ARCHIVE_SUFFIXES
from quorum.core.archives import locate
from quorum.core.walking import UnusedFile, walk_files
from quorum.images.dicom.search import read_file
from quorum.images.dicom.series_info import SeriesInfo, count_patients, patient_labels
from quorum.images.limits import BadFile
from quorum.images.local_files import DAMAGE_REASONS
from quorum.images.volume_files import is_volume


def has_several_patients(path: Path) -> bool:
    """Return whether a folder or an archive seems to hold the images of more than one patient.

    DICOM images are told apart by `count_patients`; reading stops at the second patient. Only if
    there are no DICOM images does each CT volume count as a patient.
    """
    if not path.exists():
        return False
    folder, entries = (path, walk_files(path)) if path.is_dir() else (path.parent, [path.name])
    infos: set[SeriesInfo] = set()
    num_volumes = 0
    for name in through_archives(folder, entries):
        if isinstance(name, UnusedFile):
            continue
        if is_volume(name):
            num_volumes += _may_be_ct(locate(folder, name).path)
        elif (info := _info_of(folder, name)) and info not in infos:
            infos.add(info)
            if count_patients(list(infos)) > 1:
                return True
    return not infos and num_volumes > 1


def split_by_patient(surveyed: Survey) -> dict[str, Survey]:
    """Return each patient's part of a survey, by their ID. A volume goes by its path.

    A damaged file belongs to the patients whose DICOM series are in its folder. If there are none,
    it may be all that is left of a patient, so that folder or archive gets an entry without series.
    """
    patients: dict[str, Survey] = defaultdict(lambda: Survey([], []))
    patients_by_folder = defaultdict(set)
    labels = patient_labels([series.info for series in surveyed.series])
    for series, label in zip(surveyed.series, labels, strict=True):
        if is_volume(series.paths[0]):
            if not _is_in_a_reading(series.source, series.paths[0]):
                patients[series.paths[0]].series.append(series)
            continue
        patient = label or series.info.study_uid or series.info.series_uid
        patients[patient].series.append(series)
        for path in series.paths:
            patients_by_folder[posixpath.dirname(path)].add(patient)
    for file in surveyed.unused:
        if file.reason in DAMAGE_REASONS:
            folder = posixpath.dirname(file.path)
            place = file.path if file.path.lower().endswith(ARCHIVE_SUFFIXES) else folder
            for patient in patients_by_folder.get(place, [place or file.path]):
                patients[patient].unused.append(file)
    return dict(patients)


def _is_in_a_reading(source: Path, name: str) -> bool:
    """Return whether a volume is a mask or a crop that an earlier `quorum read` wrote."""
    return any(
        (source / folder / "regions" / "regions.csv").is_file() for folder in Path(name).parents
    )


def _may_be_ct(volume: Path) -> bool:
    """Return whether a volume file's header is damaged or a CT's, unlike that of most masks."""
    try:
        read_ct_header(volume)
    except BadFile as error:
        return error.reason in DAMAGE_REASONS
    return True


def _info_of(folder: Path, name: str) -> SeriesInfo | None:
    """Return the patient and series of a DICOM image, even without its pixels; else None."""
    with contextlib.suppress(BadFile):
        file = read_file(folder, name)
        return None if file.is_mask else file.info
    return None
