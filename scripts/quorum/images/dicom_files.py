"""Read and check headers of DICOM files: identity, position, completeness.

Nothing here decodes pixels. Every length in a header is compared with the file's size before
memory is allocated for it.
"""

import contextlib
import functools
import math
from dataclasses import dataclass
from pathlib import Path

import pydicom
from pydicom import uid
from pydicom.dataset import Dataset
from pydicom.filereader import read_dataset

from quorum.images.jpeg_decoder import register_jpeg_decoder
from quorum.images.limits import (
    UNREADABLE,
    BadFile,
    check_bounds,
    check_inflated_size,
    check_pixel_bytes,
    unreadable,
)

# Here, because whatever decodes pixels has opened the file with this module.
register_jpeg_decoder()

MAX_FILE_BYTES = 4 << 30  # an enhanced series of 2,000 slices in one file takes 1 GB
DEFERRED_BYTES = 1 << 20  # longer values are not read with the header
MAX_FIRST_BYTES = 256  # a data set's first element is a length, character set, type or UID

STACKS = ("CT", "MR", "PT")  # modalities whose series are stacks of slices
MASKS = ("SEG", "RTSTRUCT")
IDENTITY = (
    "SOPClassUID", "SOPInstanceUID", "SeriesInstanceUID", "StudyInstanceUID", "PatientID",
    "Modality", "QualityControlImage", "SeriesDescription", "StudyDate", "Rows",
    # What a SEG or RTSTRUCT outlines, and in which series.
    "SegmentSequence", "StructureSetROISequence", "ReferencedSeriesSequence",
    "ReferencedFrameOfReferenceSequence",
)  # fmt: skip
GEOMETRY = (
    *IDENTITY, "ImageType", "InstanceNumber", "ImagePositionPatient",
    "ImageOrientationPatient", "PixelSpacing", "ImagerPixelSpacing", "SliceThickness",
    "Columns", "NumberOfFrames", "SamplesPerPixel", "PhotometricInterpretation", "BitsAllocated",
    "BitsStored", "PixelRepresentation", "RescaleSlope", "RescaleIntercept", "PixelPaddingValue",
    "PixelPaddingRangeLimit", "Manufacturer", "ConvolutionKernel",
    "SharedFunctionalGroupsSequence", "PerFrameFunctionalGroupsSequence",
)  # fmt: skip


@dataclass(frozen=True)
class SliceHeader:
    """A slice's header, without its pixels; missing values are None or nan."""

    path: str
    frame_index: int | None  # of an enhanced multi-frame file; None for a file with one slice
    series_uid: str
    sop_instance_uid: str
    modality: str
    is_phantom: bool
    is_localizer: bool  # an overview to plan the scan with
    instance_number: int | None
    position_lps_mm: tuple  # ImagePositionPatient: centre of the first pixel
    orientation: tuple  # directions of increasing column index, then of row index
    pixel_spacing_mm: tuple  # between rows, then between columns; of an X-ray, on its detector
    slice_thickness_mm: float
    num_rows: int
    num_columns: int
    samples_per_pixel: int
    photometric: str
    slope: float
    intercept: float
    padding_value: int | None  # signed like the pixels, however the header stored it
    padding_limit: int | None
    transfer_syntax: str
    manufacturer: str
    kernel: str


def read_identity(path) -> Dataset:
    """Return the few elements of a DICOM file that identify it (IDENTITY); raises BadFile."""
    with open_header(path, IDENTITY) as (_, header):
        for keyword in IDENTITY:
            header.get(keyword)
    return header


def read_headers(path, name: str) -> list:
    """Return the SliceHeader of each slice in a file; one, except for enhanced multi-frame CT."""
    with open_header(path, GEOMETRY) as (stream, header):
        check_bounds(header)
        check_pixel_bytes(stream, header)
        if "PerFrameFunctionalGroupsSequence" in header:
            count = len(header.PerFrameFunctionalGroupsSequence)
            if count != int(header.get("NumberOfFrames") or 1):
                raise ValueError(f"{count} frames described, {header.NumberOfFrames} claimed")
            return [slice_header(header, name, frame) for frame in range(count)]
        if int(header.get("NumberOfFrames") or 1) > 1:
            raise BadFile("film", f"{header.NumberOfFrames} pictures without positions")
        return [slice_header(header, name, None)]


