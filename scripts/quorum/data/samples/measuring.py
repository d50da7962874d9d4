"""Find the size of a listed sample's image without making the sample."""

from pathlib import Path

from quorum.config.samples import SamplesConfig
from quorum.core.errors import Dropped
from quorum.data.samples.sample import ImageSize, ListedSample
from quorum.data.samples.source import SourceConfig


def measure_listed(source: SourceConfig, listed: ListedSample) -> ImageSize:
    """Return the size and spacing of a sample's image; before a download, the typical ones.

    Raises:
        Dropped: If the sample can't be used.
        InputError: If the data set can't measure its images, and has no typical voxel size.
    """
    if listed.dropped:
        raise Dropped(*listed.dropped)
    if not source.downloaded_collection:
        return source.measure(listed)
    source.check_samples(SamplesConfig(spacing_mm=None))
    assert source.typical_spacing_mm
    sides = zip(source.typical_extent_mm, source.typical_spacing_mm, strict=True)
    shape_vox = tuple(round(side_mm / step_mm) for side_mm, step_mm in sides)
    return ImageSize(shape_vox, source.typical_spacing_mm)


def measure_file(path: str | Path) -> ImageSize:
    """Return an image's size and spacing, from its header.

    Raises:
        Dropped: If the file can't be used.
    """
    # Imported here, because pydicom and SimpleITK load slowly, and not all samples are files.
    from quorum.images.usable_files import read_usable_geometry

    geometry = read_usable_geometry(path)
    return ImageSize(geometry.shape, geometry.spacing_mm)
