"""The distribution of a model's training images, and warnings for out-of-distribution images."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, Self, SupportsFloat, TypeAlias

import numpy as np
from pydantic import Field, NonNegativeFloat, PositiveFloat

from quorum.core.arrays import Array, BoolArray
from quorum.core.settings import Settings
from quorum.images.geometry import Geometry
from quorum.images.intensities import body_values, sorted_percentile
from quorum.images.legend import MAX_RESIZE_RATIO, Legend, Plane
from quorum.images.orientation import AXIAL, angle_deg

# ASSUME: an image is far from the training images if its field of view is twice as long as the
# longest, or half as long as the shortest. Without a spacing, size is scale, so less is (choice).
_MAX_EXTENT_RATIO = 2
MAX_PIXEL_EXTENT_RATIO = 1.5
# ASSUME: or if its voxels are three times as coarse as the network's, if it is tilted by 30 degrees
# more than any training image, or if its intensities are off by 0.3 of their range (choice).
_MAX_SPACING_RATIO = 3
_MAX_EXTRA_TILT_DEG = 30
_MAX_INTENSITY_SHIFT = 0.3
# ASSUME: of four or more training images, one or up to a tenth may be outliers (choice).
_MIN_IMAGES_FOR_OUTLIERS = 4
_MAX_OUTLIER_SHARE = 0.1
# ASSUME: an organ's size is implausible outside the prediction interval of a log-normal
# distribution, which holds all organs of 19 in 20 new patients (Bonferroni; Hahn and Meeker 1991).
_IMPLAUSIBLE_SHARE = 0.05
# ASSUME: the limits leave room beyond the training cases' range for a prediction's own error, with
# this standard deviation of the log size, but are at most 10 times beyond it (choice).
_LOG_SIZE_ERROR = 0.2
_MAX_SIZE_RATIO = 10
# ASSUME: a training case whose size is 3 times beyond the others' is an outlier (choice).
_OUTLIER_SIZE_RATIO = 3
_MAX_MEASURED_VOXELS = 1 << 18
_AXES = ("across its slices", "vertically in its plane", "horizontally in its plane")

_Lengths: TypeAlias = tuple[PositiveFloat, PositiveFloat, PositiveFloat]


class Intensities(NamedTuple):
    """One channel of one image, on the network's scale."""

    darkest: float
    median: float
    """Of what isn't dark background."""
    brightest: float

    @classmethod
    def of(cls, values: Array) -> Self:
        """Summarise a channel (z, y, x)."""
        step = int(np.cbrt(values.size / _MAX_MEASURED_VOXELS)) + 1
        darkest, body = body_values(values[::step, ::step, ::step])
        return cls(darkest, sorted_percentile(body, 50), sorted_percentile(body, 99.5))


class ChannelDomain(Settings):
    """One channel's `Intensities` over the training images."""

    darkest: tuple[float, float]
    """Lowest and highest."""
    median: tuple[float, float]
    """Lowest and highest."""
    width: NonNegativeFloat
    """The usual distance from the darkest to the brightest value."""

    @classmethod
    def of(cls, images: Sequence[Intensities]) -> Self:
        """Summarise one channel of several images."""
        darkest, median, brightest = np.array(images).T
        width = _rounded(np.median(brightest - darkest))
        margin = _MAX_INTENSITY_SHIFT * width
        return cls(
            darkest=_range(darkest[are_inliers(darkest, margin)]),
            median=_range(median[are_inliers(median, margin)]),
            width=width,
        )

    @classmethod
    def union(cls, domains: Sequence[Self]) -> Self:
        """Return the range that holds one channel of several runs."""
        return cls(
            darkest=_range([domain.darkest for domain in domains]),
            median=_range([domain.median for domain in domains]),
            width=max(domain.width for domain in domains),
        )


class StructureDomain(Settings):
    """One structure's masks, in the training cases that have it."""

    is_3d: bool
    """Whether its sizes are volumes, and not areas."""
    size_vox: tuple[PositiveFloat, PositiveFloat]
    """The smallest and the largest, without outliers."""
    plausible_vox: tuple[PositiveFloat, PositiveFloat]
    """The limits beyond which a size is far from these."""
    is_often_truncated: bool
    """Whether more cases than could be outliers have it at the image's border, or at a gap."""

    @classmethod
    def of(
        cls, sizes_vox: Array, are_truncated: BoolArray, *, num_organs: int, is_3d: bool
    ) -> Self:
        """Summarise one or more cases (case,), for a model with so many organs."""
        usual_vox = sizes_vox[are_inliers(np.log(sizes_vox), np.log(_OUTLIER_SIZE_RATIO))]
        return cls(
            is_3d=is_3d,
            size_vox=_range(usual_vox),
            plausible_vox=_range(_plausible_sizes(usual_vox, num_organs)),
            is_often_truncated=bool(are_truncated.sum() > _max_outliers(len(are_truncated))),
        )

    @classmethod
    def union(cls, domains: Sequence[Self]) -> Self:
        """Return the ranges that hold one structure of several runs."""
        return cls(
            is_3d=domains[0].is_3d,
            size_vox=_range([domain.size_vox for domain in domains]),
            plausible_vox=_range([domain.plausible_vox for domain in domains]),
            is_often_truncated=any(domain.is_often_truncated for domain in domains),
        )