def read_whole(path) -> Dataset:
    """Return all of a file that passes the checks of `open_header`."""
    with open_header(path, ["Modality"]) as (stream, _):
        return read_elements(stream)


@contextlib.contextmanager
def open_header(path, keywords):
    """Yield a file's stream, left at the pixels, and the requested elements before them.

    The file must start like DICOM (PS3.10), or like a bare data set. Errors of pydicom are a
    BadFile, also within the block, because it parses an element when it is used.
    """
    with unreadable(), open(path, "rb") as stream:
        start, size = stream.read(132), Path(path).stat().st_size
        has_preamble = start[128:] == b"DICM"
        if not has_preamble and not is_bare(start):
            raise BadFile("not DICOM", "no DICM after the first 128 bytes")
        if size > MAX_FILE_BYTES:
            raise BadFile("size beyond bounds", f"{size} bytes, more than {MAX_FILE_BYTES}")
        stream.seek(132 if has_preamble else 0)
        meta = read_dataset(stream, False, True, stop_when=lambda tag, *_: tag.group != 2)
        if has_preamble and not meta.get("TransferSyntaxUID"):
            raise BadFile("unreadable", "the header has no transfer syntax")
        if meta.get("TransferSyntaxUID") == uid.DeflatedExplicitVRLittleEndian:
            check_inflated_size(stream)
        tags = [pydicom.datadict.keyword_dict[name] for name in keywords]  # quicker than by name
        only = {"specific_tags": tags, "defer_size": DEFERRED_BYTES, "stop_before_pixels": True}
        yield stream, read_elements(stream, **only)


def is_bare(start: bytes) -> bool:
    """Return whether a file starts with its first element, as old exports do.

    That is a short one of group 0002 or 0008: its length, or its type and then its length.
    """
    has_type = start[4:6].isalpha() and start[4:6].isupper()
    length = int.from_bytes(start[6:8] if has_type else start[4:8], "little")
    is_first = start[:2] in (b"\x02\x00", b"\x08\x00") and start[3:4] == b"\x00"
    return is_first and 0 < length <= MAX_FIRST_BYTES


def read_elements(stream, **only) -> Dataset:
    """Return a file's data set; without preamble and file header, its pixels are uncompressed."""
    stream.seek(0)
    data = pydicom.dcmread(stream, force=True, **only)
    if "TransferSyntaxUID" not in data.file_meta:
        is_implicit, _ = data.original_encoding
        syntax = uid.ImplicitVRLittleEndian if is_implicit else uid.ExplicitVRLittleEndian
        data.file_meta.TransferSyntaxUID = syntax
    return data


def slice_header(header: Dataset, name: str, frame: int | None) -> SliceHeader:
    """Return one slice's header; `frame` selects a frame of an enhanced file (PS3.3 A.38)."""
    grouped = functools.partial(group_value, header, frame)
    rescale = functools.partial(grouped, "PixelValueTransformationSequence")
    # Only CT needs them, to give HU; MR rarely has them.
    slope, intercept = (math.nan, math.nan) if header.get("Modality") == "CT" else (1.0, 0.0)
    thickness = grouped("PixelMeasuresSequence", "SliceThickness")
    kernel = header.get("ConvolutionKernel") or ""
    spacing = grouped("PixelMeasuresSequence", "PixelSpacing") or header.get("ImagerPixelSpacing")
    return SliceHeader(
        path=name,
        frame_index=frame,
        series_uid=str(header.get("SeriesInstanceUID", "")),
        sop_instance_uid=str(header.get("SOPInstanceUID", "")),
        modality=str(header.get("Modality", "")),
        is_phantom=is_phantom(header),
        is_localizer="LOCALIZER" in (header.get("ImageType") or ()),
        instance_number=number(header.get("InstanceNumber"), int) if frame is None else frame + 1,
        position_lps_mm=numbers(grouped("PlanePositionSequence", "ImagePositionPatient"), 3),
        orientation=numbers(grouped("PlaneOrientationSequence", "ImageOrientationPatient"), 6),
        pixel_spacing_mm=numbers(spacing, 2),
        slice_thickness_mm=number(thickness, float, math.nan),
        num_rows=int(header.Rows),
        num_columns=int(header.Columns),
        samples_per_pixel=int(header.get("SamplesPerPixel") or 1),
        photometric=str(header.get("PhotometricInterpretation", "")),
        slope=number(rescale("RescaleSlope"), float, slope),
        intercept=number(rescale("RescaleIntercept"), float, intercept),
        padding_value=padding(header, "PixelPaddingValue"),
        padding_limit=padding(header, "PixelPaddingRangeLimit"),
        transfer_syntax=str(header.file_meta.TransferSyntaxUID),
        manufacturer=str(header.get("Manufacturer", "")),
        kernel=kernel if isinstance(kernel, str) else " ".join(map(str, kernel)),
    )


