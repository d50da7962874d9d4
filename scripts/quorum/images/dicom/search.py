"""Find the DICOM series among some files. Every command finds them here.

Each file identifies itself, so the layout of folders doesn't matter. For the images that a series
holds, see `frame_sets`.
"""

import functools
import itertools
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from pydicom import uid
from pydicom.dataset import Dataset

from quorum.core.archives import locate
from quorum.core.data_kinds import DataKind
from quorum.images.dicom.acquisitions import PixelDigest
from quorum.images.dicom.files import (
    MASK_MODALITIES,
    SliceHeader,
    data_kind_of,
    read_headers,
    read_identity,
    referenced_series_uid,
    structure_names,
)
from quorum.images.dicom.image_kinds import class_name
from quorum.images.dicom.pixels import pixel_digest
from quorum.images.dicom.series_info import (
    SeriesInfo,
    identify_series,
    join_across_midnight,
    series_info,
)
from quorum.images.limits import BadFile
from quorum.images.parse_errors import unreadable

OTHER_MODALITY = "other modality"
"""Why a file isn't used: it is a report, a plan, an index, or another object without an image."""

# Reports, presentation states, key objects and PDFs. Some exports give them an image's class.
_DOCUMENT_MODALITIES = ("SR", "PR", "KO", "DOC")
# More than a patient's CD has; about 4 kB each.
_NUM_KEPT_FILES = 20_000
# A file that is younger than this could change again without a new time stamp.
_CLOCK_TICK_NS = 50_000_000


@dataclass(frozen=True, eq=False)
class DicomFile:
    """A DICOM image, or a SEG or RTSTRUCT file.

    Attributes:
        path: Relative to the folder that was searched.
        info: Its patient, study and series.
        sop_instance_uid: Its own UID.
        data_kind: Whether it shows a patient.
        frames: Those of an image; none if it has a `fault`.
        fault: Why an image can't be read, although its header identifies it.
        segmented_series_uid: Of a mask, the series that it refers to.
        structures: Of a mask, the names of its segments.
    """

    path: str
    info: SeriesInfo
    sop_instance_uid: str
    data_kind: DataKind
    frames: Sequence[SliceHeader] = ()
    fault: BadFile | None = None
    segmented_series_uid: str = ""
    structures: Sequence[str] = ()

    @property
    def is_mask(self) -> bool:
        """Whether it is a SEG or an RTSTRUCT."""
        return self.info.modality in MASK_MODALITIES


def read_file(folder: Path, name: str) -> DicomFile:
    """Return what a file below a folder holds. `name` may lead through archives.

    Raises:
        BadFile: If it is neither a DICOM image nor a mask, or too damaged to tell.
    """
    try:
        frames = read_frames(folder, name)
    except BadFile as error:
        header = read_identity(locate(folder, name).path)
        with unreadable():
            return _without_frames(name, header, error)
    first = frames[0]
    if first.sop_class_uid == uid.RTDoseStorage:
        raise BadFile(OTHER_MODALITY, "RTDOSE")
    return DicomFile(name, first.info, first.sop_instance_uid, first.data_kind, frames)


def read_frames(folder: Path, name: str) -> list[SliceHeader]:
    """Return `read_headers` of a file below a folder. It is parsed again only if it has changed.

    Raises:
        BadFile: If it is damaged, or no DICOM image.
    """
    path = (folder / name).absolute()
    with unreadable():
        # For a file in an archive, that is the archive.
        on_disk = next(each for each in itertools.chain([path], path.parents) if each.exists())
        status = on_disk.stat()
    is_settled = time.time_ns() - status.st_ctime_ns > _CLOCK_TICK_NS
    read = _read_version if is_settled else _read_version.__wrapped__
    return read(folder.absolute(), name, status.st_ino, status.st_size, status.st_ctime_ns)


def find_series(images: Iterable[DicomFile]) -> dict[str, list[DicomFile]]:
    """Return image files by the UID of their series, numbered if patients or visits share it."""
    images = sorted(images, key=lambda image: image.path)
    infos = join_across_midnight([image.info for image in images])
    series = defaultdict(list)
    for image, info, series_uid in zip(images, infos, identify_series(infos), strict=True):
        series[series_uid].append(image if info is image.info else replace(image, info=info))
    return dict(series)


def digest_below(folder: Path) -> PixelDigest:
    """Return the `pixel_digest` for frames whose paths are relative to a folder."""
    return lambda frame: pixel_digest(frame, locate(folder, frame.path).path)


def _without_frames(name: str, header: Dataset, fault: BadFile) -> DicomFile:
    """Return a mask, or an image that can't be read. For any other object, raise a BadFile."""
    instance_uid = str(header.get("SOPInstanceUID"))
    file = DicomFile(name, series_info(header), instance_uid, data_kind_of(header))
    if file.is_mask:
        return replace(
            file,
            segmented_series_uid=referenced_series_uid(header),
            structures=structure_names(header),
        )
    sop_class = str(header.get("SOPClassUID") or header.file_meta.get("MediaStorageSOPClassUID"))
    if sop_class == uid.MediaStorageDirectoryStorage:
        raise BadFile(OTHER_MODALITY, "DICOMDIR, the index of a disc")
    is_image_class = "Image Storage" in class_name(sop_class)
    is_image_class &= file.info.modality not in _DOCUMENT_MODALITIES
    # Spectroscopy and doses have rows too.
    if header.get("Rows") and (is_image_class or fault.reason != "no pixels"):
        return replace(file, fault=fault)
    if is_image_class or not file.info.modality:
        raise BadFile("unreadable", "it has no image: the file may have been cut off in its header")
    raise BadFile(OTHER_MODALITY, file.info.modality)


@functools.lru_cache(maxsize=_NUM_KEPT_FILES)
def _read_version(folder: Path, name: str, *_version: int) -> list[SliceHeader]:
    return read_headers(locate(folder, name).path, name)
