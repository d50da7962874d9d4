"""Choose the settings that an experiment leaves `auto` from the samples. It imports no torch."""

import math
from dataclasses import dataclass

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.config.network import NetworkConfig
from quorum.config.task import ImageLevelTaskConfig
from quorum.config.training import IntensityConfig, TrainingConfig
from quorum.core.arrays import FloatArray, IntArray
from quorum.core.errors import InputError

# ASSUME: crops and batches of the nodules' size suit a CPU: four crops of 32 x 64 x 64 voxels;
# for segmentation two, as in nnU-Net.
MAX_CROP_VOXELS = 1 << 17
MAX_2D_CROP_VOXELS = 1 << 16
STEP_VOXELS = 1 << 19
_MIN_BATCH_SIZE = 2
_MAX_BATCH_SIZE = 16
# ASSUME: an axis is halved while at least 4 voxels remain and its spacing is less than twice the
# smallest (Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z).
_MIN_SIDE_VOX = 4
_MAX_SPACING_RATIO = 2
# ASSUME: intensities vary in proportion to the window: for nodules, 50 and 20 of 1400 HU (choice).
_SHIFT_SHARE = 0.036
_NOISE_SHARE = 0.014
_NUM_TRIED_CROPS = 500
# ASSUME: a classifier's crop is at most twice as wide as the median image, so that one very large
# image doesn't leave the others mostly padding (choice).
_MAX_SIDE_OVER_MEDIAN = 2
# ASSUME: an image that is a tenth too large for a crop keeps its resolution (choice).
_SIZE_TOLERANCE = 1.1


@dataclass(frozen=True)
class SampleStatistics:
    """What the table `grid` says of a data set's samples. Triples are along z, y and x."""

    shape_vox: tuple[float, ...]
    """Size of the largest sample."""
    median_vox: tuple[float, ...]
    """Median size."""
    spacing_mm: tuple[float, ...]
    window: tuple[float, ...]
    """Range of the intensities inside the masks."""

    @classmethod
    def from_table(cls, grid: pd.DataFrame) -> "SampleStatistics":
        """Return the content of the table `grid`."""
        values = dict(zip(grid["property"], grid["values"], strict=True))
        return cls(
            shape_vox=tuple(values["shape_vox"]),
            median_vox=tuple(values["median_vox"]),
            spacing_mm=tuple(values["spacing_mm"]),
            window=tuple(values["window"]),
        )


def resolve_auto(settings: TrainingConfig, samples: SampleStatistics | None) -> TrainingConfig:
    """Return the settings with a value for each of `settings.auto`.

    Raises:
        InputError: If there are such settings, but nothing is known of the samples.
    """
    if not settings.auto:
        return settings
    if samples is None:
        raise InputError(
            f"the experiment has auto for {', '.join(settings.auto)}, but no table of the images",
            "check_samples/grid.csv",
            "add --grid, or set them in the experiment's file",
        )
    auto = settings.auto
    shape_vox = np.array(samples.shape_vox, int)
    widest_vox = widest_crop(np.minimum(samples.median_vox, shape_vox), samples.spacing_mm)

    # Each choice depends on those before it.
    network = settings.network
    if "network.strides" in auto:
        network = network.replace(
            strides=choose_strides(widest_vox, samples.spacing_mm, network.num_strides)
        )
    crop_vox = np.array(settings.crop_vox)
    task = settings.task
    if "crop_vox" in auto and isinstance(task, ImageLevelTaskConfig):
        if max(task.downsampling) == 1 and settings.training_crop_vox is None:
            task = task.replace(downsampling=_choose_downsampling(samples))
        factors = np.array(task.downsampling)
        whole_vox = np.minimum(shape_vox, _MAX_SIDE_OVER_MEDIAN * np.array(samples.median_vox))
        crop_vox = factors * _nearest_supported_crop(
            whole_vox / factors, shape_vox // factors, network
        )
    elif "crop_vox" in auto:
        crop_vox = _nearest_supported_crop(widest_vox, shape_vox, network)
    if "network.grid" in auto:
        # As fine as the crop, so that the network gets every pixel, and no averages.
        network = network.replace(grid=max(task.input_vox(tuple(crop_vox.tolist()))))
    window = samples.window if "hu_window" in auto else settings.hu_window
    intensity = _choose_intensity(settings, window_width=window[1] - window[0])

    settings = settings.replace(
        auto=(),
        task=task,
        network=network,
        crop_vox=crop_vox.tolist(),
        hu_window=window,
        intensity=intensity,
    )
    if "max_shift_vox" in auto:
        # Half of the spare voxels, rounded up: the crop can then reach both ends of the sample.
        max_shift_vox = np.maximum(shape_vox - crop_vox + 1, 0) // 2
        settings = settings.replace(max_shift_vox=max_shift_vox.tolist())
    if "batch_size" in auto:
        settings = settings.replace(batch_size=_choose_batch_size(settings))
    return settings


