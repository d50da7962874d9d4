"""Find the user's own files below a folder, and identify each of them by its header.

DICOM files can have any folder layout, because each one identifies itself: NBIA Data Retriever's
tree, idc-index's, or a flat folder. Volumes can't: their series comes from the file name (LUNA16:
`<SeriesInstanceUID>.mhd`) or from a list of volumes (see `volume_list`).
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Set
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal, NamedTuple

import pandas as pd
from pydicom.dataset import Dataset
from pydicom.uid import MediaStorageDirectoryStorage

from quorum.core.files import sha256_file, sha256_text
from quorum.core.logs import progress
from quorum.core.table_schemas import column_names
from quorum.core.walking import UnusedFile, walk
from quorum.images.dicom.files import (
    MASK_MODALITIES,
    STACK_MODALITIES,
    data_kind_of,
    read_dicom,
    read_headers,
    read_identity,
    referenced_series_uid,
    structure_names,
)
from quorum.images.dicom.pixels import pixel_digest
from quorum.images.dicom.series_info import SeriesInfo, identify_series, series_info
from quorum.images.limits import BadFile, is_uid, unreadable
from quorum.images.suffixes import VOLUME_SUFFIXES
from quorum.images.volume_files import read_volume_header

DAMAGE_REASONS = ("unreadable", "truncated")
"""The reasons of unused files that may be slices of a series."""

# The voxels of a .mhd file, which names them.
_VOXEL_SUFFIXES = (".raw", ".zraw")
_LUNA16_FOLDER = re.compile(r"subset\d+")


@dataclass(frozen=True)
class ImageFile:
    """A row of the table `files`, whose schema describes the fields."""

    images_uid: str
    series_uid: str
    path: str
    kind: Literal["dicom", "volume", "mask"]
    num_bytes: int
    data_kind: str = "scan"
    is_cut_out: bool = False

    # Of DICOM files.
    sop_instance_uid: str | None = None
    modality: str | None = None
    patient_id: str | None = None
    study_uid: str | None = None
    study_date: str | None = None
    description: str | None = None
    structures: str | None = None
    info: SeriesInfo = field(default_factory=SeriesInfo)
    """Not a column: it tells apart series that share their UID."""

    # Of volumes.
    slice0: int | None = None
    row0: int | None = None
    column0: int | None = None
    num_slices: int | None = None
    num_rows: int | None = None
    num_columns: int | None = None
    series_origin_x_mm: float | None = None
    series_origin_y_mm: float | None = None


class FileIndex(NamedTuple):
    """The table `files` of a folder, and what else is in it."""

    files: pd.DataFrame
    unused: list[UnusedFile]

    @classmethod
    def of(cls, files: Iterable[ImageFile], unused: list[UnusedFile]) -> "FileIndex":
        """Return the index of these files."""
        return cls(pd.DataFrame(map(vars, files), columns=column_names("files")), unused)


def read_index(
    root: str | Path, annotated_uids: Set[str] | None = None, threads: int = 2
) -> FileIndex:
    """Identify every file below a folder, and keep one per instance and one format per series.

    Args:
        root: The folder.
        annotated_uids: If given, only the CT slices and volumes of these series are used, and no
            simulated ones. Otherwise, all DICOM images and masks are.
        threads: The number of files to read at a time.
    """
    root = Path(root)
    entries = list(walk(root))
    unused = [entry for entry in entries if isinstance(entry, UnusedFile)]
    names = _without_voxel_files(sorted(entry for entry in entries if isinstance(entry, str)))

    files = []
    with ThreadPoolExecutor(threads) as pool:
        results = pool.map(lambda name: _identify(root, name, annotated_uids), names)
        for result in progress(results, "files read", len(names)):
            if isinstance(result, UnusedFile):
                unused.append(result)
            else:
                files.append(result)

    dicom_files = [file for file in files if file.kind != "volume"]
    if annotated_uids is None:
        dicom_files = _with_unique_series(dicom_files)
    instances, duplicates = _choose_instances(root, dicom_files)
    volumes, spare_volumes = _choose_volumes(files)
    return FileIndex.of(instances + volumes, unused + duplicates + spare_volumes)


def volume_file(root: Path, name: str, series_uid: str) -> ImageFile:
    """Return the row of a volume file that is a whole series. `name` is relative to `root`.

    Raises:
        BadFile: If its header is damaged.
    """
    num_slices, num_rows, num_columns = read_volume_header(root / name).shape
    return ImageFile(
        images_uid=series_uid,
        series_uid=series_uid,
        path=name,
        kind="volume",
        num_bytes=(root / name).stat().st_size,
        slice0=0,
        row0=0,
        column0=0,
        num_slices=num_slices,
        num_rows=num_rows,
        num_columns=num_columns,
    )


def _without_voxel_files(names: list[str]) -> list[str]:
    """Return file names without the .raw and .zraw files that belong to a .mhd file among them."""
    stems = [name.removesuffix(".mhd") for name in names if name.endswith(".mhd")]
    voxel_files = {stem + suffix for stem in stems for suffix in _VOXEL_SUFFIXES}
    return [name for name in names if name not in voxel_files]


def _identify(root: Path, name: str, annotated_uids: Set[str] | None) -> ImageFile | UnusedFile:
    """Return a file's row of the table `files`, or why it isn't used. See `read_index`."""
    try:
        if annotated_uids is not None and name.endswith(VOLUME_SUFFIXES):
            return volume_file(root, name, _series_uid_in_name(name, annotated_uids))
        header = read_identity(root / name)
        if annotated_uids is None:
            _require_image_or_mask(header)
        else:
            _require_annotated_ct(header, annotated_uids)
        return _dicom_file(root, name, header)
    except BadFile as error:
        return UnusedFile(name, error.reason, error.detail)


def _series_uid_in_name(name: str, annotated_uids: Set[str]) -> str:
    """Return the UID that a volume is named after. Raises BadFile if it isn't an annotated one."""
    suffix = next(suffix for suffix in VOLUME_SUFFIXES if name.endswith(suffix))
    stem = Path(name).name.removesuffix(suffix)
    if stem not in annotated_uids:
        raise BadFile("other series", "not named after an annotated series")
    return stem


