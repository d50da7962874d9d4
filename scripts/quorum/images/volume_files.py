"""Read the geometry and voxels of volume files (.mhd, .mha, .nii, .nii.gz, .nrrd).

SimpleITK reads them, and nibabel the voxels of NIfTI files.
"""

import gzip
import math
import re
from pathlib import Path

import numpy as np
import SimpleITK as sitk

from quorum.core.errors import reading
from quorum.images.dicom_pixels import PADDING_BELOW_HU, local_path
from quorum.images.geometry import Geometry
from quorum.images.limits import FETCH_AGAIN, PARSE_ERRORS, BadFile, unreadable

NIFTI = (".nii.gz", ".nii")
SUFFIXES = (".mhd", ".mha", *NIFTI, ".nrrd")
MAX_VALUES = 1 << 30  # four channels of 1,000 slices of 512 x 512
MAX_VOLUME_BYTES = 2 << 30  # LIDC-IDRI's largest series has 764 slices of 512 x 512: 0.4 GB
HEADER_BYTES = 1 << 16
# How a .mhd, .mha or .nrrd header names the file with its voxels.
DATA_FILE = re.compile(
    r"^\s*(?:ElementDataFile\s*[=:]|data ?file\s*:)[ \t]*(.*?)[ \t]*$", re.I | re.M
)
DATA_KEY = re.compile("ElementDataFile|data ?file", re.I)
# Bytes per voxel. 8-bit volumes are masks: HU don't fit.
HU_TYPES = {
    sitk.sitkInt16: 2, sitk.sitkUInt16: 2, sitk.sitkInt32: 4, sitk.sitkFloat32: 4,
    sitk.sitkInt64: 8, sitk.sitkFloat64: 8,
}  # fmt: skip


def open_volume(path: Path) -> sitk.ImageFileReader:
    """Return a reader that has read a volume's header; raises BadFile if it is unreadable."""
    check_data_file(path)
    reader = sitk.ImageFileReader()
    reader.SetFileName(str(path))
    try:
        reader.ReadImageInformation()
    except RuntimeError as error:
        if "orthonormal" in str(error):
            detail = "its slices aren't perpendicular to their stack, as after a gantry tilt; "
            raise BadFile("sheared", detail + "convert its DICOM files with dcm2niix") from error
        raise BadFile("unreadable", itk_message(error)) from error
    return reader


def describe(reader: sitk.ImageFileReader) -> tuple[int, Geometry]:
    """Return a volume's number of channels and its geometry as stored; 2D images have z = 1."""
    size, num_channels = reader.GetSize(), reader.GetNumberOfComponents()
    if len(size) > 4 or (len(size) == 4 and num_channels > 1):
        raise BadFile("too many axes", f"{len(size)} axes with {num_channels} values per voxel")
    check_size((*size, num_channels))
    num_channels = size[3] if len(size) == 4 else num_channels
    direction = np.eye(3)
    known = min(len(size), 3)
    direction[:known, :known] = np.reshape(reader.GetDirection(), (len(size),) * 2)[:known, :known]
    shape, spacing = (*size, 1)[:3], (*reader.GetSpacing(), 1.0)[:3]
    if not min(spacing) > 0:
        raise BadFile("no spacing", f"its voxels are {spacing} mm (x, y, z)")
    origin = (*reader.GetOrigin(), 0.0)[:3]
    return num_channels, Geometry.regular(shape[::-1], spacing[::-1], origin, direction)


def check_size(sizes):
    """Raise BadFile if a file claims more values than we read into memory."""
    if not 0 < math.prod(sizes) <= MAX_VALUES:
        claimed = " x ".join(str(size) for size in sizes)
        raise BadFile("size beyond bounds", f"claims {claimed} values, at most {MAX_VALUES}")


def read_volume_header(path) -> Geometry:
    """Return the geometry of a 3D volume in HU, as stored; raises BadFile for any other file."""
    reader = open_volume(Path(path))
    num_channels, geometry = describe(reader)
    if reader.GetDimension() != 3 or num_channels != 1:
        raise BadFile("no volume", f"{reader.GetDimension()} axes, {num_channels} channels")
    if reader.GetPixelID() not in HU_TYPES:
        kind = sitk.GetPixelIDValueAsString(reader.GetPixelID())
        raise BadFile("no HU", f"its voxels are {kind}, as in a mask")
    if math.prod(geometry.shape) * HU_TYPES[reader.GetPixelID()] > MAX_VOLUME_BYTES:
        raise BadFile("size beyond bounds", f"claims {geometry.shape} voxels")
    return geometry


