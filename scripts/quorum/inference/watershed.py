"""Turn the probabilities of borders and cores (`quorum.images.cores`) into separate objects.

Each core grows until it meets another, or the background: a watershed from markers (Meyer 1990,
doi 10.1016/1047-3203(90)90014-M). A core only grows into another class where no core of that class
gets first, and an object's voxels vote on its class. A connected component without a core is an
object too, but its confidence is low.
"""

import functools
from collections.abc import Iterator

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.images.instances import PredictedObject
from quorum.images.itk import import_itk
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.inference.description import CoreRule, SegmenterDescription
from quorum.inference.objects import CONFIDENCE_DECIMALS

# Along a border, a core's probability is all but 0. Rounded, it is flooded by distance there.
# Otherwise the faintest slope would lead a small object around its large neighbour's rim.
_FLOOD_DECIMALS = 1
# Objects lie at heights from -1 to 0. ITK takes no mask, so the background is a plateau that is
# flooded last. A ridge between classes keeps a small object out of a large one's wide border.
_RIDGE_HEIGHT = 0.5
_BACKGROUND_HEIGHT = 1

_VALUES = np.dtype([("probability", np.float32), ("core", np.float32), ("structure", np.int16)])


class Foreground:
    """The voxels of an image that lie in any object, collected tile by tile.

    Only these have their values kept, and only one connected component is flooded at a time.

    Args:
        model: A model of instances or boxes.
        shape: The size of the image's grid.
        scale: How many of that grid's voxels are in one of the network's.
    """

    def __init__(self, model: SegmenterDescription, shape: tuple[int, ...], scale: float) -> None:
        self._model = model
        self._shape = shape
        self._scale = scale
        self._parts: list[Mask] = []
        self._values: list[Array] = []

    def add(self, structure: int, mask: Mask, probability: FloatArray, core: FloatArray) -> None:
        """Add a class's voxels in a tile, with its probability and any core's in the mask's box."""
        values = np.empty(mask.num_voxels, _VALUES)
        values["probability"] = probability[mask.inside]
        values["core"] = core[mask.inside]
        values["structure"] = structure
        self._parts.append(mask.tightened())
        self._values.append(values)

    def split(self, rule: CoreRule | None) -> list[PredictedObject]:
        """Return the objects, once all tiles are added. Without a rule, each component is one."""
        return [each for part in self._components for each in self._objects(*part, rule)]

    @functools.cached_property
    def _components(self) -> list[tuple[Mask, Array]]:
        """Each connected component, with the values of its voxels."""
        if not any(map(len, self._values)):
            return []
        indices = np.concatenate(list(map(_flat_indices, self._parts)))
        values = np.concatenate(self._values)[indices.argsort()]
        indices.sort()
        masks = split_components(Mask.merge(self._shape, self._parts))
        return [(mask, values[indices.searchsorted(_flat_indices(mask))]) for mask in masks]

    def _objects(
        self, component: Mask, values: Array, rule: CoreRule | None
    ) -> Iterator[PredictedObject]:
        model = self._model
        in_box = np.zeros(component.inside.shape, _VALUES)
        in_box[component.inside] = values
        numbers: IntArray = component.inside.view(np.uint8)
        if rule:
            numbers = self._grow_cores(in_box, component.inside, rule)
        for number, box in enumerate(scipy.ndimage.find_objects(numbers), start=1):
            mask = component.part(box, numbers[box] == number)
            voxels = in_box[box][mask.inside]
            structure = int(np.bincount(voxels["structure"]).argmax())
            confidence = _confidence(voxels["probability"], voxels["core"])
            yield PredictedObject(
                mask if model.has_masks else Mask.filled(mask.shape, mask.box),
                model.structures[structure],
                confidence,
                is_dropped=model.is_unsure(structure, confidence),
            )

    def _grow_cores(self, values: Array, inside: BoolArray, rule: CoreRule) -> IntArray:
        """Return a component's objects (z, y, x), numbered from 1 without gaps."""
        cores = scipy.ndimage.label(values["core"] > rule.min_probability)[0]
        is_marker = np.bincount(cores[inside]) >= rule.min_size_vox * self._scale
        is_marker[0] = False
        if is_marker.sum() < 2:
            return inside.view(np.uint8)
        heights = -values["core"].round(_FLOOD_DECIMALS)
        heights[_is_between_classes(values["structure"], inside)] = _RIDGE_HEIGHT
        heights[~inside] = _BACKGROUND_HEIGHT
        sitk = import_itk()
        basins = sitk.MorphologicalWatershedFromMarkers(
            sitk.GetImageFromArray(heights),
            sitk.GetImageFromArray((is_marker.cumsum(dtype=np.uint32) * is_marker)[cores]),
            markWatershedLine=False,
        )
        numbers: IntArray = sitk.GetArrayViewFromImage(basins) * inside
        return numbers


def _is_between_classes(structures: IntArray, inside: BoolArray) -> BoolArray:
    """Return which voxels (z, y, x) have more than one class in their neighbourhood."""
    highest = scipy.ndimage.maximum_filter(np.where(inside, structures, 0), size=3)
    lowest = scipy.ndimage.minimum_filter(np.where(inside, structures, structures.max()), size=3)
    is_between: BoolArray = highest > lowest
    return is_between


def _confidence(probability: FloatArray, core: FloatArray) -> float:
    """Return the mean probability of an object's voxels, times that of its core.

    In the second mean, each voxel counts by that probability. The product ranked objects better
    than the peak, which saturates (tuned on a quarter of MoNuSeg's and BCCD's training images).
    """
    of_core = np.average(core, weights=core) if core.any() else 0
    return min(round(float(probability.mean() * of_core), CONFIDENCE_DECIMALS), 1.0)


def _flat_indices(mask: Mask) -> IntArray:
    sides = zip(mask.inside.nonzero(), mask.box, strict=True)
    voxels = [indices + side.start for indices, side in sides]
    return np.asarray(np.ravel_multi_index(voxels, mask.shape))
