"""Tell from its header what a DICOM image is: a slice, a projection, an average, a screenshot."""

import functools
import math
import re
from collections.abc import Sequence

from pydicom.uid import UID

from quorum.images.dicom.files import SliceHeader
from quorum.images.dicom.pixels import missing_decoder
from quorum.images.limits import BadFile

# The patterns are searched in the text of `searchable`.
PROJECTION_WORDS = (
    r"(?<! FOR) (THIN|THICK|SLAB|AX|COR|SAG)?(MIPS?|MINIP|MAXIP|MNIP) | (VRT?|SSD|PJN) "
)
"""Name a projection or a rendering, in ImageType or SeriesDescription."""
PROJECTION_TYPES = r" (MAXIMUM|MINIMUM|PROJECTION|CURVED|CPR) "
"""Do so only in ImageType."""
MATERIAL_WORDS = r" (ZEFF|EFF ?Z|Z ?EFF(ECTIVE)?|ELECTRON DENSITY|IODINE MAP|SUBTRACTION) "
"""Name a map that is computed from CT images, in ImageType or SeriesDescription."""
MATERIAL_UNITS = r"^(MG|Z_?EFF|ED|PCT|%|HU_MOD)"
"""The start of a RescaleType that isn't HU (DICOM PS3.3 C.11.1.1.2)."""
AVERAGE_WORDS = r" (CT)?(AVERAGED?|AVG|AVE|AIP|AVEIP|AVGIP|MEAN|UNTAGGED|MITTELWERT|MOYENNE)(CT)? "
"""Name an average, such as that over the breath in a 4D CT."""
REFORMAT_WORDS = r" (REFORMATTED|MPR) "
"""In ImageType. A reformat's average is over its thickness, as in any slice."""
SCREEN_WORDS = (
    r" (DOSE (REPORT|INFO|RECORD|SCREEN|SUMMARY)|PATIENT PROTOCOL|PROT(OCOL)? ?SHEET|CT SOM PROT) "
)
"""Name a page of text that a scanner stores as an image, in ImageType or SeriesDescription."""
LOCALIZER_WORDS = (
    r" (LOCALI[SZ]ERS?|LOC|[A-Z]*SCOUT|TOPOGRAMM?|SURVIEW|SCANOGRAM|(SMART|M)?SURVEY) "
)
"""Name a localizer, in the SeriesDescription of an MR."""
# The names of SOP classes (PS3.4 B.5) whose images are no slices, even if they state a position.
_FLAT_CLASSES = re.compile(
    r"Radiography|X-Ray (Image|Angiographic|Radiofluoroscopic)|Enhanced X(A|RF)|Projection"
    r"|^Ultrasound|Photogra|^VL |^Video|^RT Image"
)
# Those whose images are nothing without their position, by the modality that they stand for.
_SCAN_CLASSES = {"CT": "CT Image", "MR": "MR Image", "PT": "(PET|Emission Tomography) Image"}
_CAPTURE_CLASSES = re.compile(r"Secondary Capture|^RT Image")
# The scalar products of directions that were written with two decimals are this far off.
ORTHONORMAL_TOLERANCE = 0.02


@functools.lru_cache(maxsize=1000)
def searchable(text: str) -> str:
    """Return a text's words in capitals, each between spaces: "Cor_mip10" gives " COR MIP "."""
    return f" {' '.join(re.findall('[A-Z]+', text.upper()))} "


def is_average(image: SliceHeader) -> bool:
    """Return whether a CT image is named as an average over time, in which motion is blurred."""
    image_type = searchable(" ".join(image.image_type))
    is_named_so = re.search(AVERAGE_WORDS, image_type + searchable(image.info.description))
    return image.is_ct and bool(is_named_so) and not re.search(REFORMAT_WORDS, image_type)


@functools.lru_cache(maxsize=1000)
def class_name(sop_class_uid: str) -> str:
    """Return the standard's name of a SOP class, such as `CT Image Storage`, or else its UID."""
    return UID(sop_class_uid).name


def is_cross_section(image: SliceHeader) -> bool:
    """Return whether an image is a slice with a place in the patient, unlike an X-ray."""
    is_grey = image.stored_pixels.num_channels == 1
    return is_grey and not _is_flat(image) and _why_no_geometry(image) is None