def widest_crop(shape_vox: FloatArray | IntArray, spacing_mm: ArrayLike) -> FloatArray:
    """Return the largest crop (z, y, x) [voxels] that has equal sides in mm, and isn't too big.

    It has at most `MAX_CROP_VOXELS` (in 2D, `MAX_2D_CROP_VOXELS`), and a side stops growing at the
    image's border. The sides aren't rounded.

    Args:
        shape_vox: The image's size (z, y, x).
        spacing_mm: Its voxels' size (z, y, x).
    """
    max_voxels = MAX_2D_CROP_VOXELS if shape_vox[0] == 1 else MAX_CROP_VOXELS
    spacing = np.array(spacing_mm, float)
    sides_mm = np.geomspace(spacing.min(), (shape_vox * spacing).max(), _NUM_TRIED_CROPS)
    crops_vox = np.clip(sides_mm[:, None] / spacing, 1, shape_vox)  # (crop, 3), growing
    is_small_enough = np.prod(crops_vox, axis=1) <= max_voxels
    widest: FloatArray = crops_vox[is_small_enough][-1]
    return widest


def choose_strides(
    crop_vox: ArrayLike, spacing_mm: ArrayLike, num_levels: int
) -> list[int | list[int]]:
    """Return the stride of each level of a U-Net: 2 for all axes, or 1 or 2 for each of z, y, x.

    As in nnU-Net, an axis is halved if it is long enough, and not much coarser than the finest.
    `crop_vox` and `spacing_mm` are (z, y, x).
    """
    sides_vox = np.array(crop_vox, float)
    spacing = np.array(spacing_mm, float)
    strides: list[int | list[int]] = []
    for _ in range(num_levels):
        is_long = sides_vox >= 2 * _MIN_SIDE_VOX
        finest_mm = spacing[is_long].min(initial=np.inf)
        is_halved = is_long & (spacing < _MAX_SPACING_RATIO * finest_mm)
        stride = np.where(is_halved, 2, 1)
        strides.append(2 if is_halved.all() else stride.tolist())
        sides_vox = sides_vox / stride
        spacing = spacing * stride
    return strides


def _choose_downsampling(samples: SampleStatistics) -> list[int]:
    """Return the factors (z, y, x) that make the median image as small as a crop may be."""
    median_vox = np.array(samples.median_vox)
    max_voxels = MAX_2D_CROP_VOXELS if median_vox[0] == 1 else MAX_CROP_VOXELS
    factors = np.ones(3, int)
    while np.prod(median_vox / factors) > _SIZE_TOLERANCE * max_voxels:
        is_long = median_vox / factors >= 2 * _MIN_SIDE_VOX
        spacing_mm = np.where(is_long, factors * samples.spacing_mm, np.inf)
        # The finest axes come first, so thick slices stay.
        factors += np.isclose(spacing_mm, spacing_mm.min(), rtol=0.01)
    return [int(factor) for factor in factors]


def _nearest_supported_crop(
    wanted_vox: FloatArray, shape_vox: IntArray, network: NetworkConfig
) -> IntArray:
    """Return the crop nearest to a wanted one that the network takes and the samples hold.

    All sizes are (z, y, x) [voxels]; `shape_vox` is the samples'.
    """
    divisors = np.array(network.for_crop(shape_vox.tolist()).crop_divisors())
    # Each side must be a multiple of its divisor.
    nearest_multiples = np.rint(wanted_vox / divisors)
    largest_fitting_multiples = shape_vox // divisors
    multiples = np.minimum(nearest_multiples, largest_fitting_multiples)
    crop_vox: IntArray = (np.maximum(multiples, 1) * divisors).astype(int)
    return crop_vox


def _choose_intensity(settings: TrainingConfig, window_width: float) -> IntensityConfig:
    """Return the block `intensity`; a shift or noise that is `auto` gets a share of the window."""
    intensity = settings.intensity
    if "intensity.max_shift_hu" in settings.auto:
        intensity = intensity.replace(max_shift_hu=round(_SHIFT_SHARE * window_width, 4))
    if "intensity.noise_hu" in settings.auto:
        intensity = intensity.replace(noise_hu=round(_NOISE_SHARE * window_width, 4))
    return intensity


def _choose_batch_size(settings: TrainingConfig) -> int:
    """Return how many crops have about `STEP_VOXELS` together; half as many for segmentation.

    The result is kept between `_MIN_BATCH_SIZE` and `_MAX_BATCH_SIZE`.
    """
    size = STEP_VOXELS // math.prod(settings.task.input_vox(settings.train_crop_vox))
    if settings.task.predicts_masks:
        size //= 2
    return min(max(size, _MIN_BATCH_SIZE), _MAX_BATCH_SIZE)