def padding(header: Dataset, keyword: str) -> int | None:
    """Return PixelPaddingValue or its limit, with the pixels' signedness; None if missing."""
    value = header.get(keyword)
    if value is None:
        return None
    if isinstance(value, bytes):  # not decoded
        value = int.from_bytes(value[:2], "little")
    bits = int(header.BitsAllocated)
    stored = int(header.get("BitsStored") or bits)
    return as_pixel(int(value), bits, stored, bool(header.PixelRepresentation))


def group_value(header: Dataset, frame: int | None, group: str, keyword: str):
    """Return an element; for an enhanced file, from its frame's or the shared functional group."""
    if frame is None:
        return header.get(keyword)
    per_frame = header.PerFrameFunctionalGroupsSequence[frame]
    for item in (per_frame, *header.get("SharedFunctionalGroupsSequence", [])):
        if group in item:
            return item[group][0].get(keyword)
    return None


def is_phantom(header: Dataset) -> bool:
    """Return whether a file is a phantom, by QualityControlImage or description."""
    about = str(header.get("SeriesDescription", "")).upper()
    return "PHANTOM" in about or str(header.get("QualityControlImage", "")).upper() == "YES"


def marked_series(header: Dataset) -> str:
    """Return the UID of the series that a SEG or RTSTRUCT outlines; its own if it names none."""
    try:
        if header.Modality == "SEG":
            return str(header.ReferencedSeriesSequence[0].SeriesInstanceUID)
        study = header.ReferencedFrameOfReferenceSequence[0].RTReferencedStudySequence[0]
        return str(study.RTReferencedSeriesSequence[0].SeriesInstanceUID)
    except UNREADABLE:
        return str(header.get("SeriesInstanceUID"))


def structure_names(header: Dataset) -> list:
    """Return the names of the structures in a SEG or RTSTRUCT."""
    segments, outlines = header.get("SegmentSequence"), header.get("StructureSetROISequence")
    # Number 0 is what lies around the segments.
    names = [one.get("SegmentLabel") for one in segments or () if one.get("SegmentNumber") != 0]
    return [str(name) for name in names + [one.get("ROIName") for one in outlines or ()]]


def as_pixel(value: int, bits_allocated: int, bits_stored: int, is_signed: bool) -> int:
    """Return a padding value with the signedness of the pixels.

    Scanners store it unsigned even for signed pixels: 63536 means -2000 in 16 bits
    (LIDC-IDRI-0001), and 2096 means -2000 in 12.
    """
    value %= 1 << bits_allocated
    if not is_signed:
        return value
    for bits in (bits_allocated, bits_stored):
        signed = value - (1 << bits) if value >= 1 << (bits - 1) else value
        if -(1 << (bits_stored - 1)) <= signed < 1 << (bits_stored - 1):
            return signed
    return signed


def number(value, kind, missing=None):
    """Return an element's value as a number, or `missing` if there is none."""
    return missing if value is None or str(value).strip() == "" else kind(value)


def numbers(value, count: int) -> tuple:
    """Return an element's values as floats; all nan if it is missing or has another count."""
    if value is None or isinstance(value, str) or len(value) != count:
        return (math.nan,) * count
    return tuple(float(member) for member in value)
