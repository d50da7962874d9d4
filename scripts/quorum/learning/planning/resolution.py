"""Choose the voxel size of the samples: as coarse as the budget needs, and the structures allow."""

import math
import statistics
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from quorum.config.planned import GPU_BUDGET
from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped
from quorum.data.samples.context import ReadContext
from quorum.data.samples.fields import has_target
from quorum.data.samples.grid import reorient, with_cores
from quorum.data.samples.sample import ImageSize, ListedSample
from quorum.data.samples.source import SourceConfig
from quorum.data.splits.split import never_trained_parts
from quorum.images.label_map import LabelMap
from quorum.images.legend import MAX_RESIZE_RATIO, MIN_ATLAS_STRUCTURES
from quorum.images.orientation import THICK_SLICES_RATIO, are_slices_thick, find_orientation
from quorum.learning.networks.blocks.settings import DINOV2_PATCH_PX
from quorum.learning.planning.costs import affordable_crop_voxels, affordable_voxels, probed_voxels
from quorum.learning.planning.fingerprint import (
    MIN_LESION_DIAMETER_VOX,
    StructureFingerprint,
    measure_structures,
    spread_out,
)

# ASSUME: across thick slices, the spacing is this percentile of the images' (nnU-Net).
_THICK_SLICES_PERCENTILE = 10
# ASSUME: the typical structure must stay this many voxels thick to be outlined well, and the
# thinnest this many to be learned at all.
_MIN_TYPICAL_THICKNESS_VOX = 5
_MIN_THICKNESS_VOX = 2
# ASSUME: a crop should hold an organ, and within a slice as much again around it, unless that
# leaves the typical structure thinner than this.
_CONTEXT_IN_SLICES = 2
_MIN_THICKNESS_FOR_CONTEXT_VOX = 8
# ASSUME: an atlas' structures differ mostly in their place, so a crop should span this share of
# their region along each axis. For that, this share of them may get too thin (choice).
_ATLAS_CONTEXT_SHARE = 0.5
_MAX_THIN_SHARE = 0.1
# ASSUME: for thin structures, images may have this many times the voxels that the budget affords.
_MAX_VOLUME_EXCESS = 8
_MAX_2D_EXCESS = 64
_NEARLY_ALL_PERCENT = 95
# A spacing that is hardly finer than the chosen one is no advice.
_SIMILAR_SPACING_RATIO = 0.9
# At their own resolution, images are slow to read; this many give a structure's thickness.
_NUM_READ_CASES = 12
_SPACING_DECIMALS = 4


class Resolution(NamedTuple):
    """The grid of the samples, and in words how it was chosen."""

    spacing_mm: tuple[float, ...]
    """Along z, y and x."""
    reason: str
    common_size_px: tuple[int, int] | None = None
    """As in `Legend`."""
    needed_spacings_mm: dict[str, float] | None = None
    """As in `DataSetDescription`."""


def plan_resolution(
    source: SourceConfig,
    listed: Sequence[ListedSample],
    sizes: Mapping[str, ImageSize],
    budget: float | None,
    *,
    has_linear_probe: bool = False,
) -> Resolution:
    """Return `choose_resolution` for the samples that the data set's own split doesn't hold out.

    It reads some of the segmented samples to measure their structures, unless they are yet to be
    downloaded.

    Args:
        source: The data set.
        listed: Its usable samples.
        sizes: Their sizes, by their ids.
        budget: As in `TrainingConfig`.
        has_linear_probe: Whether an experiment is a linear probe, which affords finer images.
    """
    held_out = never_trained_parts(sample.published_part for sample in listed)
    training = [sample for sample in listed if sample.published_part not in held_out] or listed
    training_sizes = [sizes[sample.sample_id] for sample in training]
    if has_target(source.sample_fields()):
        spacings_mm = np.array([size.spacing_mm for size in training_sizes])
        reason = f"the median; none is resampled, and the images have {_spacing_range(spacings_mm)}"
        return Resolution(_rounded(np.median(spacings_mm, axis=0)), reason)
    if source.downloaded_collection:
        chosen = choose_resolution(training_sizes, (), budget)
        return chosen._replace(reason=f"{chosen.reason}, as far as is known before the download")
    segmented = [sample for sample in training if not sample.is_unsegmented]
    masks = _read_masks(source, spread_out(segmented, _NUM_READ_CASES))
    legend = source.legend()
    names = source.structure_names()
    structures = measure_structures(masks, names, legend.lesions, legend.object_kind)
    chosen = choose_resolution(
        training_sizes, structures or None, budget, has_linear_probe=has_linear_probe
    )
    return chosen._replace(needed_spacings_mm=_needed_spacings(structures, training_sizes, chosen))


