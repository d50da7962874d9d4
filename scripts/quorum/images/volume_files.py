"""Read the geometry and voxels of volume files (.mhd, .mha, .nii, .nii.gz, .nrrd, .nhdr).

SimpleITK reads them, and nibabel the voxels of NIfTI files. For their geometry, see `nifti_forms`.
"""

import contextlib
import gzip
import io
import math
import os
import re
import shutil
import weakref
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO, NamedTuple, cast

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import reading
from quorum.core.files import scratch_file
from quorum.core.logs import LOG
from quorum.images.dicom.pixels import local_path
from quorum.images.geometry import Box, Geometry
from quorum.images.header_units import in_stated_units
from quorum.images.itk import import_itk
from quorum.images.lengths import unless_placeholder
from quorum.images.limits import FETCH_AGAIN, BadFile, check_size
from quorum.images.nifti_forms import SHEARED, NiftiForms, direction_of
from quorum.images.padding import PADDING_BELOW_HU
from quorum.images.parse_errors import PARSE_ERRORS, unreadable
from quorum.images.suffixes import NIFTI_SUFFIXES, TEXT_HEADER_SUFFIXES, VOLUME_SUFFIXES

if TYPE_CHECKING:
    import SimpleITK as sitk
    from nibabel import Nifti1Header


# LIDC-IDRI's largest series has 764 slices of 512 x 512: 0.4 GB.
_MAX_VOLUME_BYTES = 2 << 30
_MAX_HEADER_BYTES = 1 << 16
_NIFTI_2_HEADER_BYTES = 540
_BLOCK_BYTES = 1 << 20
_GZIP_MAGIC = b"\x1f\x8b"

# How a MetaImage or NRRD header names the file with its voxels.
_DATA_FILE_LINE = re.compile(
    r"^\s*(?:ElementDataFile\s*[=:]|data ?file\s*:)[ \t]*(.*?)[ \t]*$", re.IGNORECASE | re.MULTILINE
)
_DATA_FILE_KEY = re.compile("ElementDataFile|data ?file", re.IGNORECASE)

# The types that can hold HU. Volumes of 8 bits are masks.
_BYTES_PER_HU = {"Int16": 2, "UInt16": 2, "Int32": 4, "Float32": 4, "Int64": 8, "Float64": 8}


class ImageHeader(NamedTuple):
    """An image file's number of channels, and its geometry as stored; 2D images have z = 1."""

    num_channels: int
    geometry: Geometry


def read_any_header(path: Path) -> ImageHeader:
    """Return the header of a volume file with any axes and values; raises BadFile."""
    return _describe(_open_volume(path), path)


def read_fields(path: Path) -> dict[str, str]:
    """Return the fields of a volume's header as text; raises BadFile."""
    reader = _open_volume(path)
    return {key: reader.GetMetaData(key) for key in reader.GetMetaDataKeys()}


def read_volume_header(path: str | Path) -> Geometry:
    """Return the geometry of a 3D volume in HU, as stored; raises BadFile for any other file."""
    reader = _open_volume(Path(path))
    num_channels, geometry = _describe(reader, Path(path))
    if reader.GetDimension() != 3 or num_channels != 1:
        raise BadFile("no volume", f"{reader.GetDimension()} axes, {num_channels} channels")
    itk = import_itk()
    bytes_by_type = {getattr(itk, f"sitk{name}"): size for name, size in _BYTES_PER_HU.items()}
    if reader.GetPixelID() not in bytes_by_type:
        pixel_type = itk.GetPixelIDValueAsString(reader.GetPixelID())
        raise BadFile("no HU", f"its voxels are {pixel_type}, as in a mask")
    if math.prod(geometry.shape) * bytes_by_type[reader.GetPixelID()] > _MAX_VOLUME_BYTES:
        raise BadFile("size beyond bounds", f"its header claims {geometry.shape} voxels")
    warn_of_conflict(path, geometry)
    return geometry


def nifti_geometry(header: Nifti1Header, shape: Sequence[int]) -> Geometry:
    """Return the geometry that a NIfTI header gives an array (z, y, x); raises BadFile."""
    forms = NiftiForms.of(header).without_shear()
    affine = forms.affine
    spacing_mm = _known_spacing(shape, forms.spacing_mm[::-1].tolist())
    geometry = Geometry.regular(shape, spacing_mm, affine[:, 3], direction_of(affine))
    return geometry.with_nifti(forms)