class TrainingDomain(Settings):
    """The range of a model's training images, on its grid. It names none of them.

    Each range leaves out outliers: a few images that are far from all others.
    """

    min_extent_mm: _Lengths
    """The shortest field of view along z, y and x [mm]."""
    max_extent_mm: _Lengths
    """The longest."""
    max_tilt_deg: NonNegativeFloat
    """The largest angle between an image's axes and those of the data set's planes."""
    channels: tuple[ChannelDomain, ...]
    """The intensities of each channel."""
    structures: dict[str, StructureDomain] = Field(default_factory=dict)
    """Those that a fully labelled case has. A model of Quorum 2.1 has none."""

    @classmethod
    def of(
        cls, grids: Iterable[Geometry], images: Sequence[Sequence[Intensities]], legend: Legend
    ) -> Self:
        """Summarise the grids of the training samples, and each channel of some of their images."""
        measured = [(*_extent_mm(grid), _tilt_deg(grid, legend.planes)) for grid in grids]
        *sides_mm, tilts_deg = np.array(measured).T
        margin = np.log(_max_extent_ratio(legend))
        sides_mm = [side[are_inliers(np.log(side), margin)] for side in sides_mm]
        tilts_deg = tilts_deg[are_inliers(tilts_deg, _MAX_EXTRA_TILT_DEG)]
        return cls(
            min_extent_mm=_lengths(side.min() for side in sides_mm),
            max_extent_mm=_lengths(side.max() for side in sides_mm),
            max_tilt_deg=round(float(tilts_deg.max()), 1),
            channels=tuple(ChannelDomain.of(channel) for channel in zip(*images, strict=True)),
        )

    @classmethod
    def union(cls, domains: Sequence[Self]) -> Self:
        """Return the range that holds the training images of several runs of one experiment."""
        by_channel = zip(*(domain.channels for domain in domains), strict=True)
        by_structure = defaultdict(list)
        for domain in domains:
            for name, structure in domain.structures.items():
                by_structure[name].append(structure)
        return cls(
            min_extent_mm=_lengths(np.min([domain.min_extent_mm for domain in domains], axis=0)),
            max_extent_mm=_lengths(np.max([domain.max_extent_mm for domain in domains], axis=0)),
            max_tilt_deg=max(domain.max_tilt_deg for domain in domains),
            channels=tuple(ChannelDomain.union(channel) for channel in by_channel),
            structures={name: StructureDomain.union(runs) for name, runs in by_structure.items()},
        )


def domain_warnings(
    domain: TrainingDomain, legend: Legend, image: Array, grid: Geometry, native: Geometry
) -> tuple[str, ...]:
    """Return a sentence for each way in which an image is far from a model's training images.

    Args:
        domain: The distribution of the training images.
        legend: The model's legend.
        image: As the network sees it, (channel, z, y, x).
        grid: Its geometry.
        native: Its geometry before resampling, in the same orientation.
    """
    return (
        *_tilt_warnings(domain, legend, grid),
        *_extent_warnings(domain, legend, grid, native),
        *_spacing_warnings(grid, native),
        *_intensity_warnings(domain, legend, image),
    )


def are_inliers(values: Array, margin: float) -> BoolArray:
    """Return which values are within a margin of the range that is left without the outermost."""
    num_outermost = _max_outliers(len(values))
    lowest, highest = np.sort(values)[[num_outermost, -1 - num_outermost]]
    is_inlier: BoolArray = (lowest - margin <= values) & (values <= highest + margin)
    return is_inlier


def _max_outliers(num_images: int) -> int:
    if num_images < _MIN_IMAGES_FOR_OUTLIERS:
        return 0
    return max(1, int(_MAX_OUTLIER_SHARE * num_images))


