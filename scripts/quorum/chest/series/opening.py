"""Open a user's CT as a scan: from DICOM files or a volume, packed or not, in any orientation."""

import datetime
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.chest.series.anatomy import SHAPE_IN_DOUBT, SPINE_IN_FRONT, RoughChest
from quorum.chest.series.choice import lacks_lungs
from quorum.chest.series.ct_series import (
    read_dicom_stack,
    with_slices,
)
from quorum.chest.series.ct_volumes import SIZE_UNKNOWN, read_ct_header, read_ct_stack
from quorum.chest.series.files import on_disk, select_ct_slices
from quorum.chest.series.plausibility import check_hu, check_voxel_size, shows_body
from quorum.chest.series.survey import Survey, SurveyedSeries, survey
from quorum.core.archives import LocatedFile, locate
from quorum.core.errors import InputError
from quorum.core.walking import warn_of_unreadable
from quorum.images.dicom.files import count_expected_images
from quorum.images.dicom.frame_sets import frames_of_volume
from quorum.images.dicom.search import digest_below, read_frames
from quorum.images.dicom.series_info import VOLUME_MARK, SeriesInfo, count_patients
from quorum.images.geometry import Geometry
from quorum.images.limits import FETCH_AGAIN, BadFile
from quorum.images.local_files import DAMAGE_REASONS
from quorum.images.regular_volume import RegularVolume, regular_volume
from quorum.images.scans import Raster, Scan
from quorum.images.volume_files import is_volume

_MAX_LISTED_SERIES = 20
"""A message names at most so many series."""

_EXPECTED = (
    "a chest CT in HU with its true voxel size and orientation, as DICOM files, an archive of "
    "them, or a volume file such as NIfTI"
)
_FIX = "export the original thin-slice CT series of the chest as DICOM, and use that"


def open_series(
    path: str | Path, series_uid: str = "", *, before: datetime.date | None = None
) -> Scan:
    """Read one patient's CT into memory, as a regular, axial scan.

    Of several series, the thin, original one of the chest is chosen, and of several studies the
    newest. The scan's `remarks` say so.

    Args:
        path: A folder with DICOM files in any layout, such as a patient's CD, a zip or tar archive
            of it, a multi-frame DICOM file, or a volume (.mha, .mhd, .nii, .nii.gz, .nrrd) in HU.
        series_uid: Chooses another series; a volume in a folder is chosen by its path.
        before: If some studies are older than this date, the newest of these is chosen.

    Raises:
        InputError: If there is no series that can be measured, there are several patients, or the
            newest visit is unknown.
    """
    return open_surveyed(survey(path), path, series_uid, before=before)


def open_surveyed(
    surveyed: Survey, path: str | Path, series_uid: str = "", *, before: datetime.date | None = None
) -> Scan:
    """Like `open_series`, for files that are already surveyed. Messages call them `path`."""
    damaged = [file for file in surveyed.unused if file.reason in DAMAGE_REASONS]
    if not any(series.is_usable for series in surveyed.series):
        raise _nothing_usable(surveyed, path)
    # Paths may identify the patient, so the report only counts them.
    warn_of_unreadable(path, damaged)
    if series_uid:
        chosen = _named_series(surveyed.series, series_uid, path)
    else:
        chosen = _best_series(surveyed.series, path, before)
    scan = open_files(chosen.source, chosen.paths, chosen.info.series_uid)
    remarks = [*scan.remarks, *_describe_choice(chosen, surveyed.series)]
    volumes = [series for series in surveyed.series if is_volume(series.paths[0])]
    unread = sorted(
        Path(series.paths[0]).name
        for series in volumes
        if series.is_usable and series.paths != chosen.paths
    )
    if unread:
        remarks.append(
            f"These volumes weren't read, and may belong to other patients: {_join(unread)}."
        )
    if damaged:
        remarks.append(f"Unreadable files were skipped: {len(damaged)}.")
    return replace(scan, remarks=tuple(remarks))


def open_files(source: Path, paths: Sequence[str], series_uid: str) -> Scan:
    """Read a surveyed series into memory, as a regular, axial scan.

    Args:
        source: The `SurveyedSeries.source`.
        paths: The `SurveyedSeries.paths`: a series' DICOM files, or one volume file.
        series_uid: Its name in the survey, where no other series has it.

    Raises:
        InputError: If a file is damaged, or geometry or values can't be those of a CT.
    """
    try:
        if is_volume(paths[0]):
            return _open_volume(locate(source, paths[0]), series_uid)
        return _open_dicom(source, paths, series_uid)
    except BadFile as error:
        name = source / paths[0] if len(paths) == 1 else f"the series of {source / paths[0]}"
        if error.reason in DAMAGE_REASONS:
            what = f"{name} can't be read ({error.detail})"
            raise InputError(what, "complete, undamaged image files", FETCH_AGAIN) from error
        raise InputError(f"{name} can't be used: {error.detail}", _EXPECTED, _FIX) from error


