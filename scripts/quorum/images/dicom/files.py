"""Read and check headers of DICOM files: identity, position, completeness.

Nothing here decodes pixels. Every length in a header is compared with the file's size before
memory is allocated for it.
"""

import contextlib
import functools
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

import pydicom
from pydicom import uid
from pydicom.datadict import keyword_dict
from pydicom.dataelem import DataElement, RawDataElement, convert_raw_data_element
from pydicom.dataset import Dataset, FileDataset
from pydicom.filereader import read_dataset

from quorum.core.data_kinds import DataKind, label_of
from quorum.images.dicom.elements import GROUP_KEYWORDS, FrameElements, as_number, value_of
from quorum.images.dicom.frame_geometry import (
    GEOMETRY_KEYWORDS,
    FramePlane,
    frame_planes,
    is_mosaic,
)
from quorum.images.dicom.jpeg_decoder import register_jpeg_decoder
from quorum.images.dicom.limits import (
    check_bounds,
    check_inflated_size,
    check_pixel_bytes,
    count_frames,
)
from quorum.images.dicom.series_info import INFO_KEYWORDS, SeriesInfo, series_info
from quorum.images.dicom.vendors import VENDOR_ELEMENTS, b_value
from quorum.images.limits import BadFile
from quorum.images.parse_errors import PARSE_ERRORS, unreadable

# Here, because whatever decodes pixels has opened the file with this module.
register_jpeg_decoder()

MASK_MODALITIES = ("SEG", "RTSTRUCT")

# An enhanced series of 2,000 slices in one file takes 1 GB.
_MAX_FILE_BYTES = 4 << 30
# Longer values are not read with the header.
_DEFERRED_BYTES = 1 << 20
_MAX_CACHED_BYTES = 256
# A data set's first element is a length, character set, type or UID.
_MAX_FIRST_ELEMENT_BYTES = 256
# PS3.10 section 7.1: any 128 bytes, then these letters.
_PREAMBLE_BYTES = 128
_PREFIX = b"DICM"

ACQUISITION_ELEMENTS = (
    "FrameOfReferenceUID",
    "SeriesNumber",
    "SeriesDescription",
    "ImageType",
    "NominalPercentageOfRespiratoryPhase",
    "NominalPercentageOfCardiacPhase",
    "TemporalPositionIndex",
    "TemporalPositionIdentifier",
    "ImageComments",
    "TriggerTime",
    "EchoTime",
    "EffectiveEchoTime",
    "DiffusionBValue",
    "ConvolutionKernel",
    "SliceThickness",
    "KVP",
    "AcquisitionNumber",
    "AcquisitionDate",
    "AcquisitionTime",
)
"""What may tell acquisitions apart, the most reliable first."""
_DIMENSION_KEYWORDS = (
    "EchoNumbers",
    "EchoTime",
    "EffectiveEchoTime",
    "TemporalPositionIndex",
    "TemporalPositionIdentifier",
    "NominalPercentageOfCardiacPhase",
    "NominalPercentageOfRespiratoryPhase",
    "NominalCardiacTriggerDelayTime",
    "TriggerTime",
    "AcquisitionNumber",
    "FrameAcquisitionNumber",
    "FrameReferenceTime",
    "InstanceNumber",
)

_IDENTITY_KEYWORDS = (
    *INFO_KEYWORDS,
    "SOPClassUID",
    "SOPInstanceUID",
    "Manufacturer",
    "ManufacturerModelName",
    "QualityControlImage",
    "Rows",
    # What a SEG or RTSTRUCT segments, and in which series.
    "SegmentSequence",
    "StructureSetROISequence",
    "ReferencedSeriesSequence",
    "ReferencedFrameOfReferenceSequence",
)
_PIXEL_KEYWORDS = (
    "Rows",
    "Columns",
    "NumberOfFrames",
    "SamplesPerPixel",
    "PhotometricInterpretation",
    "BitsAllocated",
    "BitsStored",
    "PixelRepresentation",
    "ImageType",
)
_SLICE_KEYWORDS = (
    *_IDENTITY_KEYWORDS,
    *_PIXEL_KEYWORDS,
    *ACQUISITION_ELEMENTS,
    *_DIMENSION_KEYWORDS,
    *GEOMETRY_KEYWORDS,
    *GROUP_KEYWORDS,
    *VENDOR_ELEMENTS,
    "RescaleSlope",
    "RescaleIntercept",
    "RescaleType",
    "LossyImageCompression",
    "PixelPaddingValue",
    "PixelPaddingRangeLimit",
)


