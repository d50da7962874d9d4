"""The perceptual hash of a case's image, by which its duplicates are found."""

from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.reading import open_scans
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, InputError
from quorum.images.duplicates import PerceptualHash, central_slices, image_hash, perceptual_hash
from quorum.images.geometry import Geometry
from quorum.images.orientation import upright_orientation
from quorum.images.scans import Scan
from quorum.images.usable_files import read_usable_image


def case_hash(case: FolderCase, root: Path) -> PerceptualHash | None:
    """Return the hash of a case's first file or series, as in its `StatedImage`.

    Raises:
        Dropped: If that is unusable.
    """
    if scans := open_scans(case, root):
        return perceptual_hash(central_slab(scans[0]))
    return file_hash(*read_usable_image(case.images[0])) if case.images else None


def file_hash(values: Array, geometry: Geometry) -> PerceptualHash | None:
    """Return the hash of a file's values (channel, z, y, x), however its axes are stored."""
    return image_hash(upright_orientation(geometry).apply(values))


def central_slab(scan: Scan) -> Array:
    """Return the values (1, z, y, x) that a series' hash is made of. Only these are decoded."""
    num_slices, num_rows, num_columns = scan.geometry.shape
    slices = central_slices(num_slices)
    try:
        values, _ = scan.read([(slices.start, slices.stop), (0, num_rows), (0, num_columns)])
    except InputError as error:
        raise Dropped("unusable file", error.what) from error
    return values[None]
