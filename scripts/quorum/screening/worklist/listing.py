"""List a cohort's series, and choose the scans to read: in a folder, or in the public index."""

import posixpath
import re
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import pandas as pd

from quorum.core.archives import SUFFIXES as ARCHIVE_SUFFIXES
from quorum.core.archives import locate
from quorum.core.errors import InputError, reading
from quorum.core.tables import Row
from quorum.images.dicom.pixels import pixel_digest
from quorum.images.dicom.series_info import numbered_uids, patient_labels, stored_uid
from quorum.images.limits import BadFile
from quorum.images.local_files import DAMAGE_REASONS
from quorum.screening.series.files import UNSUPPORTED_ARCHIVES, images_in
from quorum.screening.series.survey import SurveyedSeries
from quorum.screening.worklist.folder_survey import FolderSurvey, files_digest
from quorum.screening.worklist.shards import ListedPatient, ListedScan, PublicSeries

# At least five numbers, so that a version or a date beside it isn't taken for one.
_UID = re.compile(r"\d+(?:\.\d+){4,}|\b2\.25\.\d+")
_UID_COLUMNS = ("SeriesInstanceUID", "series_uid")


@dataclass
class Listing:
    """A cohort's series, and the scans to read.

    Attributes:
        rows: Of the table `listed_series`.
        scans: By their ids.
    """

    rows: list[Row] = field(default_factory=list)
    scans: dict[str, ListedScan] = field(default_factory=dict)

    def add_scan(self, scan: ListedScan, rows: Iterable[Row]) -> None:
        """Add a scan to read, with the rows of its series."""
        scan_id = scan.scan_id
        self.scans[scan_id] = scan
        self.rows += [row | {"scan_id": scan_id, "status": "chosen"} for row in rows]

    def add_missing(self, wanted_uids: Sequence[str], reason: str) -> None:
        """Add a row for each of the wanted series that has none."""
        listed_uids = {stored_uid(str(row["series_uid"])) for row in self.rows}
        for series_uid in wanted_uids:
            if series_uid not in listed_uids:
                self.rows.append({"series_uid": series_uid, "status": "unusable", "reason": reason})

    def patients_to_follow(self, shard_by_scan_id: Mapping[str, str]) -> dict[str, ListedPatient]:
        """Return the patients with several scans, by the ids of their timelines."""
        shards_by_patient: dict[str, dict[str, str]] = defaultdict(dict)
        for row in self.rows:
            # Only the rows of scans that are to be read have a `scan_id`; see `add_scan`.
            if "scan_id" in row:
                scan_id = str(row["scan_id"])
                shards_by_patient[str(row["patient_id"])][scan_id] = shard_by_scan_id[scan_id]
        patients = [
            ListedPatient(patient_id=patient_id, shard_by_scan_id=shards)
            for patient_id, shards in shards_by_patient.items()
            if len(shards) > 1
        ]
        return {patient.timeline_id: patient for patient in patients}


def read_series_uids(path: Path) -> list[str]:
    """Return the distinct UIDs in a list: one per line, or a CSV's column `SeriesInstanceUID`.

    Lines without a UID, such as the head of a `.tcia` manifest, are skipped.

    Raises:
        InputError: If it can't be read, or has no UID.
    """
    expected = "a text file with a SeriesInstanceUID in each line"
    with reading(path, expected, "correct list_scans.series"):
        lines = path.read_text(encoding="utf-8-sig").splitlines()
        # A first line that names a column of UIDs makes it a CSV. Only that column is searched.
        if lines and (columns := [name for name in _UID_COLUMNS if name in lines[0]]):
            lines = pd.read_csv(path, dtype=str, usecols=columns[:1]).iloc[:, 0].dropna().tolist()
    uids = [match[0] for line in lines if (match := _UID.search(line))]
    if not uids:
        raise InputError(f"{path} lists no series", expected, "correct list_scans.series")
    return list(dict.fromkeys(uids))


def list_folder(surveyed: FolderSurvey, wanted_uids: Sequence[str]) -> Listing:
    """Return the listing of a folder: a row for every series, and the scans to read.

    The series in `wanted_uids` are to be read. If it is empty, the best series of each study is.
    """
    listing = Listing()
    wanted = set(wanted_uids)
    infos = [series.info for series in surveyed.series]
    patients = patient_labels(infos)
    seen_uids = set()
    for series, patient in zip(_with_unique_uids(surveyed.series), patients, strict=True):
        series_uid = series.info.series_uid
        row = surveyed_row(series) | _patient_and_place(series, patient)
        if series_uid in seen_uids:
            listing.rows.append(row | {"status": "not chosen", "reason": "it is a second copy"})
        elif wanted and stored_uid(series_uid) not in wanted:
            listing.rows.append(row | {"status": "not chosen", "reason": "it isn't on the list"})
        elif wanted and series.is_usable:
            listing.add_scan(_local_scan(series, surveyed), [row | {"reason": "it is on the list"}])
        elif series.is_chosen:
            listing.add_scan(_local_scan(series, surveyed), [row])
        else:
            listing.rows.append(row)
        seen_uids.add(series_uid)
    listing.rows += _rows_of_damaged_files(surveyed)
    listing.add_missing(wanted_uids, "it isn't in the folder")
    return listing


