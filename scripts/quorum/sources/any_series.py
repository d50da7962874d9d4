"""Open any CT series, annotated or not, as a scan: DICOM files or a volume, packed or not."""

from dataclasses import replace
from pathlib import Path

import pandas as pd

from quorum.config.samples import ImageChecksConfig
from quorum.core.errors import InputError, reading
from quorum.core.table_schemas import column_names
from quorum.images.limits import FETCH_AGAIN, BadFile
from quorum.images.scans import Scan, scans_of
from quorum.images.series_checks import NO_NODULES, check_dicom
from quorum.images.volume_checks import VolumeFile, volume_row
from quorum.images.volume_files import SUFFIXES, read_volume_header
from quorum.sources.archives import is_archive, unpack
from quorum.sources.local_files import read_index


def open_series(path: str | Path, series_uid: str = "") -> Scan:
    """Check a CT series like the training data, and read it into memory.

    Args:
        path: A folder with the series' DICOM files in any layout, a zip or tar archive of it, or a
            volume (.mhd, .nii, .nii.gz, .nrrd) in HU.
        series_uid: Chooses one of several series in the folder.

    Raises:
        InputError: If there isn't exactly one such series, or it can't be used.
    """
    path = Path(path).resolve()
    if path.is_file() and path.name.endswith(SUFFIXES):
        return _open_volume(path).in_memory()
    if is_archive(path):
        path = unpack(path)
    if not path.is_dir():
        raise InputError(
            f"{path} is neither a folder, a volume nor an archive",
            "a folder with DICOM files, a zip or tar archive of it, or a file ending in "
            + ", ".join(SUFFIXES),
            "correct the path",
        )
    return _open_dicom(path, series_uid).in_memory()


def _open_dicom(folder: Path, series_uid: str) -> Scan:
    files = read_index(folder).files
    files = _choose_series(files[files["modality"] == "CT"], series_uid, folder)
    finding, slices = check_dicom(files, NO_NODULES, folder, ImageChecksConfig())
    if finding.decision == "excluded":
        raise InputError(
            f"the series {files.series_uid.iloc[0]} in {folder} can't be used: {finding.reason}",
            "an axial CT series with evenly spaced slices",
            "download the series again, or remove files that don't belong to it",
        )
    (scan,) = scans_of(pd.DataFrame(slices), folder)
    return replace(scan, decision=finding.decision, repairs=finding.reason)


def _open_volume(path: Path) -> Scan:
    with reading(path, "a complete volume in HU", FETCH_AGAIN, BadFile):
        geometry = read_volume_header(path)
        if min(geometry.shape) < 2:
            raise BadFile("no volume", "it is a single slice")
    num_slices, num_rows, num_columns = geometry.shape
    file = VolumeFile(
        images_uid=path.name,
        series_uid=path.name,
        path=path.name,
        num_slices=num_slices,
        num_rows=num_rows,
        num_columns=num_columns,
    )
    rows = pd.DataFrame([volume_row(file, geometry)], columns=column_names("series_slices"))
    (scan,) = scans_of(rows, path.parent)
    return scan


def _choose_series(files: pd.DataFrame, series_uid: str, folder: Path) -> pd.DataFrame:
    """Return the files of the requested series, or of the only one."""
    if files.empty:
        raise InputError(
            f"{folder} contains no CT slice",
            "a folder with a CT series' DICOM files",
            "correct --image",
        )
    series_uids = sorted(files.series_uid.unique())
    if not series_uid and len(series_uids) == 1:
        series_uid = series_uids[0]
    if series_uid not in series_uids:
        content = f"no series {series_uid}" if series_uid else f"{len(series_uids)} series"
        raise InputError(
            f"{folder} contains {content}",
            f"the UID of one of its series: {', '.join(series_uids)}",
            "pass it as --series-uid",
        )
    return files[files.series_uid == series_uid].reset_index(drop=True)