@dataclass(frozen=True)
class StoredPixels:
    """Where and how a file stores its pixels: enough to decode them without its header."""

    transfer_syntax: str
    offset: int
    num_frames: int
    shape: tuple[int, int]
    samples_per_pixel: int
    photometric: str
    bits_allocated: int
    bits_stored: int
    is_signed: bool
    keyword: str
    """That of their element: PixelData, unless they are floating-point numbers."""
    is_mosaic: bool

    @property
    def has_palette(self) -> bool:
        """Whether the stored values are indices into a table of colours."""
        return self.photometric == "PALETTE COLOR"

    @property
    def num_channels(self) -> int:
        """That of the image which the stored values stand for."""
        return 3 if self.has_palette else self.samples_per_pixel


@dataclass(frozen=True, eq=False)
class SliceHeader:
    """A slice's header, without its pixels. Missing values are None or nan.

    Attributes:
        path: The file, as the table `files` names it.
        frame_index: The frame of a multi-frame file, or the tile of a mosaic; otherwise None.
        info: Its patient, study and series.
        image_type: The values of ImageType, or of an enhanced file's FrameType.
        acquisition: The text of each of the `ACQUISITION_ELEMENTS`.
        dimensions: The numbers that may place it among the volumes of its series, by keyword, such
            as TriggerTime or DiffusionBValue. Missing ones are left out.
        rescale_type: The unit of its rescaled values, if it is named.
        position_lps_mm: ImagePositionPatient: the centre of the first pixel.
        orientation: The direction of increasing column index, then that of row index.
        pixel_spacing_mm: Between rows, then between columns.
        padding_value: Signed like the pixels, however the header stored it.
    """

    path: str
    frame_index: int | None
    info: SeriesInfo
    sop_class_uid: str
    sop_instance_uid: str
    modality: str
    data_kind: DataKind
    image_type: tuple[str, ...]
    instance_number: int | None
    acquisition: tuple[str, ...]
    dimensions: Mapping[str, float]
    position_lps_mm: tuple[float, ...]
    orientation: tuple[float, ...]
    pixel_spacing_mm: tuple[float, ...]
    slice_thickness_mm: float
    num_rows: int
    num_columns: int
    slope: float
    intercept: float
    rescale_type: str
    padding_value: int | None
    padding_limit: int | None
    transfer_syntax: str
    is_lossy: bool
    manufacturer: str
    kernel: str
    stored_pixels: StoredPixels

    @property
    def is_ct(self) -> bool:
        """Whether it is a CT image. One without a modality counts as such."""
        return self.modality in ("CT", "")

    @property
    def has_rescale(self) -> bool:
        """Whether its slope and intercept are known."""
        return math.isfinite(self.slope + self.intercept) and self.slope != 0

    @property
    def shape(self) -> tuple[int, int]:
        """The numbers of rows and columns."""
        return self.num_rows, self.num_columns


def read_identity(path: str | Path) -> Dataset:
    """Return the few elements of a DICOM file that identify it; raises BadFile."""
    with open_header(path, _IDENTITY_KEYWORDS) as (_, header):
        # Parses each element now, so that a damaged one fails here.
        for keyword in _IDENTITY_KEYWORDS:
            header.get(keyword)
    return header


def read_headers(path: str | Path, name: str) -> list[SliceHeader]:
    """Return the header of each frame of a file, or of each slice of a mosaic.

    Args:
        path: The file.
        name: The `path` to record in the headers, such as one relative to a root folder.

    Raises:
        BadFile: If it is a segmentation, damaged, too large, or ends before its pixels do.
    """
    with open_header(path, _SLICE_KEYWORDS) as (stream, header):
        _parse_elements(header)
        if header.get("Modality") == "SEG":
            raise BadFile("segmentation", "the file holds masks, not the slices of a scan")
        pixels = _stored_pixels(stream, header)
        info = _shared(series_info(header))
        is_enhanced = bool(header.get("PerFrameFunctionalGroupsSequence"))
        if is_enhanced and len(header.PerFrameFunctionalGroupsSequence) != pixels.num_frames:
            raise ValueError(
                f"its header describes {len(header.PerFrameFunctionalGroupsSequence)} frames, but "
                f"says that it has {pixels.num_frames}"
            )
        frames = [FrameElements(header, frame) for frame in range(pixels.num_frames)]
        planes = frame_planes(frames, pixels.shape)
        if not is_enhanced and len(planes) == 1:
            return [_slice_header(frames[0], planes[0], name, None, info, pixels)]
        # A mosaic's slices all have the elements of its only frame.
        return [
            _slice_header(frames[index % len(frames)], plane, name, index, info, pixels)
            for index, plane in enumerate(planes)
        ]