def choose_resolution(
    sizes: Sequence[ImageSize],
    structures: Sequence[StructureFingerprint] | None,
    budget: float | None,
    *,
    has_linear_probe: bool = False,
) -> Resolution:
    """Choose one voxel size for all images of a data set.

    It starts from nnU-Net's choice, the median. Large images are then coarsened until the budget
    affords them and a crop holds an organ, but only while the structures stay a few voxels thick.
    An atlas may be coarsened further, at the cost of its thinnest structures, but not of lesions.

    Args:
        sizes: The size and spacing of each training image. Raster images have a spacing of 1.
        structures: The fingerprints of those that were measured; None if the images are only
            classified.
        budget: As in `TrainingConfig`; None to keep the resolution of segmented images.
        has_linear_probe: Whether an experiment is a linear probe, which affords finer images.
    """
    chosen = _fit_to_budget(sizes, structures, budget, has_linear_probe=has_linear_probe)
    is_2d = all(size.shape_vox[0] == 1 for size in sizes)
    if not structures or is_2d or budget is None or budget >= GPU_BUDGET:
        return chosen
    return _with_atlas_context(chosen, sizes, structures, budget)


def _fit_to_budget(
    sizes: Sequence[ImageSize],
    structures: Sequence[StructureFingerprint] | None,
    budget: float | None,
    *,
    has_linear_probe: bool,
) -> Resolution:
    shapes_vox = np.array([size.shape_vox for size in sizes])
    spacings_mm = np.array([size.spacing_mm for size in sizes])
    finest_mm = np.median(spacings_mm, axis=0)
    if budget is None or budget >= GPU_BUDGET:
        finest_mm = _with_thinner_slices(finest_mm, shapes_vox, spacings_mm)
    extent_mm = np.median(shapes_vox * spacings_mm, axis=0)
    is_2d = bool((shapes_vox[:, 0] == 1).all())
    originals = f"the images have {_spacing_range(spacings_mm)}"

    is_segmented = structures is not None
    structures = structures or ()
    wanted_voxels = affordable_voxels(budget or 1, is_2d=is_2d, is_segmented=is_segmented)
    if has_linear_probe and not is_segmented:
        wanted_voxels = probed_voxels(budget or 1, is_2d=is_2d)
    affordable_mm = _coarsened(finest_mm, extent_mm, wanted_voxels)
    why_coarse = "coarsened to fit the budget"
    if budget is not None and budget < GPU_BUDGET and not is_2d:
        context_mm = _spacing_for_context(structures, affordable_mm, budget)
        if context_mm > affordable_mm.min():
            affordable_mm = np.maximum(affordable_mm, context_mm)
            why_coarse = "coarsened until a crop holds the largest organ"
    if (budget is None and is_segmented) or np.array_equal(affordable_mm, finest_mm):
        return Resolution(_rounded(finest_mm), f"the median, as in nnU-Net; {originals}")

    is_coarsened = affordable_mm > finest_mm
    thinnest_mm = {
        structure.name: np.array(structure.thickness_mm)[is_coarsened].min()
        for structure in structures
    }
    limit_mm = _coarsest_spacing(list(thinnest_mm.values()))
    small_lesions_mm = {
        structure.name: structure.lesions.small_diameter_mm
        for structure in structures
        if structure.lesions
    }
    lesion_limit_mm = min(small_lesions_mm.values(), default=math.inf) / MIN_LESION_DIAMETER_VOX
    if min(limit_mm, lesion_limit_mm) < affordable_mm[is_coarsened].max():
        excess = _MAX_2D_EXCESS if is_2d else _MAX_VOLUME_EXCESS
        spacing_mm = np.maximum(
            _coarsened(finest_mm, extent_mm, excess * wanted_voxels),
            np.where(is_coarsened, min(limit_mm, lesion_limit_mm), 0),
        )
        are_lesions_limiting = lesion_limit_mm < limit_mm
        widths_mm = small_lesions_mm if are_lesions_limiting else thinnest_mm
        thinnest = min(widths_mm, key=widths_mm.__getitem__)
        width_vox = widths_mm[thinnest] / spacing_mm[is_coarsened].max()
        subject = "whose small lesions are" if are_lesions_limiting else "which is"
        reason = f"kept fine for {thinnest}, {subject} then {width_vox:.1f} voxels thick"
        return Resolution(_rounded(spacing_mm), f"{reason}; {originals}")

    are_raster_images = is_2d and bool((spacings_mm == 1).all())
    if are_raster_images and _have_similar_sizes(shapes_vox):
        return _common_size(extent_mm, affordable_mm)
    return Resolution(_rounded(affordable_mm), f"{why_coarse}; {originals}")