def _open_dicom(source: Path, paths: Sequence[str], series_uid: str) -> Scan:
    """Read one series' DICOM files into memory, as a scan on a regular grid with its repairs."""
    images = [image for path in paths for image in read_frames(source, path)]
    images = frames_of_volume(series_uid, images, digest_below(source))
    selection, files = on_disk(source, select_ct_slices(source, images))
    volume = regular_volume(read_dicom_stack(selection))
    _check_plausible(volume)

    repairs = list(volume.repairs)
    num_expected = count_expected_images(images)
    if len(images) < num_expected and VOLUME_MARK not in series_uid:
        repairs.insert(0, f"only {len(images)} of its {num_expected} slices found")

    chest = RoughChest(volume.hu, volume.geometry)
    # A patient's position may have been entered wrongly at the scanner.
    side_doubt = SPINE_IN_FRONT if chest.has_spine_in_front() else None
    shape_doubt = SHAPE_IN_DOUBT if chest.has_impossible_shape() else None
    first = selection.slices[0]
    rows = pd.DataFrame(map(vars, selection.slices)).assign(
        series_uid=series_uid,
        images_uid=first.info.series_uid,
        kind="dicom",
        data_kind=first.data_kind,
    )
    return Scan(
        Raster(volume.geometry),
        rows,
        repairs="; ".join(repairs) or None,
        voxels=volume.hu,
        stored_geometry=_right_handed(volume.stored_geometry),
        info=with_slices(replace(first.info, series_uid=series_uid), selection),
        keeps_alive=tuple(files),
        remarks=tuple(doubt for doubt in (side_doubt, shape_doubt) if doubt),
        is_side_known=side_doubt is None,
    )


def _right_handed(geometry: Geometry) -> Geometry:
    """Return a DICOM series' grid with its slices in the order in which ITK stacks them."""
    is_left_handed = bool(np.linalg.det(geometry.direction) < 0)
    return geometry.flipped((is_left_handed, False, False))


def _open_volume(file: LocatedFile, name: str) -> Scan:
    """Read a CT's volume file into memory, as a scan on a regular grid.

    Doubts about its orientation or its proportions become the scan's `remarks`.
    """
    path = file.path
    header = read_ct_header(path)
    volume = regular_volume(read_ct_stack(path, header))
    # With an unknown voxel size, a whole body is refused; a cut-out only gets a remark.
    if header.doubt == SIZE_UNKNOWN and shows_body(volume.geometry):
        raise BadFile("no geometry", SIZE_UNKNOWN.removesuffix("."))
    _check_plausible(volume)

    chest = RoughChest(volume.hu, volume.geometry)
    side_doubt = SPINE_IN_FRONT if header.is_side_known and chest.has_spine_in_front() else None
    shape_doubt = SHAPE_IN_DOUBT if chest.has_impossible_shape() else None
    stored = volume.stored_geometry
    # Slices that were shifted upright are larger, and the file's header no longer describes them.
    if stored.shape == header.shape:
        stored = stored.with_nifti(header.nifti)
    names = {"series_uid": name, "images_uid": path.name, "path": str(path)}
    return Scan(
        Raster(volume.geometry),
        pd.DataFrame([names]).assign(kind="volume", data_kind="scan"),
        repairs="; ".join(volume.repairs) or None,
        voxels=volume.hu,
        stored_geometry=stored,
        info=SeriesInfo(
            series_uid=name,
            num_slices=header.shape[0],
            slice_spacing_mm=header.slice_spacing_mm,
        ),
        remarks=tuple(doubt for doubt in (header.doubt, side_doubt, shape_doubt) if doubt),
        is_side_known=header.is_side_known and side_doubt is None,
        keeps_alive=(file,),
    )


def _check_plausible(volume: RegularVolume) -> None:
    check_voxel_size(volume.geometry)
    if shows_body(volume.geometry):
        check_hu(volume.hu)


def _nothing_usable(surveyed: Survey, path: str | Path) -> InputError:
    """Return the error that explains why a survey found no series that can be measured."""
    if len(surveyed.series) == 1:
        return InputError(f"{path} can't be used: {surveyed.series[0].reason}", _EXPECTED, _FIX)
    if surveyed.series:
        what = f"{path} contains no series that can be measured: {_list_reasons(surveyed.series)}"
        return InputError(what, _EXPECTED, _FIX)
    what = f"{path} contains no CT slice"
    if damaged := [file for file in surveyed.unused if file.reason in DAMAGE_REASONS]:
        what += f" ({damaged[0].path}: {damaged[0].detail})"
    return InputError(
        what,
        _EXPECTED,
        "check that the path leads to the CT's files, or export them again as DICOM",
    )