def warn_of_conflict(name: str | Path, geometry: Geometry) -> None:
    """Log a warning if an image's header contradicts itself."""
    if conflict := geometry.conflict:
        LOG.warning(
            "warning: the header of %s gives two geometries (positions and orientations) for the "
            "image: the %s; check in a viewer that left and right aren't swapped",
            name,
            conflict,
        )


def read_voxels(path: Path, box: Box | None = None) -> tuple[Array, Geometry]:
    """Return a volume's voxels (channel, z, y, x), or a box of them, and its whole geometry.

    Raises:
        BadFile: If the file is damaged or too large.
    """
    reader = _open_volume(path)
    num_channels, geometry = _describe(reader, path)
    box = box or [(0, length) for length in geometry.shape]
    shape = tuple(int(stop - start) for start, stop in box)
    has_components = reader.GetNumberOfComponents() > 1
    errors = (*PARSE_ERRORS, MemoryError)
    try:
        if is_nifti(path) and not has_components:
            array = read_nifti(path, box)
        else:
            if shape != geometry.shape:
                # SimpleITK counts (x, y, z).
                reader.SetExtractIndex([int(start) for start, _ in box[::-1]])
                reader.SetExtractSize(shape[::-1])
            array = import_itk().GetArrayFromImage(reader.Execute())
    except errors as error:
        raise BadFile("truncated", _itk_message(error)) from error
    if has_components:
        array = np.moveaxis(array, -1, 0)
    return array.reshape(num_channels, *shape), geometry


def read_volume_hu(
    volume: pd.Series, box: Box, root: str | Path
) -> tuple[NDArray[np.float32], BoolArray]:
    """Read a box of a CT volume.

    Args:
        volume: Its row of the table `series_slices`.
        box: In the file's own voxels.
        root: The folder that its path is relative to.

    Returns:
        The values (z, y, x) [HU], and where they are padding: nan, or below `PADDING_BELOW_HU`,
        outside the scanner's circle.

    Raises:
        InputError: If the file is damaged, or has changed since it was checked.
    """
    path = local_path(root, volume.path)
    checked_shape = (volume.num_slices, volume.num_rows, volume.num_columns)
    with reading(f"the voxels of {path}", "a complete volume file", FETCH_AGAIN, BadFile):
        if read_any_header(path).geometry.shape != checked_shape:
            raise BadFile("changed", "it now has another size than when Quorum first checked it")
        voxels, _ = read_voxels(path, box)
    hu = voxels[0].astype(np.float32)
    # False for nan.
    is_measured = hu >= PADDING_BELOW_HU
    return np.nan_to_num(hu, copy=False), ~is_measured


def is_volume(name: str) -> bool:
    """Return whether a file's name is that of a volume."""
    return name.lower().endswith(VOLUME_SUFFIXES)


def has_one_byte_per_voxel(path: Path) -> bool:
    """Return whether a volume's values have 8 bits, too few for HU; raises BadFile."""
    return "8-bit" in import_itk().GetPixelIDValueAsString(_open_volume(path).GetPixelID())


def is_nifti(path: Path) -> bool:
    """Return whether a file's name is that of a NIfTI volume."""
    return path.name.lower().endswith(NIFTI_SUFFIXES)


def read_nifti_header(path: Path) -> Nifti1Header:
    """Return the header of a NIfTI-1 or NIfTI-2 file; raises BadFile."""
    with _open_nifti(path) as (header, _):
        return header


def read_nifti_extensions(path: Path) -> str:
    """Return what a NIfTI file has between its header and its voxels, as text; raises BadFile."""
    with _open_nifti(path) as (header, stream), unreadable():
        start = stream.read(min(header.get_data_offset(), _BLOCK_BYTES))
    return start[header.sizeof_hdr :].decode(errors="replace")