def _with_atlas_context(
    chosen: Resolution,
    sizes: Sequence[ImageSize],
    structures: Sequence[StructureFingerprint],
    budget: float,
) -> Resolution:
    """Coarsen the volumes of an atlas until a crop shows where it is. Other data sets stay."""
    anatomy = [structure for structure in structures if not structure.lesions]
    if len(anatomy) < MIN_ATLAS_STRUCTURES:
        return chosen
    image_mm = np.median([np.multiply(*size) for size in sizes], axis=0)
    centers_mm = np.array([structure.offset for structure in anatomy]) * image_mm
    radii_mm = np.array([structure.extent_mm for structure in anatomy]) / 2
    region_mm = (centers_mm + radii_mm).max(axis=0) - (centers_mm - radii_mm).min(axis=0)
    is_by_slice = are_slices_thick(np.array(chosen.spacing_mm))
    wanted_mm = _ATLAS_CONTEXT_SHARE * (region_mm[1:] if is_by_slice else region_mm)
    crop_voxels = affordable_crop_voxels(budget, is_2d=is_by_slice)
    context_mm = (wanted_mm.prod() / crop_voxels) ** (1 / len(wanted_mm))

    allowed_mm = np.array([_allowed_spacing(structure) for structure in anatomy])
    limits_mm = [_allowed_spacing(structure) for structure in structures if structure.lesions]
    step_mm = min(context_mm, np.quantile(allowed_mm, _MAX_THIN_SHARE, method="lower"), *limits_mm)
    if step_mm <= min(chosen.spacing_mm):
        return chosen
    reason = (
        f"coarsened so that a crop shows enough to tell {len(anatomy)} structures apart, of which "
        f"{np.sum(allowed_mm < step_mm)} are then less than {_MIN_THICKNESS_VOX} voxels thick; "
        f"the images have {_spacing_range(np.array([size.spacing_mm for size in sizes]))}"
    )
    return Resolution(_rounded(np.maximum(chosen.spacing_mm, step_mm)), reason)


def _allowed_spacing(structure: StructureFingerprint) -> float:
    """Return the largest spacing [mm] at which a structure, and its small lesions, survive."""
    lesion_mm = structure.lesions.small_diameter_mm if structure.lesions else math.inf
    thickness_mm = min(structure.thickness_mm)
    return min(thickness_mm / _MIN_THICKNESS_VOX, lesion_mm / MIN_LESION_DIAMETER_VOX)


def _needed_spacings(
    structures: Sequence[StructureFingerprint], sizes: Sequence[ImageSize], chosen: Resolution
) -> dict[str, float]:
    """Return the spacing [mm] that each structure would need for which `chosen` is too coarse."""
    finest_mm = min(min(size.spacing_mm) for size in sizes)
    needed_mm = {each.name: max(_allowed_spacing(each), finest_mm) for each in structures}
    return {
        name: float(f"{step_mm:.2g}")
        for name, step_mm in needed_mm.items()
        if step_mm < _SIMILAR_SPACING_RATIO * min(chosen.spacing_mm)
    }


def _coarsest_spacing(thicknesses_mm: Sequence[float]) -> float:
    """Return the largest spacing [mm] that structures of these thicknesses allow."""
    if not thicknesses_mm:
        return math.inf
    # A structure loses Dice in proportion to spacing / thickness, so their mean Dice depends on the
    # harmonic mean. One thin structure among many thus doesn't take the others' context and steps.
    typical_mm = statistics.harmonic_mean(thicknesses_mm)
    return min(typical_mm / _MIN_TYPICAL_THICKNESS_VOX, min(thicknesses_mm) / _MIN_THICKNESS_VOX)


def _spacing_for_context(
    structures: Sequence[StructureFingerprint], spacing_mm: FloatArray, budget: float
) -> float:
    """Return the spacing [mm] at which a crop holds the largest organ; 0 if there is none."""
    organs = [structure for structure in structures if structure.is_single_organ]
    if not organs:
        return 0.0
    if are_slices_thick(spacing_mm):
        side_vox = math.sqrt(affordable_crop_voxels(budget, is_2d=True))
        side_mm = _CONTEXT_IN_SLICES * max(max(organ.extent_mm[1:]) for organ in organs)
    else:
        side_vox = math.cbrt(affordable_crop_voxels(budget, is_2d=False))
        side_mm = max(max(organ.extent_mm) for organ in organs)
    thicknesses_mm = [min(structure.thickness_mm[1:]) for structure in structures]
    typical_mm = statistics.harmonic_mean(thicknesses_mm)
    return min(side_mm / side_vox, typical_mm / _MIN_THICKNESS_FOR_CONTEXT_VOX)