def locate_pixels(path: str | Path) -> StoredPixels:
    """Return where and how a file stores its pixels.

    Raises:
        BadFile: If it is damaged, too large, or ends before its pixels do.
    """
    with open_header(path, _PIXEL_KEYWORDS) as (stream, header):
        return _stored_pixels(stream, header)


def read_dicom(path: str | Path) -> FileDataset:
    """Return all of a file that passes the checks of `open_header`; raises BadFile."""
    with open_header(path, ["Modality"]) as (stream, _):
        return read_elements(stream)


@contextlib.contextmanager
def open_header(
    path: str | Path, keywords: Iterable[str | int]
) -> Iterator[tuple[BinaryIO, FileDataset]]:
    """Open a DICOM file, check its start and size, and read some elements of its header.

    It yields the stream, positioned at the PixelData element, and a data set with the elements that
    `keywords` names. A private element is named by its tag.

    Raises:
        BadFile: If the file starts neither like DICOM (PS3.10) nor like a bare data set, is too
            large, or can't be parsed. pydicom parses an element only when it is used, so errors
            inside the caller's `with` block become a BadFile too.
    """
    with unreadable(), open(path, "rb") as stream:
        start = stream.read(_PREAMBLE_BYTES + len(_PREFIX))
        has_preamble = start[_PREAMBLE_BYTES:] == _PREFIX
        if not has_preamble and not _is_bare_data_set(start):
            raise BadFile("not DICOM", "there is no DICM marker after the first 128 bytes")
        num_bytes = Path(path).stat().st_size
        if num_bytes > _MAX_FILE_BYTES:
            raise BadFile(
                "size beyond bounds",
                f"the file has {num_bytes} bytes, more than the limit of {_MAX_FILE_BYTES}",
            )

        if not has_preamble:
            stream.seek(0)
        transfer_syntax = _read_file_meta(stream).get("TransferSyntaxUID")
        if has_preamble and not transfer_syntax:
            raise BadFile("unreadable", "the header has no transfer syntax")
        if transfer_syntax == uid.DeflatedExplicitVRLittleEndian:
            check_inflated_size(stream)

        # pydicom is quicker with tags than with keywords.
        tags = [keyword_dict[name] if isinstance(name, str) else name for name in keywords]
        header = read_elements(stream, tags=tags, defer_bytes=_DEFERRED_BYTES, with_pixels=False)
        yield stream, header


def read_elements(
    stream: BinaryIO,
    *,
    tags: list[int] | None = None,
    defer_bytes: int | None = None,
    with_pixels: bool = True,
) -> FileDataset:
    """Return a file's data set, without any check.

    Args:
        stream: The file. If it has no preamble and file header, its pixels count as uncompressed.
        tags: The elements to read; by default all.
        defer_bytes: Longer values are read only when they are used.
        with_pixels: Whether to read on into PixelData.
    """
    stream.seek(0)
    dataset = pydicom.dcmread(
        stream,
        force=True,
        specific_tags=tags,
        defer_size=defer_bytes,
        stop_before_pixels=not with_pixels,
    )
    if "TransferSyntaxUID" not in dataset.file_meta:
        is_implicit, _ = dataset.original_encoding
        syntax = uid.ImplicitVRLittleEndian if is_implicit else uid.ExplicitVRLittleEndian
        dataset.file_meta.TransferSyntaxUID = syntax
    return dataset


def independent_elements(dataset: Dataset) -> Iterator[tuple[RawDataElement, tuple[str, ...]]]:
    """Yield the unparsed elements that can be parsed on their own, with their text's encodings.

    The slices of a series share most of their elements, so such a pair is a key for a cache.
    """
    character_set = dataset.original_character_set
    encodings = (character_set,) if isinstance(character_set, str) else tuple(character_set)
    for tag, element in list(dataset.items()):
        # A private element, or one without a VR, can only be understood with its data set.
        is_independent = not tag.is_private and element.VR not in (None, "UN")
        if isinstance(element, RawDataElement) and is_independent:
            # Without its position in the file, it equals the same element of another file.
            yield element._replace(value_tell=0), encodings