def _require_image_or_mask(header: Dataset) -> None:
    """Raise a BadFile unless a DICOM file has pixels, or is a SEG or an RTSTRUCT."""
    modality = str(header.get("Modality", "none"))
    if header.get("Rows") or modality in MASK_MODALITIES:
        return
    if header.file_meta.get("MediaStorageSOPClassUID") == MediaStorageDirectoryStorage:
        raise BadFile("other modality", "DICOMDIR, the index of a disc")
    # A file of these modalities should have had pixels.
    if modality in (*STACK_MODALITIES, "none"):
        raise BadFile("unreadable", "it has no image: the file may have been cut off in its header")
    raise BadFile("other modality", modality)


def _require_annotated_ct(header: Dataset, annotated_uids: Set[str]) -> None:
    """Raise a BadFile unless a DICOM file is a real CT image of one of these series."""
    if (data_kind := data_kind_of(header)) != "scan":
        raise BadFile(data_kind, "it isn't an image of a patient")
    modality = str(header.get("Modality", "none"))
    if modality != "CT":
        raise BadFile("other modality", modality)
    series_uid = str(header.get("SeriesInstanceUID"))
    if series_uid not in annotated_uids:
        raise BadFile("other series", series_uid)


def _dicom_file(root: Path, name: str, header: Dataset) -> ImageFile:
    """Return the row of a DICOM file. A mask's `series_uid` is that of the series it refers to.

    Raises:
        BadFile: If it has no valid SOPInstanceUID.
    """
    instance_uid = str(header.get("SOPInstanceUID"))
    if not is_uid(instance_uid):
        raise BadFile("unreadable", "its SOPInstanceUID isn't a valid UID")
    series_uid = str(header.get("SeriesInstanceUID"))
    file = ImageFile(
        images_uid=series_uid,
        series_uid=series_uid,
        path=name,
        kind="dicom",
        num_bytes=(root / name).stat().st_size,
        data_kind=data_kind_of(header),
        sop_instance_uid=instance_uid,
        modality=_text_or_none(header, "Modality"),
        patient_id=_text_or_none(header, "PatientID"),
        study_uid=_text_or_none(header, "StudyInstanceUID"),
        study_date=_text_or_none(header, "StudyDate"),
        description=_text_or_none(header, "SeriesDescription"),
        info=series_info(header),
    )
    if file.modality not in MASK_MODALITIES:
        return file
    return replace(
        file,
        kind="mask",
        series_uid=referenced_series_uid(header),
        structures=json.dumps(structure_names(header)),
    )