def is_capture(image: SliceHeader) -> bool:
    """Return whether a 2D image or a loop was taken from a screen, or converted from a file."""
    is_captured = bool(_CAPTURE_CLASSES.search(class_name(image.sop_class_uid))) or _is_scan(image)
    return is_captured and not is_cross_section(image)


def is_named_localizer(image: SliceHeader) -> bool:
    """Return whether an MR's description calls it a localizer. Its ImageType seldom does."""
    description = searchable(image.info.description)
    return image.modality == "MR" and bool(re.search(LOCALIZER_WORDS, description))


def why_no_anatomy(image: SliceHeader) -> BadFile | None:
    """Return why an image can't be learned from, although scanners export it; None if it can."""
    if _is_flat(image):
        is_tiled = "Whole Slide" in class_name(image.sop_class_uid)
        return BadFile("whole slide", "it holds the tiles of a whole slide") if is_tiled else None
    image_type = searchable(" ".join(image.image_type))
    names = image_type + searchable(image.info.description)
    if " LOCALIZER " in image_type:
        return BadFile("localizer", "it is a localizer")
    if re.search(SCREEN_WORDS, names):
        return BadFile("dose screen", "it is a page of text, such as a dose report")
    if re.search(PROJECTION_WORDS, names) or re.search(PROJECTION_TYPES, image_type):
        return BadFile(
            "projection", "it is a projection, in which lesions look larger than they are"
        )
    is_map = re.search(MATERIAL_WORDS, names) or re.search(MATERIAL_UNITS, image.rescale_type)
    if image.is_ct and is_map:
        return BadFile("no HU", "its values aren't HU, but a map that was computed from them")
    is_single_slice = image.frame_index is None and image.stored_pixels.num_channels == 1
    if is_single_slice and _is_scan(image):
        detail = _why_no_geometry(image)
        return BadFile("no geometry", detail) if detail else None
    return None


def why_no_slice(image: SliceHeader, modalities: Sequence[str]) -> BadFile | None:
    """Return why an image is no slice of a volume; None if it is one.

    It must have one of the `modalities`, if there are any.
    """
    if modalities and image.modality not in (*modalities, ""):
        return BadFile(
            "wrong modality", f"it isn't {' or '.join(modalities)}, but {image.modality}"
        )
    if fault := why_no_anatomy(image):
        return fault
    pixels = image.stored_pixels
    if pixels.samples_per_pixel != 1 or not pixels.photometric.startswith("MONOCHROME"):
        return BadFile("no grey pixels", "its pixels are colours")
    if detail := _why_no_geometry(image):
        return BadFile("no geometry", detail)
    if detail := missing_decoder(image.transfer_syntax):
        return BadFile(f"no decoder for the transfer syntax {image.transfer_syntax}", detail)
    return None


def _is_scan(image: SliceHeader) -> bool:
    """Converters may write an X-ray with the class of a CT, so its modality must agree."""
    name = _SCAN_CLASSES.get(image.modality)
    return bool(name and re.search(name, class_name(image.sop_class_uid)))


def _is_flat(image: SliceHeader) -> bool:
    return _FLAT_CLASSES.search(class_name(image.sop_class_uid)) is not None


def _why_no_geometry(image: SliceHeader) -> str | None:
    if not all(map(math.isfinite, (*image.position_lps_mm, *image.orientation))):
        return "its images have no position or orientation, like a screenshot or a dose report"
    if not all(spacing_mm > 0 for spacing_mm in image.pixel_spacing_mm):
        return "its images have no PixelSpacing, so sizes are unknown"
    right, down = image.orientation[:3], image.orientation[3:]
    errors = (_dot(right, right) - 1, _dot(down, down) - 1, _dot(right, down))
    if max(map(abs, errors)) > ORTHONORMAL_TOLERANCE:
        return "its ImageOrientationPatient isn't two perpendicular directions"
    return None


def _dot(first: Sequence[float], second: Sequence[float]) -> float:
    return sum(a * b for a, b in zip(first, second, strict=True))