def count_expected_images(images: Sequence[SliceHeader]) -> int:
    """Return how many images a series should have, judging by their InstanceNumbers.

    The count starts at 1, unless the lowest number exceeds the number of images: then it starts at
    that number. A simulated series gives 0, because it is only a slab.
    """
    if label_of(images[0].data_kind).is_simulated:
        return 0
    # ASSUME: numbers from 1 on count a series' slices; others may count a whole examination.
    numbers = [image.instance_number or 0 for image in images]
    first_number = min(numbers) if min(numbers) > len(numbers) else 1
    return max(numbers) - first_number + 1


def whole_number(header: Dataset, keyword: str) -> int | None:
    """Return an element's integer; None if the element is missing or isn't an integer."""
    number = as_number(value_of(header, keyword))
    return int(number) if math.isfinite(number) else None


def data_kind_of(header: Dataset) -> DataKind:
    """Return whether a file is a phantom or a scan, by QualityControlImage or description."""
    description = str(header.get("SeriesDescription", "")).upper()
    is_quality_control = str(header.get("QualityControlImage", "")).upper() == "YES"
    return "phantom" if is_quality_control or "PHANTOM" in description else "scan"


def referenced_series_uid(header: Dataset) -> str:
    """Return the UID of the series that a SEG or RTSTRUCT segments; its own if it names none."""
    try:
        if header.Modality == "SEG":
            return str(header.ReferencedSeriesSequence[0].SeriesInstanceUID)
        study = header.ReferencedFrameOfReferenceSequence[0].RTReferencedStudySequence[0]
        return str(study.RTReferencedSeriesSequence[0].SeriesInstanceUID)
    except PARSE_ERRORS:
        return str(header.get("SeriesInstanceUID"))


def structure_names(header: Dataset) -> list[str]:
    """Return the names of the structures in a SEG or RTSTRUCT."""
    names = []
    for segment in header.get("SegmentSequence") or ():
        is_background = segment.get("SegmentNumber") == 0
        if not is_background:
            names.append(str(segment.get("SegmentLabel")))
    for roi in header.get("StructureSetROISequence") or ():
        names.append(str(roi.get("ROIName")))
    return names


def as_pixel(value: int, bits_allocated: int, bits_stored: int, is_signed: bool) -> int:
    """Return a padding value with the signedness of the pixels.

    Scanners store it unsigned even for signed pixels: 63536 means -2000 in 16 bits
    (LIDC-IDRI-0001), and 2096 means -2000 in 12.
    """
    value %= 1 << bits_allocated
    if not is_signed:
        return value
    signed = _twos_complement(value, bits_allocated)
    # If it is then outside the pixels' range, the scanner has put the sign in the top stored bit.
    limit = 1 << (bits_stored - 1)
    if -limit <= signed < limit:
        return signed
    return _twos_complement(value, bits_stored)


def _parse_elements(header: Dataset) -> None:
    """Parse a header's short elements through a cache. Other headers then share these objects."""
    for element, encodings in independent_elements(header):
        if element.VR != "SQ" and element.length <= _MAX_CACHED_BYTES:
            # An invalid one stays as it is, and fails only if it is used.
            with contextlib.suppress(*PARSE_ERRORS):
                header[element.tag] = _parse_element(element, encodings)


@functools.lru_cache(maxsize=1000)
def _parse_element(element: RawDataElement, encodings: tuple[str, ...]) -> DataElement:
    return convert_raw_data_element(element, encoding=list(encodings))


@functools.lru_cache(maxsize=1000)
def _shared(info: SeriesInfo) -> SeriesInfo:
    """Return the first of equal descriptions, so that a series' files keep only one in memory."""
    return info