def _text_or_none(header: Dataset, keyword: str) -> str | None:
    return str(header.get(keyword) or "") or None


def _with_unique_series(files: list[ImageFile]) -> list[ImageFile]:
    """Return DICOM files with the `series_uid` of `identify_series`, and masks with their images'.

    A mask whose patient and study don't say which of several series it means keeps its UID.
    """
    images = [file for file in files if file.kind == "dicom"]
    uids = identify_series([image.info for image in images])
    uid_by_path = {image.path: uid for image, uid in zip(images, uids, strict=True)}
    uids_by_study = defaultdict(set)
    for image, uid in zip(images, uids, strict=True):
        uids_by_study[image.series_uid, image.patient_id, image.study_uid].add(uid)
    for file in files:
        candidates = uids_by_study[file.series_uid, file.patient_id, file.study_uid]
        uid_by_path.setdefault(
            file.path, min(candidates) if len(candidates) == 1 else file.series_uid
        )
    return [replace(file, series_uid=uid_by_path[file.path]) for file in files]


def _choose_instances(
    root: Path, files: list[ImageFile]
) -> tuple[list[ImageFile], list[UnusedFile]]:
    """Return the files without duplicates, and those as unused files.

    A duplicate has another file's UIDs, and either its content or a damaged one.
    """
    files_by_instance = defaultdict(list)
    for file in files:
        files_by_instance[file.series_uid, file.patient_id, file.sop_instance_uid].append(file)

    used = []
    unused = []
    for alike in files_by_instance.values():
        contents = [_content_of(root, file) if len(alike) > 1 else None for file in alike]
        first_whole = next(filter(None, contents), None)
        for file, content in zip(alike, contents, strict=True):
            original = alike[contents.index(content or first_whole)]
            if file is original:
                used.append(file)
            else:
                unused.append(
                    UnusedFile(file.path, "same instance twice", f"as in {original.path}")
                )
    return used, unused


def _content_of(root: Path, file: ImageFile) -> str | None:
    """Return a text that only files with the same content share; None if the file is damaged."""
    path = root / file.path
    try:
        if file.kind == "mask":
            with unreadable():
                return sha256_text(read_dicom(path).to_json(suppress_invalid_tags=True))
        images = read_headers(path, file.path)
        if images[0].stored_pixels.num_channels > 1:
            return sha256_file(path)
        return repr([(image.position_lps_mm, pixel_digest(image, path)) for image in images])
    except BadFile:
        return None


def _choose_volumes(files: list[ImageFile]) -> tuple[list[ImageFile], list[UnusedFile]]:
    """Return the volumes to use, at most one per series, and the other volumes with the reason.

    None of a series' volumes is used if it also has DICOM files, or if it is unclear which of them
    is its CT image.
    """
    dicom_uids = {file.series_uid for file in files if file.kind == "dicom"}
    volumes_by_series = defaultdict(list)
    for file in files:
        if file.kind == "volume":
            volumes_by_series[file.series_uid].append(file)

    used = []
    unused = []
    for series_uid, volumes in volumes_by_series.items():
        if series_uid in dicom_uids:
            unused += [UnusedFile(volume.path, "series exists as DICOM") for volume in volumes]
            continue
        chosen = _only_image(volumes)
        paths = ", ".join(volume.path for volume in volumes)
        for volume in volumes:
            if volume is chosen:
                used.append(volume)
            else:
                unused.append(UnusedFile(volume.path, "several volumes for one series", paths))
    return used, unused


def _only_image(volumes: list[ImageFile]) -> ImageFile | None:
    """Return which of a series' volumes is its CT image; None if that is unclear.

    It is the only volume, or else the only one in a folder named like LUNA16's `subset0`.
    """
    if len(volumes) > 1:
        # LUNA16 ships lung masks with the same names in another folder.
        volumes = [
            volume for volume in volumes if _LUNA16_FOLDER.fullmatch(Path(volume.path).parent.name)
        ]
    return volumes[0] if len(volumes) == 1 else None