def _plausible_sizes(sizes: Array, num_organs: int) -> Array:
    """Return the lowest and the highest size (2,) that aren't far from some sizes (case,)."""
    # The Snakefile imports this module, and may have no SciPy.
    from scipy import special

    logs = np.log(sizes)
    level = 1 - _IMPLAUSIBLE_SHARE / (2 * num_organs)
    half_width = np.inf
    if len(logs) > 1:
        quantile = special.stdtrit(len(logs) - 1, level)
        half_width = quantile * logs.std(ddof=1) * np.sqrt(1 + 1 / len(logs))
    ends = np.array([logs.min(), logs.max()])
    min_margin = special.ndtri(level) * _LOG_SIZE_ERROR
    margins = np.clip(half_width - abs(ends - logs.mean()), min_margin, np.log(_MAX_SIZE_RATIO))
    limits: Array = np.exp(ends + margins * [-1, 1])
    return limits


def _tilt_warnings(domain: TrainingDomain, legend: Legend, grid: Geometry) -> Iterator[str]:
    tilt_deg = _tilt_deg(grid, legend.planes)
    if legend.has_spacing is not False and tilt_deg > domain.max_tilt_deg + _MAX_EXTRA_TILT_DEG:
        yield (
            f"the image's axes are tilted by {tilt_deg:.0f} degrees against the model's, but "
            f"those of the usual training images by at most {domain.max_tilt_deg:.0f}"
        )


def _extent_warnings(
    domain: TrainingDomain, legend: Legend, grid: Geometry, native: Geometry
) -> Iterator[str]:
    unit, extent, remark = "mm", _extent_mm(grid), ""
    if legend.has_spacing is False:
        unit, extent = "pixels", np.array(native.shape)
        if not np.allclose(native.spacing_mm, 1):
            remark = "; it was resized to match them"
    # Of training images that were all resized, only the median size is known.
    max_ratio = MAX_RESIZE_RATIO if legend.common_size_px else _max_extent_ratio(legend)
    trained = "the median training image" if legend.common_size_px else "the training images"
    sides = zip(_AXES, extent, domain.min_extent_mm, domain.max_extent_mm, strict=True)
    for axis, length, shortest, longest in sides:
        if not shortest / max_ratio < length < longest * max_ratio:
            yield (
                f"the image measures {_format_number(length)} {unit} {axis}, but {trained} "
                f"{_format_range(shortest, longest)}{remark}"
            )


def _spacing_warnings(grid: Geometry, native: Geometry) -> Iterator[str]:
    ratios = np.where(np.greater(native.shape, 1), np.divide(native.spacing_mm, grid.spacing_mm), 0)
    if ratios.max() >= _MAX_SPACING_RATIO:
        axis = _AXES[ratios.argmax()]
        yield f"the image's resolution {axis} is {ratios.max():.1f} times as coarse as the model's"


def _intensity_warnings(domain: TrainingDomain, legend: Legend, image: Array) -> Iterator[str]:
    for number, (trained, values) in enumerate(zip(domain.channels, image, strict=False)):
        intensities = Intensities.of(values)
        margin = _MAX_INTENSITY_SHIFT * trained.width
        name = legend.channels[number].name if number < len(legend.channels) else number
        where = f" in the channel {name}" if len(image) > 1 else ""
        compared = {
            "darkest": (intensities.darkest, trained.darkest),
            "typical": (intensities.median, trained.median),
        }
        for kind, (value, (lowest, highest)) in compared.items():
            if not lowest - margin <= value <= highest + margin:
                yield (
                    f"the image's {kind} intensity{where} is {value:.0f} on the model's scale, "
                    f"but that of the training images is {_format_range(lowest, highest)}"
                )


def _max_extent_ratio(legend: Legend) -> float:
    return MAX_PIXEL_EXTENT_RATIO if legend.has_spacing is False else _MAX_EXTENT_RATIO


def _tilt_deg(grid: Geometry, planes: Sequence[Plane]) -> float:
    """Return the largest angle between an axis of a grid and that of the nearest plane."""
    return min(
        max(angle_deg(grid.vector(axis), vector) for axis, vector in enumerate(plane))
        for plane in planes or [AXIAL]
    )


def _extent_mm(grid: Geometry) -> Array:
    extent_mm: Array = np.multiply(grid.shape, grid.spacing_mm)
    return extent_mm


def _format_range(low: float, high: float) -> str:
    return " to ".join(dict.fromkeys(map(_format_number, (low, high))))


def _format_number(value: float) -> str:
    return f"{value:.0f}" if abs(value) >= 10 else f"{value:.2g}"


def _range(values: Sequence[tuple[float, float]] | Array) -> tuple[float, float]:
    return _rounded(np.min(values)), _rounded(np.max(values))


def _lengths(extent_mm: Iterable[SupportsFloat]) -> _Lengths:
    z_mm, y_mm, x_mm = map(_rounded, extent_mm)
    return z_mm, y_mm, x_mm


def _rounded(value: SupportsFloat) -> float:
    return float(f"{float(value):.4g}")