def list_collection(index_rows: pd.DataFrame) -> Listing:
    """Return the listing of a collection's rows of the public index: a scan per study."""
    listing = Listing()
    for _, study in index_rows.groupby("study_uid", sort=False):
        _add_public_scan(listing, study)
    return listing


def list_public_series(index_rows: pd.DataFrame, wanted_uids: Sequence[str]) -> Listing:
    """Return the listing of some series from their rows of the public index: a scan each."""
    listing = Listing()
    for _, series in index_rows.groupby("series_uid", sort=False):
        _add_public_scan(listing, series)
    listing.add_missing(wanted_uids, "it isn't in the index of the Imaging Data Commons")
    return listing


def surveyed_row(series: SurveyedSeries) -> Row:
    """Return the columns of the table `listed_series` that tell of a series and of its choice."""
    info = series.info
    status_unless_chosen = "not chosen" if series.is_usable else "unusable"
    return {
        "date": info.study_date.isoformat() if info.study_date else None,
        "study_uid": info.study_uid or None,
        "series_uid": info.series_uid,
        "description": info.description or None,
        "num_slices": info.num_slices,
        "slice_thickness_mm": info.slice_thickness_mm,
        "kernel": info.kernel or None,
        "status": "chosen" if series.is_chosen else status_unless_chosen,
        "reason": series.reason,
    }


def _with_unique_uids(all_series: Sequence[SurveyedSeries]) -> list[SurveyedSeries]:
    """Return the series of several surveys with `numbered_uids`, which only true copies share."""
    uids = [stored_uid(series.info.series_uid) for series in all_series]
    infos = [
        replace(series.info, series_uid=uid) for series, uid in zip(all_series, uids, strict=True)
    ]
    num_alike = Counter(infos)
    owners = [
        (info, _content_of(series) if num_alike[info] > 1 else None)
        for series, info in zip(all_series, infos, strict=True)
    ]
    return [
        replace(series, info=replace(series.info, series_uid=uid))
        for series, uid in zip(all_series, numbered_uids(uids, owners), strict=True)
    ]


def _content_of(series: SurveyedSeries) -> Hashable:
    """Return the digests of a DICOM series' images; its paths if they can't be decoded."""
    try:
        return frozenset(
            pixel_digest(image, locate(series.source, path).path)
            for path in series.paths
            for image in images_in(series.source, path)
        )
    except BadFile:
        return series.paths


def _patient_and_place(series: SurveyedSeries, patient: str) -> Row:
    """Return the columns `patient_id`, `patient_name` and `location` of a series' row."""
    info = series.info
    return {
        # Without an ID, nothing says that two studies are of one patient.
        "patient_id": patient or info.study_uid or info.series_uid,
        "patient_name": info.patient_name or None,
        "location": posixpath.commonpath(series.paths) or ".",
    }


def _local_scan(series: SurveyedSeries, surveyed: FolderSurvey) -> ListedScan:
    return ListedScan(
        series_uid=series.info.series_uid,
        paths=series.paths,
        files_digest=files_digest(series.paths, surveyed.stamp_by_path),
    )


def _rows_of_damaged_files(surveyed: FolderSurvey) -> list[Row]:
    """Return a row for each damaged archive, and each folder or patient with only unused images."""
    patients_with_series = {series.info.patient_id for series in surveyed.series}
    folders_with_series = {
        posixpath.dirname(path) for series in surveyed.series for path in series.paths
    }
    rows: dict[tuple[str, str | None], Row] = {}
    for file in surveyed.unused:
        name = file.path.lower()
        is_archive = name.endswith(ARCHIVE_SUFFIXES) or re.search(UNSUPPORTED_ARCHIVES, name)
        location = file.path if is_archive else posixpath.dirname(file.path)
        patient_id = surveyed.patient_by_path.get(file.path)
        is_lost_patient = patient_id and patient_id not in patients_with_series
        is_lost_folder = file.reason in DAMAGE_REASONS and location not in folders_with_series
        if is_lost_patient or is_lost_folder:
            location = location or "."
            # There is no series, so the location replaces its UID, and an unknown ID.
            rows[location, patient_id] = {
                "patient_id": patient_id or location,
                "series_uid": location,
                "status": "unusable",
                "reason": f"{file.path} is {file.reason}: {file.detail}",
                "location": location,
            }
    return list(rows.values())


def _add_public_scan(listing: Listing, index_rows: pd.DataFrame) -> None:
    """Add one scan to the listing, with all series in these rows of the index as alternatives.

    The best of them is chosen later, once they are downloaded.
    """
    locations = index_rows[list(PublicSeries.model_fields)].to_dict("records")
    stored = [PublicSeries(**location) for location in locations]
    columns = ["patient_id", "study_uid", "series_uid", "description", "url"]
    rows = index_rows[columns].rename(columns={"url": "location"}).to_dict("records")
    listing.add_scan(ListedScan(public_series=tuple(stored)), rows)
