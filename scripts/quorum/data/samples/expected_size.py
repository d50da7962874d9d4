"""How large samples will be, before their images are there."""

import math
from collections.abc import Collection
from pathlib import Path

from quorum.core.settings import Settings
from quorum.data.download.disk_space import CUBE_MB, CUBE_VOXELS
from quorum.data.samples.description import DataSetDescription
from quorum.data.samples.sample import ImageSize
from quorum.data.samples.source import SourceConfig
from quorum.images.legend import labels_per_structure


class DataSetSize(Settings):
    """The sizes that determine the jobs' requests: `size.json` of the rule list_samples.

    Samples and voxels count as 0 for public cubes, and for downloads of an unknown size.
    """

    num_samples: int = 0
    """The number of whole images."""
    largest_file_vox: int = 0
    """The voxels of the largest image, as it is in its files."""
    total_file_vox: int = 0
    """Those of all images."""
    largest_sample_vox: int = 0
    """Those of the largest sample, after resampling."""
    total_sample_vox: int = 0
    """Those of all samples."""
    num_channels: int = 1
    """The images' channels."""
    num_structures: int = 1
    """The number of structures that readers segmented; a class of objects counts twice."""
    num_classes: int = 0
    """The number of classes or findings."""

    @staticmethod
    def of(
        sizes: Collection[ImageSize], description: DataSetDescription, num_classes: int
    ) -> DataSetSize:
        """Return the size of a data set, given those of its images."""
        voxel_mm3 = math.prod(description.spacing_mm)
        files_vox = [math.prod(size.shape_vox) for size in sizes]
        samples_vox = [
            round(math.prod((*size.shape_vox, *size.spacing_mm)) / voxel_mm3) for size in sizes
        ]
        if description.shape_vox:
            samples_vox = [math.prod(description.shape_vox)] * len(sizes)
        return DataSetSize(
            num_samples=len(sizes),
            num_classes=len(description.legend.findings) or num_classes,
            total_file_vox=sum(files_vox),
            largest_file_vox=max(files_vox, default=0),
            largest_sample_vox=max(samples_vox, default=0),
            total_sample_vox=sum(samples_vox),
            num_channels=max(len(description.legend.channels), 1),
            num_structures=max(len(description.structures), 1)
            * labels_per_structure(description.legend.object_kind),
        )

    @staticmethod
    def read_if_known(path: Path) -> DataSetSize:
        """Read the file; without a complete one, nothing is known."""
        try:
            return DataSetSize.model_validate_json(path.read_bytes())
        except OSError, ValueError:
            return DataSetSize()


def stored_mb(source: SourceConfig, num_voxels: float) -> float:
    """Return the disk space that so many voxels of a data set's samples take in a shard [MB]."""
    if source.stored_bytes_per_voxel is None:
        return CUBE_MB * num_voxels / CUBE_VOXELS
    return source.stored_bytes_per_voxel * num_voxels / 1e6