def read_nifti(path: Path, box: Box) -> Array:
    """Return a NIfTI file's rescaled values in a box: (.., z, y, x); raises BadFile.

    This uses nibabel, because SimpleITK reads nan, and the missing end of a truncated file, as 0.
    """
    from nibabel.arrayproxy import ArrayProxy

    with _open_nifti(path) as (header, stream):
        check_size(header.get_data_shape())
        # An offset of 0 would point into the header. The voxels then start right after it.
        if not header.get_data_offset():
            header.set_data_offset(header.single_vox_offset)
        num_voxel_bytes = math.prod(header.get_data_shape()) * header.get_data_dtype().itemsize
        num_bytes = header.get_data_offset() + num_voxel_bytes
        content = stream.read(num_bytes)
        # Read on and discard the rest, up to a limit: gzip verifies its checksum only at the end.
        for _ in range(_MAX_VOLUME_BYTES // _BLOCK_BYTES):
            if not stream.read(_BLOCK_BYTES):
                break
    if len(content) < num_bytes:
        raise BadFile("truncated", f"only {len(content)} of {num_bytes} bytes exist")

    stored = ArrayProxy(io.BytesIO(content), header)
    box_xyz = tuple(slice(*ends) for ends in box[::-1])
    # The file's axes are (x, y, z, ..); a 2D image has no z.
    array = stored[box_xyz[: stored.ndim]]
    return np.ascontiguousarray(array.T, array.dtype.newbyteorder("="))


@contextlib.contextmanager
def _open_nifti(path: Path) -> Iterator[tuple[Nifti1Header, BinaryIO]]:
    """Yield a NIfTI file's header, and its decompressed bytes from the start; raises BadFile.

    The content decides, not the suffix: browsers may decompress a .nii.gz but keep its name.
    """
    with contextlib.ExitStack() as cleanup:
        with unreadable():
            file = cleanup.enter_context(open(path, "rb"))
            is_compressed = file.peek(len(_GZIP_MAGIC)).startswith(_GZIP_MAGIC)
            stream = cleanup.enter_context(gzip.GzipFile(fileobj=file)) if is_compressed else file
            start = stream.read(_NIFTI_2_HEADER_BYTES)
            stream.seek(0)
        yield _parse_nifti_header(start), cast(BinaryIO, stream)


def _parse_nifti_header(start: bytes) -> Nifti1Header:
    import nibabel

    for header_class in (nibabel.Nifti1Header, nibabel.Nifti2Header):
        if header_class.may_contain_header(start):
            return header_class(start[: header_class.sizeof_hdr], check=False)
    raise BadFile("unreadable", "it is not a NIfTI file")


def _open_volume(path: Path) -> sitk.ImageFileReader:
    """Return a reader that has read a volume's header."""
    if not is_nifti(path):
        _check_data_file(path)
    reader = import_itk().ImageFileReader()
    if path.name.lower().endswith(".nrrd") and _has_layers_without_kind(path):
        cleanup = contextlib.ExitStack()
        weakref.finalize(reader, cleanup.close)
        copy = cleanup.enter_context(scratch_file())
        _copy_with_kinds(path, copy)
        reader.SetImageIO("NrrdImageIO")
        path = copy
    reader.SetFileName(str(path))
    try:
        reader.ReadImageInformation()
    except RuntimeError as error:
        if "orthonormal" in str(error):
            raise BadFile("sheared", SHEARED) from error
        raise BadFile("unreadable", _itk_message(error)) from error
    return reader


def _has_layers_without_kind(path: Path) -> bool:
    """Return whether an NRRD file's first axis has no direction, and ITK isn't told why."""
    header, _, _ = _read_text_header(path).partition("\n\n")
    is_attached = not _DATA_FILE_KEY.search(header)
    return is_attached and "\nspace directions: none" in header and "\nkinds:" not in header


def _copy_with_kinds(path: Path, destination: Path) -> None:
    """Copy an NRRD file, with a header that calls its first axis a list; raises BadFile."""
    if (num_bytes := path.stat().st_size) > _MAX_VOLUME_BYTES:
        raise BadFile("size beyond bounds", f"it has {num_bytes} bytes, and no field `kinds`")
    with open(destination, "wb") as copy, open(path, "rb") as source:
        while (line := source.readline()).strip():
            copy.write(line)
        copy.write(b"kinds: list domain domain domain\n\n")
        shutil.copyfileobj(source, copy)


def _describe(reader: sitk.ImageFileReader, path: Path) -> ImageHeader:
    for axis, length in enumerate(reader.GetSize()[:3]):
        key = f"NRRD_kinds[{axis}]"
        if length > 1 and reader.HasMetaDataKey(key) and reader.GetMetaData(key) == "time":
            detail = f"it holds {length} time points; split it into a file for each"
            raise BadFile("several time points", detail)
    num_channels, geometry = describe_itk(reader, reader.GetNumberOfComponents())
    if is_nifti(path):
        geometry = nifti_geometry(read_nifti_header(path), geometry.shape)
    else:
        geometry = in_stated_units(geometry, _read_text_header(path))
    return ImageHeader(num_channels, geometry)


def describe_itk(image: sitk.Image | sitk.ImageFileReader, num_components: int) -> ImageHeader:
    """Return the channels and the 3D geometry of an image with two to four axes; raises BadFile."""
    size = image.GetSize()
    num_axes = len(size)
    if num_axes > 4 or (num_axes == 4 and num_components > 1):
        raise BadFile("too many axes", f"{num_axes} axes with {num_components} values per voxel")
    check_size((*size, num_components))

    # A 2D image gets a third axis, and a fourth axis becomes channels.
    num_channels = size[3] if num_axes == 4 else num_components
    size_xyz = (*size, 1)[:3]
    spacing_xyz_mm = (*image.GetSpacing(), 1.0)[:3]
    origin_lps_mm = (*image.GetOrigin(), 0.0)[:3]
    if not min(spacing_xyz_mm) > 0:
        raise BadFile("no spacing", f"its voxels are {spacing_xyz_mm} mm (x, y, z)")
    direction = np.eye(3)
    stored_direction = np.reshape(image.GetDirection(), (num_axes, num_axes))
    direction[:num_axes, :num_axes] = stored_direction[:3, :3]
    spacing_mm = _known_spacing(size_xyz[::-1], spacing_xyz_mm[::-1])
    geometry = Geometry.regular(size_xyz[::-1], spacing_mm, origin_lps_mm, direction)
    return ImageHeader(num_channels, geometry)


def _known_spacing(shape: Sequence[int], spacing_mm: Sequence[float]) -> Sequence[float | None]:
    """Voxels of 1 mm are common in a volume. In a 2D image, they stand for an unknown size."""
    return unless_placeholder(spacing_mm) if shape[0] == 1 else spacing_mm


def detached_data_files(path: Path) -> list[Path]:
    """Return the files beside a MetaImage or NRRD header that it names for its voxels.

    There are none for a file of another format, or one that can't be read.
    """
    if not (path.name.lower().endswith(TEXT_HEADER_SUFFIXES) and path.is_file()):
        return []
    try:
        names = _DATA_FILE_LINE.findall(_read_text_header(path))
    except BadFile:
        return []
    return [path.parent / name for name in names if _is_beside(name, path)]


def _read_text_header(path: Path) -> str:
    with unreadable(), open(path, "rb") as stream:
        return stream.read(_MAX_HEADER_BYTES).decode("latin-1").replace("\r", "")


def _is_beside(name: str, path: Path) -> bool:
    """Return whether `name` is that of a file in the same folder as `path`."""
    return Path(name).name == name and os.path.isfile(path.parent / name)


def _check_data_file(path: Path) -> None:
    """Raise BadFile unless a MetaImage or NRRD header keeps its voxels in a safe place.

    That is the file itself (`LOCAL`, or an attached NRRD), or one file in the same folder.
    Otherwise an untrusted header could make ITK read any file.
    """
    header = _read_text_header(path)
    names = _DATA_FILE_LINE.findall(header)
    is_attached_nrrd = header.startswith("NRRD") and "\n\n" in header
    if not names and not is_attached_nrrd:
        raise BadFile("unreadable", f"no complete header in its first {_MAX_HEADER_BYTES} bytes")
    # ITK accepts more spellings of that line than `_DATA_FILE_LINE`, and follows the first one.
    # So the key must not occur anywhere else.
    if len(_DATA_FILE_KEY.findall(header)) != len(names) or len(names) > 1:
        raise BadFile("unreadable", "its header names the file of its voxels more than once")
    for name in names:
        if name.upper() != "LOCAL" and not _is_beside(name, path):
            raise BadFile("unreadable", f"its header names {name[:80]!r}, not a file next to it")


def _itk_message(error: Exception) -> str:
    """Return the last line of an ITK error, which says what happened."""
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    return lines[-1] if lines else type(error).__name__