def _named_series(
    all_series: Sequence[SurveyedSeries], series_uid: str, path: str | Path
) -> SurveyedSeries:
    """Return the series with this UID; raise an InputError if it is absent or unusable."""
    what = f"{path} contains no series {series_uid}"
    for series in all_series:
        if series.info.series_uid == series_uid and series.is_usable:
            return replace(series, reason="you chose it")
        if series.info.series_uid == series_uid:
            what = f"{series.info.label} can't be measured: {series.reason}"
    usable = [series for series in all_series if series.is_usable]
    raise InputError(
        what,
        f"one of these series: {_list_uids(usable)}",
        "pass the UID of one of them as --series-uid",
    )


def _best_series(
    all_series: Sequence[SurveyedSeries], path: str | Path, before: datetime.date | None
) -> SurveyedSeries:
    """Return the series to read, among those that the survey chose: one per study.

    It is the newest DICOM series that shows the lungs, from before the date `before` if there is
    one. A volume file is taken only if there is no DICOM series. Several patients raise an
    InputError, and so do visits whose dates don't tell which is the newest.
    """
    chosen = [series for series in all_series if series.is_chosen]
    dicom = [series for series in chosen if not is_volume(series.paths[0])]
    # Volume files have no PatientID: if there are only volumes, each counts as a patient.
    num_patients = count_patients([series.info for series in dicom]) or len(chosen)
    if num_patients > 1:
        raise InputError(
            f"{path} contains scans of {num_patients} patients",
            f"one patient's series, so one of these: {_list_uids(dicom or chosen)}",
            "choose a series, and pass its UID as --series-uid",
        )
    if not dicom:
        return chosen[0]
    most_lung_ml = max(series.lung_ml for series in dicom)
    of_chest = [series for series in dicom if not lacks_lungs(series.lung_ml, most_lung_ml)]
    older = [series for series in of_chest if _is_before(series.info.study_date, before)]
    latest = _possibly_latest(older or of_chest)
    if len(latest) > 1:
        raise InputError(
            f"{path} contains {len(latest)} visits whose order is unknown, because their dates are "
            "equal or missing, so Quorum can't pick the latest CT",
            f"one of these series to be chosen: {_list_uids(latest)}",
            "pass only the folder of the visit that you want, or pass its series' UID as "
            "--series-uid",
        )
    return latest[0]


def _is_before(date: datetime.date | None, limit: datetime.date | None) -> bool:
    return date is not None and limit is not None and date < limit


def _possibly_latest(visits: Sequence[SurveyedSeries]) -> list[SurveyedSeries]:
    """Return the visits that no other is known to follow: those of the last date, or of none."""
    # The time of day doesn't count: anonymisers often set all dates to one day, and keep the times.
    last_date = max(filter(None, (visit.info.study_date for visit in visits)), default=None)
    return [visit for visit in visits if visit.info.study_date in (None, last_date)]


def _describe_choice(chosen: SurveyedSeries, all_series: Sequence[SurveyedSeries]) -> list[str]:
    """Return which series was read and why, and why the others weren't; nothing without others."""
    others = []
    for series in all_series:
        if series.paths == chosen.paths or is_volume(series.paths[0]):
            continue
        # The survey chose the best series of each study, but only `chosen` was read.
        if series.is_chosen:
            is_same_date = series.info.study_date == chosen.info.study_date
            is_same_study = is_same_date and series.info.study_uid == chosen.info.study_uid
            reason = "you chose another" if is_same_study else "it is of another study"
            others.append(replace(series, reason=reason))
        else:
            others.append(series)
    if not others:
        return []
    sentences = [
        f"There are {len(others) + 1} series, and {chosen.info.label} was read: {chosen.reason}.",
        f"Not read: {_list_reasons(others)}.",
    ]
    usable_dates = {series.info.study_date for series in all_series if series.is_usable}
    other_dates = {series.info.study_date for series in others} - usable_dates
    if any(_is_before(chosen.info.study_date, date) for date in other_dates):
        sentences.append("There is a later study of this patient, which can't be measured.")
    return sentences


def _list_reasons(all_series: Sequence[SurveyedSeries]) -> str:
    return _join([f"{series.info.label}: {series.reason}" for series in all_series])


def _list_uids(all_series: Sequence[SurveyedSeries]) -> str:
    phrases = []
    for series in all_series:
        info = series.info
        phrases.append(f"{info.series_uid} for {info.label}" if info.description else info.label)
    return _join(phrases)


def _join(phrases: Sequence[str]) -> str:
    listed = "; ".join(phrases[:_MAX_LISTED_SERIES])
    num_omitted = len(phrases) - _MAX_LISTED_SERIES
    return f"{listed}; and {num_omitted} more" if num_omitted > 0 else listed
