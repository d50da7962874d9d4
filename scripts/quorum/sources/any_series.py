"""Open any CT series, annotated or not, as a scan: DICOM files or a volume, packed or not."""

from pathlib import Path
from types import SimpleNamespace

import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.table_schemas import column_names
from quorum.images.limits import FETCH_AGAIN, BadFile
from quorum.images.scans import Scan, scans_of
from quorum.images.series_checks import NO_NODULES, check_dicom
from quorum.images.volume_checks import volume_row
from quorum.images.volume_files import SUFFIXES, read_volume_header
from quorum.sources.archives import is_archive, unpack
from quorum.sources.local_files import read_index


def open_series(path, series_uid: str = "") -> tuple[Scan, dict]:
    """Return a series as a scan, checked like the training data, and what the check found.

    `path` is a folder with the series' DICOM files in any layout, a zip or tar archive of it, or a
    volume (.mhd, .nii, .nii.gz, .nrrd) in HU; `series_uid` chooses one of several series in the
    folder. The dict has series_uid, data_kind (scan or phantom), decision and reason.
    """
    path = Path(path).resolve()
    if path.is_file() and path.name.endswith(SUFFIXES):
        return open_volume(path)
    if is_archive(path):
        path = unpack(path)
    if not path.is_dir():
        raise InputError(
            f"{path} is neither a folder, a volume nor an archive",
            "a folder with DICOM files, a zip or tar archive of it, or a file ending in "
            + ", ".join(SUFFIXES),
            "correct the path",
        )
    files, _ = read_index(path)
    files = choose_series(files[files["modality"] == "CT"], series_uid, path)
    finding, rows = check_dicom(files, NO_NODULES, path)
    if finding["decision"] == "excluded":
        raise InputError(
            f"the series {files.series_uid.iloc[0]} in {path} can't be used: {finding['reason']}",
            "an axial CT series with evenly spaced slices",
            "download the series again, or remove files that don't belong to it",
        )
    about = {key: finding.get(key) for key in ("decision", "reason")}
    about |= {"series_uid": files.series_uid.iloc[0], "data_kind": files.data_kind.iloc[0]}
    return scans_of(pd.DataFrame(rows), str(path))[0].in_memory(), about


def open_volume(path: Path) -> tuple[Scan, dict]:
    """Return a volume as a scan, and what is known about it; see `open_series`."""
    with reading(path, "a complete volume in HU", FETCH_AGAIN, BadFile):
        header = read_volume_header(path)
        if min(header.shape) < 2:
            raise BadFile("no volume", "it is a single slice")
    entry = SimpleNamespace(
        images_uid=path.name, series_uid=path.name, path=path.name, slice0=0, row0=0,
        column0=0, is_cut_out=False, data_kind="scan",
    )  # fmt: skip
    rows = pd.DataFrame([volume_row(entry, header)], columns=column_names("series_slices"))
    about = {"series_uid": path.name, "data_kind": "scan", "decision": "accepted", "reason": None}
    return scans_of(rows, str(path.parent))[0].in_memory(), about


def choose_series(files: pd.DataFrame, series_uid: str, path: Path) -> pd.DataFrame:
    """Return the rows of the only series, or of the requested one."""
    if files.empty:
        raise InputError(
            f"{path} contains no CT slice",
            "a folder with a CT series' DICOM files",
            "correct --image",
        )
    found = sorted(files.series_uid.unique())
    if series_uid not in found and (series_uid or len(found) > 1):
        what = f"no series {series_uid}" if series_uid else f"{len(found)} series"
        expected = f"the UID of one of its series: {', '.join(found)}"
        raise InputError(f"{path} contains {what}", expected, "pass it as --series-uid")
    return files[files.series_uid == (series_uid or found[0])].reset_index(drop=True)
