"""Find the user's own files below a folder, and identify each of them by its header.

DICOM files can have any folder layout, because each one identifies itself: NBIA Data Retriever's
tree, idc-index's, or a flat folder. Volumes can't: their series comes from the file name (LUNA16:
`<SeriesInstanceUID>.mhd`) or from a list of volumes (see `volume_list`).
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence, Set
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from types import MappingProxyType
from typing import Literal, NamedTuple

import pandas as pd

from quorum.core.files import sha256_file, sha256_text
from quorum.core.logs import progress
from quorum.core.table_schemas import column_names
from quorum.core.walking import UnusedFile, walk
from quorum.images.dicom.files import read_dicom
from quorum.images.dicom.search import (
    OTHER_MODALITY,
    DicomFile,
    digest_below,
    find_series,
    read_file,
    read_frames,
)
from quorum.images.limits import BadFile, is_uid
from quorum.images.parse_errors import unreadable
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
    dicom_files: Mapping[str, DicomFile] = MappingProxyType({})
    """The headers of the table's DICOM files, by their paths."""

    @classmethod
    def of(cls, files: Iterable[ImageFile], unused: list[UnusedFile]) -> FileIndex:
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

    dicom_files = {}
    volumes = []
    with ThreadPoolExecutor(threads) as pool:
        results = pool.map(lambda name: _identify(root, name, annotated_uids), names)
        for result in progress(results, "files read", len(names)):
            if isinstance(result, UnusedFile):
                unused.append(result)
            elif isinstance(result, DicomFile):
                dicom_files[result.path] = result
            else:
                volumes.append(result)

    # Annotations name their series by its stored UID, so that is never numbered.
    uid_of = _series_uids(list(dicom_files.values())) if annotated_uids is None else {}
    rows = [_dicom_row(root, file, uid_of.get(path)) for path, file in dicom_files.items()]
    instances, duplicates = _choose_instances(root, rows, dicom_files)
    used_volumes, spare_volumes = _choose_volumes(rows + volumes)
    index = FileIndex.of(instances + used_volumes, unused + duplicates + spare_volumes)
    return index._replace(dicom_files={row.path: dicom_files[row.path] for row in instances})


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


def _identify(
    root: Path, name: str, annotated_uids: Set[str] | None
) -> DicomFile | ImageFile | UnusedFile:
    """Return a DICOM file, a volume's row, or why a file isn't used. See `read_index`."""
    try:
        if annotated_uids is not None and name.endswith(VOLUME_SUFFIXES):
            return volume_file(root, name, _series_uid_in_name(name, annotated_uids))
        file = read_file(root, name)
        if annotated_uids is not None:
            _require_annotated_ct(file, annotated_uids)
        if not is_uid(file.sop_instance_uid):
            raise BadFile("unreadable", "its SOPInstanceUID isn't a valid UID")
        # Annotated series are checked one by one later, so their headers needn't stay in memory.
        return file if annotated_uids is None else replace(file, frames=())
    except BadFile as error:
        return UnusedFile(name, error.reason, error.detail)


def _series_uid_in_name(name: str, annotated_uids: Set[str]) -> str:
    """Return the UID that a volume is named after. Raises BadFile if it isn't an annotated one."""
    suffix = next(suffix for suffix in VOLUME_SUFFIXES if name.endswith(suffix))
    stem = Path(name).name.removesuffix(suffix)
    if stem not in annotated_uids:
        raise BadFile("other series", "not named after an annotated series")
    return stem


def _require_annotated_ct(file: DicomFile, annotated_uids: Set[str]) -> None:
    """Raise a BadFile unless a DICOM file is a real CT image of one of these series."""
    if file.data_kind != "scan":
        raise BadFile(file.data_kind, "it isn't an image of a patient")
    if file.info.modality != "CT":
        raise BadFile(OTHER_MODALITY, file.info.modality or "none")
    if file.info.series_uid not in annotated_uids:
        raise BadFile("other series", file.info.series_uid)


def _dicom_row(root: Path, file: DicomFile, series_uid: str | None) -> ImageFile:
    info = file.info
    return ImageFile(
        images_uid=info.series_uid,
        series_uid=series_uid or info.series_uid,
        path=file.path,
        kind="mask" if file.is_mask else "dicom",
        num_bytes=(root / file.path).stat().st_size,
        data_kind=file.data_kind,
        sop_instance_uid=file.sop_instance_uid,
        modality=info.modality or None,
        patient_id=info.patient_id or None,
        study_uid=info.study_uid or None,
        study_date=f"{info.study_date:%Y%m%d}" if info.study_date else None,
        description=info.description or None,
        structures=json.dumps(file.structures) if file.is_mask else None,
    )


def _series_uids(files: Sequence[DicomFile]) -> dict[str, str]:
    """Return by path each image's UID from `find_series`, and for each mask that of its images.

    A mask whose patient and study don't say which of several series it means keeps the stored UID.
    """
    uid_of = {}
    uids_by_study = defaultdict(set)
    for uid, images in find_series(file for file in files if not file.is_mask).items():
        for image in images:
            uid_of[image.path] = uid
            info = image.info
            uids_by_study[info.series_uid, info.patient_id, info.study_uid].add(uid)
    for mask in (file for file in files if file.is_mask):
        stored = mask.segmented_series_uid
        candidates = uids_by_study[stored, mask.info.patient_id, mask.info.study_uid]
        uid_of[mask.path] = min(candidates) if len(candidates) == 1 else stored
    return uid_of


def _choose_instances(
    root: Path, files: list[ImageFile], headers: Mapping[str, DicomFile]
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
        contents = [
            _content_of(root, headers[file.path]) if len(alike) > 1 else None for file in alike
        ]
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


def _content_of(root: Path, file: DicomFile) -> str | None:
    """Return a text that only files with the same content share; None if the file is damaged."""
    path = root / file.path
    try:
        if file.is_mask:
            with unreadable():
                return sha256_text(read_dicom(path).to_json(suppress_invalid_tags=True))
        frames = read_frames(root, file.path)
        if frames[0].stored_pixels.num_channels > 1:
            return sha256_file(path)
        digest = digest_below(root)
        return repr([(frame.position_lps_mm, digest(frame)) for frame in frames])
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