def _slice_header(
    elements: FrameElements,
    plane: FramePlane,
    name: str,
    frame: int | None,
    info: SeriesInfo,
    pixels: StoredPixels,
) -> SliceHeader:
    header = elements.header
    # Only CT needs a rescale, to give HU; MR rarely has one.
    if info.modality == "CT":
        slope, intercept = elements.number("RescaleSlope"), elements.number("RescaleIntercept")
    else:
        slope = elements.number("RescaleSlope", 1.0) or 1.0
        intercept = elements.number("RescaleIntercept", 0.0)
    image_type = elements.texts("FrameType") or elements.texts("ImageType")
    return SliceHeader(
        path=name,
        frame_index=frame,
        info=info,
        sop_class_uid=str(header.get("SOPClassUID", "")),
        sop_instance_uid=str(header.get("SOPInstanceUID", "")),
        modality=str(header.get("Modality", "")),
        data_kind=data_kind_of(header),
        image_type=image_type,
        instance_number=whole_number(header, "InstanceNumber") if frame is None else frame + 1,
        acquisition=tuple(str(elements.get(keyword)) for keyword in ACQUISITION_ELEMENTS),
        dimensions=_dimensions(elements, info.modality),
        position_lps_mm=plane.position_lps_mm,
        orientation=plane.orientation,
        pixel_spacing_mm=plane.pixel_spacing_mm,
        slice_thickness_mm=elements.number("SliceThickness"),
        num_rows=plane.shape[0],
        num_columns=plane.shape[1],
        slope=slope,
        intercept=intercept,
        rescale_type=str(elements.get("RescaleType") or "").upper(),
        padding_value=_padding(elements.get("PixelPaddingValue"), pixels),
        padding_limit=_padding(elements.get("PixelPaddingRangeLimit"), pixels),
        transfer_syntax=pixels.transfer_syntax,
        is_lossy=header.get("LossyImageCompression") == "01",
        manufacturer=str(header.get("Manufacturer", "")),
        kernel=" ".join(elements.texts("ConvolutionKernel")),
        stored_pixels=pixels,
    )


def _dimensions(elements: FrameElements, modality: str) -> dict[str, float]:
    numbers = {keyword: elements.number(keyword) for keyword in _DIMENSION_KEYWORDS}
    if modality == "MR":
        numbers["DiffusionBValue"] = b_value(elements)
    # As a number, YYYYMMDDHHMMSS.FFF is in the order of time. A time zone may follow it.
    if stated := elements.get("FrameAcquisitionDateTime"):
        numbers["AcquisitionDateTime"] = as_number(re.split("[+-]", str(stated))[0])
    else:
        day = elements.number("AcquisitionDate", 0)
        numbers["AcquisitionDateTime"] = day * 1e6 + elements.number("AcquisitionTime")
    return {keyword: number for keyword, number in numbers.items() if math.isfinite(number)}


def _twos_complement(value: int, bits: int) -> int:
    return value - (1 << bits) if value >= 1 << (bits - 1) else value


def _is_bare_data_set(start: bytes) -> bool:
    """Return whether a file's first bytes look like DICOM without a preamble, as in old exports.

    Such a file starts with a short element of group 0002 or 0008: four bytes of tag, then two
    letters of value representation (VR) if that is explicit, then the length.
    """
    group = start[:2]
    element_high_byte = start[3:4]
    vr = start[4:6]
    has_vr = vr.isalpha() and vr.isupper()
    length = int.from_bytes(start[6:8] if has_vr else start[4:8], "little")
    has_early_tag = group in (b"\x02\x00", b"\x08\x00") and element_high_byte == b"\x00"
    return has_early_tag and 0 < length <= _MAX_FIRST_ELEMENT_BYTES


def _read_file_meta(stream: BinaryIO) -> Dataset:
    """Read the File Meta Information, which is group 2, and stop at the element after it."""
    return read_dataset(
        stream,
        is_implicit_VR=False,
        is_little_endian=True,
        stop_when=lambda tag, *_: tag.group != 2,
    )


def _padding(value: object, pixels: StoredPixels) -> int | None:
    """Return the value of PixelPaddingValue or of its limit, with the pixels' signedness."""
    # pydicom leaves it undecoded if it can't tell its type.
    if isinstance(value, bytes):
        value = int.from_bytes(value[:2], "little")
    if not isinstance(value, int):
        return None
    return as_pixel(value, pixels.bits_allocated, pixels.bits_stored, pixels.is_signed)


def _stored_pixels(stream: BinaryIO, header: Dataset) -> StoredPixels:
    """Check and describe the pixels of a file, given what `open_header` yields for it."""
    check_bounds(header)
    keyword = check_pixel_bytes(stream, header)
    return StoredPixels(
        transfer_syntax=str(header.file_meta.TransferSyntaxUID),
        offset=stream.tell(),
        num_frames=count_frames(header),
        shape=(int(header.Rows), int(header.Columns)),
        samples_per_pixel=int(header.get("SamplesPerPixel") or 1),
        photometric=str(header.get("PhotometricInterpretation", "")),
        bits_allocated=int(header.BitsAllocated),
        bits_stored=int(header.get("BitsStored") or header.BitsAllocated),
        is_signed=bool(header.get("PixelRepresentation")),
        keyword=keyword,
        is_mosaic=is_mosaic(header),
    )