def read_voxels(path: Path, box=None) -> tuple[np.ndarray, Geometry]:
    """Return a volume's voxels (channel, z, y, x), or a box of them, and its whole geometry."""
    reader = open_volume(path)
    num_channels, geometry = describe(reader)
    box = box or [(0, length) for length in geometry.shape]
    shape = tuple(int(stop - start) for start, stop in box)
    try:
        if path.name.lower().endswith(NIFTI) and reader.GetNumberOfComponents() == 1:
            array = read_nifti(path, math.prod(reader.GetSize()), box)
        else:
            if shape != geometry.shape:
                reader.SetExtractIndex([int(start) for start, _ in box[::-1]])
                reader.SetExtractSize(shape[::-1])
            array = sitk.GetArrayFromImage(reader.Execute())
    except (*PARSE_ERRORS, MemoryError) as error:
        raise BadFile("truncated", itk_message(error)) from error
    if reader.GetNumberOfComponents() > 1:
        array = np.moveaxis(array, -1, 0)
    return array.reshape(num_channels, *shape), geometry


def read_nifti(path: Path, num_values: int, box) -> np.ndarray:
    """Return a NIfTI file's voxels in a box (.., z, y, x).

    SimpleITK would read nan as 0, and the end of a truncated file too.
    """
    import nibabel

    with (gzip.open if path.name.lower().endswith(".gz") else open)(path, "rb") as stream:
        head = stream.read(nibabel.Nifti2Header.sizeof_hdr)
        is_second = nibabel.Nifti2Header.may_contain_header(head)
        kind = nibabel.Nifti2Image if is_second else nibabel.Nifti1Image
        header = kind.header_class(head[: kind.header_class.sizeof_hdr], check=False)
        expected = int(header.get_data_offset()) + num_values * header.get_data_dtype().itemsize
        content = head + stream.read(max(expected - len(head), 0))
        num_more = 0
        while stream.read(1 << 20) and num_more < MAX_VOLUME_BYTES:  # up to the checksum at the end
            num_more += 1 << 20
    if len(content) < expected:
        raise BadFile("truncated", f"only {len(content)} of {expected} bytes exist")
    stored = kind.from_bytes(content).dataobj
    array = stored[tuple(slice(*ends) for ends in box[::-1][: stored.ndim])]
    return np.ascontiguousarray(array.T, array.dtype.newbyteorder("="))


def check_data_file(path: Path):
    """Raise BadFile if a text header refers to a file outside its own folder."""
    if path.name.lower().endswith(NIFTI):
        return
    with unreadable(), open(path, "rb") as stream:
        head = stream.read(HEADER_BYTES).decode("latin-1").replace("\r", "")
    names = DATA_FILE.findall(head)
    if not names and not (head.startswith("NRRD") and "\n\n" in head):
        raise BadFile("unreadable", f"no complete header in its first {HEADER_BYTES} bytes")
    # ITK takes the first that it understands, in more spellings than ours.
    if len(DATA_KEY.findall(head)) != len(names) or len(names) > 1:
        raise BadFile("unreadable", "its header names the file of its voxels more than once")
    for name in names:
        is_beside = Path(name).name == name and (path.parent / name).is_file()
        if name.upper() != "LOCAL" and not is_beside:
            raise BadFile("unreadable", f"its header names {name[:80]!r}, not a file next to it")


def read_volume_hu(entry, box, root):
    """Return a box of one volume file, float32 (z, y, x) [HU], and where it is padding, bool.

    `entry` is the volume's row of the table series_slices, with a path relative to `root`.
    `box` is (start, stop) of z, y and x in the file's own voxels. Padding is nan, and
    what lies below PADDING_BELOW_HU, outside the scanner's circle.
    """
    path = local_path(root, entry.path)
    with reading(f"the voxels of {path}", "a complete volume file", FETCH_AGAIN, BadFile):
        if read_volume_header(path).shape != (entry.num_slices, entry.num_rows, entry.num_columns):
            raise BadFile("changed", "it now has another size")
        hu = read_voxels(path, box)[0][0].astype(np.float32)
    is_padding = ~(hu >= PADDING_BELOW_HU)  # nan is neither
    return np.nan_to_num(hu, copy=False), is_padding


def itk_message(error) -> str:
    """Return the last line of an ITK error, which says what happened."""
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    return lines[-1][:300] if lines else type(error).__name__
