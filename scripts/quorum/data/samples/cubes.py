"""A nodule's way from its scan and its readers' masks to a cube in a shard."""

import numpy as np
from numpy.typing import ArrayLike

from quorum.config.samples import SamplesConfig
from quorum.core.arrays import Array, BoolArray, ReaderBits, paste
from quorum.core.errors import Dropped
from quorum.data.samples.grid import intensity_window, lesion_window
from quorum.data.samples.lesion import AnnotatedLesion, cube_grid, pad_readers
from quorum.data.samples.maker import SampleMaker, require_contrast, sample_row
from quorum.data.samples.reader_masks import resample_readers
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.images.geometry import Geometry, cube_geometry
from quorum.images.label_map import LabelMap
from quorum.images.scans import read_cube


class CubeMaker(SampleMaker):
    """Makes a cube around each nodule, or each of a user's lesions."""

    def add(self, listed: ListedSample, shard: ShardWriter) -> None:
        """Read a nodule's scan and its readers' masks, cut its cube, and write that."""
        lesion = self._source.read_lesion(listed, self._context)
        cube = cut_cube(listed, lesion, self._context.grid)
        require_contrast(cube)
        shard.add(cube)
        window = lesion_window(cube) if self._legend.lesions else intensity_window(cube)
        self.sample_rows.append(sample_row(cube, listed, window))


def cut_cube(listed: ListedSample, lesion: AnnotatedLesion, config: SamplesConfig) -> Sample:
    """Return the cube around a lesion, resampled to `config.spacing_mm`: by default, 1 mm.

    It has each reader's mask as one bit of an array (z, y, x). The rule build_consensus combines
    them later.

    Raises:
        Dropped: If the scan has no data in the cube.
    """
    scan = lesion.scan
    shape, spacing_mm = cube_grid(config)
    cube = cube_geometry(scan.geometry, lesion.center_lps_mm, shape=shape, spacing_mm=spacing_mm)

    # Resample the image and each reader's mask to the cube's voxels.
    image_hu, coverage = read_cube(scan, cube)
    if not coverage.any():
        raise Dropped(
            "outside the images",
            "the volume to cut out around this lesion lies entirely outside the scan's image data",
        )
    whole_masks, start = resample_readers(lesion.masks, cube)

    # Cut the masks to the cube.
    readers = paste(whole_masks, start, shape)
    is_truncated = _count_visible(lesion, readers, coverage) < np.count_nonzero(whole_masks)
    return Sample(
        sample_id=listed.sample_id,
        patient_id=listed.patient_id,
        image=image_hu[None],
        masks=LabelMap.from_readers(readers[None]),
        num_readers=lesion.masks.num_readers,
        coverage=coverage,
        ignored=_ignored_in_cube(lesion, readers, cube),
        geometry=cube,
        data_kind=scan.data_kind,
        labels={**_lesion_labels(lesion, cube), "is_truncated": is_truncated},
        repairs=lesion.repairs,
    )


def _lesion_labels(lesion: AnnotatedLesion, cube: Geometry) -> dict[str, ArrayLike]:
    labels = dict(lesion.labels)
    for name, masks in lesion.other_masks.items():
        resampled, start = resample_readers(masks, cube)
        labels[name] = paste(resampled, start, cube.shape)
    return labels | {
        "center_lps_mm": lesion.center_lps_mm,
        "native_spacing_mm": np.array(lesion.masks.geometry.spacing_mm),
        "images_uid": lesion.scan.images_uid,
        "volume_native_mm3": pad_readers(lesion.masks.volumes_mm3()),
        "consensus_native_mm3": lesion.masks.consensus_mm3(),
    }


def _count_visible(lesion: AnnotatedLesion, readers: ReaderBits, coverage: Array) -> int:
    return int(np.count_nonzero(readers[coverage > 0] if lesion.is_scan_cropped else readers))


def _ignored_in_cube(
    lesion: AnnotatedLesion, readers: ReaderBits, cube: Geometry
) -> BoolArray | None:
    if lesion.ignored is None:
        return None
    scan = lesion.scan.geometry
    # The cube is parallel to the scan, so each axis has its own nearest voxels.
    first_mm = np.array(scan.along_axes_mm(cube.index_to_lps((0, 0, 0))))
    last_mm = np.array(scan.along_axes_mm(cube.index_to_lps(np.subtract(cube.shape, 1))))
    positions_mm = map(np.linspace, first_mm, last_mm, cube.shape)
    nearest = [axis.nearest(along) for axis, along in zip(scan.axes, positions_mm, strict=True)]
    ignored: BoolArray = lesion.ignored[np.ix_(*nearest)] & (readers == 0)
    return ignored
