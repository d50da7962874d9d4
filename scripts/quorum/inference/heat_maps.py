"""A classifier's heat maps on a whole image: how they are joined, explained and written.

A *lesion map* is a linear probe's. Its scale is the same in all images, with 1 for the peak of a
typical training lesion. Any other network's map is divided by its own maximum.
"""

import functools
from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np
import scipy  # loads its parts on first use
from markupsafe import Markup, escape
from PIL import Image

from quorum.core.arrays import FloatArray, IntArray, paste
from quorum.core.files import safe_file_name
from quorum.images.image_files import write_raster, write_raster_image, write_volume
from quorum.images.mask import Mask
from quorum.images.shareable import shareable
from quorum.inference.description import MIN_MAP_AUROC, ClassifierDescription
from quorum.inference.preparation import NewImage
from quorum.names.findings import NO_FINDING
from quorum.pages.heat_colors import color_scale, draw_color_scale, overlay
from quorum.pages.pictures import display_levels

HOT_REGION = "heat map, at half of its maximum"
"""The name of a classifier's contour on the page."""

LESION_MAP_MEANING = (
    "The heat map shows how much each place looks like a lesion, as learned from the classes "
    "alone. It doesn’t show how severe a lesion is. The probability combines two regressions: one "
    "on the map’s hottest places, and one on the whole image. So the map explains only a part "
    "of the probability."
)

_TOP_OF_LESION_SCALE = 1.5
_MIN_PROBABILITY = 1e-30


def mapped_outputs(model: ClassifierDescription, explained: int) -> list[int]:
    """Return the outputs that get a map: all findings, or else only the explained class."""
    if not model.has_findings:
        return [explained]
    names = enumerate(model.classes)
    return [
        output for output, name in names if output == explained or not NO_FINDING.fullmatch(name)
    ]


def join_windows(
    maps: Iterable[FloatArray], starts: IntArray, crop_vox: Sequence[int], shape_vox: Sequence[int]
) -> FloatArray:
    """Return an image's smooth map (z, y, x): at each voxel the highest of its windows', or 0.

    Args:
        maps: Each window's (z, y, x), at any resolution.
        starts: Their first voxels (window, 3), from `window_starts`.
        crop_vox: Their size.
        shape_vox: The image's.
    """
    joined = np.zeros(shape_vox, np.float32)
    for start, coarse in zip(starts, maps, strict=True):
        region = joined[*map(slice, start.clip(min=0), start + crop_vox)]
        in_region = paste(_enlarged(coarse, crop_vox), start.clip(max=0), region.shape)
        np.maximum(region, in_region, out=region)
    return joined


def window_weights(probabilities: FloatArray) -> list[float]:
    """Return what the windows' maps count with, unless they are lesion maps, given (window,)."""
    positive = probabilities.clip(min=_MIN_PROBABILITY)
    return list(map(float, positive / positive.max()))


def hot_region(heat: FloatArray) -> Mask:
    """Return where a map (z, y, x) is above half of its maximum."""
    return Mask.of(heat > heat.max() / 2)


def top_of_scale(model: ClassifierDescription) -> float:
    """Return the value of a model's maps that gets the brightest colour."""
    return _TOP_OF_LESION_SCALE if model.has_lesion_maps else 1


def describe_heat_maps(model: ClassifierDescription) -> Markup:
    """Return what a model's maps show, with their colour scale, for a paragraph."""
    withheld = " ".join(describe_withheld_maps(model))
    if len(model.withheld_maps) == len(model.classes):
        return escape(withheld)
    meaning = (
        "The heat map shows which places raise the probability of its class. "
        "These needn’t be the lesion."
    )
    unit = "1 is each map’s own maximum"
    if model.has_lesion_maps:
        meaning, unit = LESION_MAP_MEANING, "1 is the peak of a typical training lesion"
    scale = color_scale(top_of_scale(model))
    return Markup("{} Scale: {}, where {}. {}").format(meaning, scale, unit, withheld).strip()


def describe_withheld_maps(model: ClassifierDescription) -> list[str]:
    """Return why each of a model's maps that has found nothing isn't shown."""
    reasons = []
    for name, auroc in model.withheld_maps.items():
        fault = f"hardly separates the classes (AUROC {auroc:.2f}, where {MIN_MAP_AUROC} is needed)"
        if auroc >= MIN_MAP_AUROC:
            fault = (
                f"reaches an AUROC of {auroc:.2f}, but with too few patients to rule out chance, "
                "or from other places in each fold"
            )
        reasons.append(
            f"There is no heat map{f' of {name}' if model.has_findings else ''}, because it would "
            f"point at arbitrary places: in a cross-validation, its detector {fault}."
        )
    return list(dict.fromkeys(reasons))


def write_heat_map(
    folder: Path, image: NewImage, heat: FloatArray, class_name: str, top: float
) -> None:
    """Write a map (z, y, x) on the image's grid: as NIfTI, or in 2D as TIFF and as a picture.

    The picture shows it on the image, whose burned-in text is covered, in colours up to `top`.
    """
    folder.mkdir(exist_ok=True)
    name = safe_file_name(f"{image.case.name}_{class_name}")
    if image.suffix != ".png":
        write_volume(folder / f"{name}.nii.gz", heat, image.original.geometry, "heat map")
        return
    write_raster(folder / f"{name}.tif", heat.astype(np.float32), image.original.geometry)
    shown = shareable(np.nan_to_num(image.original.values))
    shares = heat * ~shown.bars / top
    picture = Image.fromarray(overlay(display_levels(shown.values), shares)[0])
    draw_color_scale(picture, top)
    write_raster_image(folder / f"{name}.png", picture)


def _enlarged(values: FloatArray, shape_vox: Sequence[int]) -> FloatArray:
    """Return a map in another size, by cubic splines. Axis by axis is far quicker than at once."""
    for side in shape_vox:
        # This moves the first axis to the end.
        values = np.tensordot(values, _spline_weights(len(values), side), axes=(0, 0))
    return values


@functools.cache
def _spline_weights(old_side: int, new_side: int) -> FloatArray:
    units = np.eye(old_side, dtype=np.float32)
    if old_side == new_side:
        return units
    weights: FloatArray = scipy.ndimage.zoom(
        units, (1, new_side / old_side), mode="reflect", grid_mode=True
    )
    return weights