def _read_masks(
    source: SourceConfig, listed: Sequence[ListedSample]
) -> Iterator[tuple[LabelMap, Sequence[float]]]:
    """Yield the masks of samples with their spacing, one at a time."""
    legend = source.legend()
    for entry in listed:
        try:
            sample = source.read_sample(entry, ReadContext())
        except Dropped:
            # The rule make_samples counts it, with its reason.
            continue
        sample = reorient(sample, find_orientation(sample.grid, legend.planes))
        if sample.instances:
            sample = with_cores(sample, sample, legend)
        if (sparse_masks := sample.sparse_masks) and not legend.object_kind:
            yield sparse_masks.completed(sample.spacing_mm), sample.spacing_mm
        elif sample.masks is not None:
            yield sample.masks, sample.spacing_mm


def _with_thinner_slices(
    median_mm: FloatArray, shapes_vox: FloatArray, spacings_mm: FloatArray
) -> FloatArray:
    """Return the median spacing (z, y, x), but a finer one across thick slices, as nnU-Net does.

    That serves a 3D network. The other two arguments have a row (z, y, x) per image.
    """
    shape_vox = np.median(shapes_vox, axis=0)
    coarsest = int(np.argmax(median_mm))
    in_plane_mm = np.delete(median_mm, coarsest).max()
    has_thick_slices = median_mm[coarsest] > THICK_SLICES_RATIO * in_plane_mm
    has_few_slices = shape_vox[coarsest] * THICK_SLICES_RATIO < np.delete(shape_vox, coarsest).min()
    spacing_mm = median_mm.copy()
    if has_thick_slices and has_few_slices:
        thin_slices_mm = np.percentile(spacings_mm[:, coarsest], _THICK_SLICES_PERCENTILE)
        spacing_mm[coarsest] = max(thin_slices_mm, in_plane_mm)
    return spacing_mm


def _coarsened(spacing_mm: FloatArray, extent_mm: FloatArray, max_voxels: float) -> FloatArray:
    """Return the spacing at which an image has at most `max_voxels`. The finest axes grow first."""
    coarse_mm = spacing_mm.copy()
    is_growing = np.rint(extent_mm / spacing_mm) > 1
    while is_growing.any() and np.prod(extent_mm / spacing_mm) > max_voxels:
        # The spacing that all growing axes would share. An axis that is coarser already stays.
        num_fixed_voxels = np.prod((extent_mm / spacing_mm)[~is_growing])
        volume_per_voxel = np.prod(extent_mm[is_growing]) * num_fixed_voxels / max_voxels
        shared_mm = volume_per_voxel ** (1 / is_growing.sum())
        if (spacing_mm[is_growing] <= shared_mm).all():
            coarse_mm[is_growing] = shared_mm
            break
        is_growing &= spacing_mm <= shared_mm
    return coarse_mm


def _have_similar_sizes(shapes_vox: FloatArray) -> bool:
    """Return whether resizing 2D images (n, 3) to one size keeps scale and shape plausible."""
    ratios = shapes_vox / np.median(shapes_vox, axis=0)
    return bool(
        np.percentile(np.maximum(ratios, 1 / ratios)[:, 1:], _NEARLY_ALL_PERCENT)
        <= MAX_RESIZE_RATIO
    )


def _common_size(median_px: FloatArray, spacing_px: FloatArray) -> Resolution:
    """Return the grid on which all 2D images are equally large, and a whole number of patches."""
    num_patches = np.rint(median_px[1:] / spacing_px[1:] / DINOV2_PATCH_PX).clip(min=1)
    sides_px = num_patches * DINOV2_PATCH_PX
    height, width = (round(side) for side in median_px[1:])
    reason = (
        f"every image is resized to {sides_px[0]:.0f} x {sides_px[1]:.0f}, to be seen whole; "
        f"lengths are in pixels of the median image, {height} x {width}"
    )
    return Resolution(_rounded([1, *((height, width) / sides_px)]), reason, (height, width))


def _rounded(spacing_mm: ArrayLike) -> tuple[float, ...]:
    """Round a spacing. That of a microscope keeps as many digits as that of a scanner."""
    return tuple(
        round(float(step_mm), _SPACING_DECIMALS + max(0, int(-math.log10(step_mm))))
        for step_mm in np.asarray(spacing_mm)
    )


def _spacing_range(spacings_mm: FloatArray) -> str:
    """Return spacings (images, 3) as text, such as `1 x 0.5 x 0.5 to 5 x 0.8 x 0.8`."""
    finest = " x ".join(f"{step:.3g}" for step in spacings_mm.min(axis=0))
    coarsest = " x ".join(f"{step:.3g}" for step in spacings_mm.max(axis=0))
    return finest if finest == coarsest else f"{finest} to {coarsest}"
