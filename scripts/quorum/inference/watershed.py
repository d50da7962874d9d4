"""Turn the probabilities of borders and cores (`quorum.images.cores`) into separate objects.

Each core grows until it meets another, or the background: a watershed from markers (Meyer 1990,
doi 10.1016/1047-3203(90)90014-M). All classes grow together, and an object's voxels vote on its
class.
"""

import functools
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
import scipy  # loads its parts on first use
import SimpleITK as sitk

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.lesions import split_components
from quorum.images.mask import Mask
from quorum.inference.description import CoreRule, SegmenterDescription
from quorum.inference.objects import CONFIDENCE_DECIMALS, PredictedObject

_VOXEL = np.dtype([("index", np.int64), ("core", np.float32), ("structure", np.int16)])


class _Component(NamedTuple):
    """A connected component of the foreground. Its arrays (z, y, x) fill the mask's box."""

    mask: Mask
    core: FloatArray
    structures: IntArray


class Foreground:
    """The voxels of an image that lie in any object. It takes no memory for the background.

    Args:
        model: A model of instances or boxes.
        shape: The size of the image's grid.
        zoom: How many of that grid's voxels one of the network's is long, along z, y and x.
    """

    def __init__(
        self, model: SegmenterDescription, shape: tuple[int, ...], zoom: FloatArray
    ) -> None:
        self._model = model
        self._shape = shape
        self._zoom = zoom
        self._parts: list[Mask] = []
        self._voxels = [np.zeros(0, _VOXEL)]

    def add(self, structure: int, mask: Mask, core: FloatArray) -> None:
        """Add a class's voxels in a tile, given the probability of any core in the mask's box."""
        voxels = np.zeros(mask.num_voxels, _VOXEL)
        voxels["index"] = _flat_indices(mask)
        voxels["core"] = core[mask.inside]
        voxels["structure"] = structure
        self._parts.append(mask)
        self._voxels.append(voxels)

    def split(self, rule: CoreRule | None) -> list[PredictedObject]:
        """Return the objects, once all tiles are added. Without a rule, each component is one."""
        return [each for part in self._components for each in self._objects(part, rule)]

    @functools.cached_property
    def _components(self) -> list[_Component]:
        voxels = np.concatenate(self._voxels)
        voxels = voxels[voxels["index"].argsort()]
        indices = voxels["index"].copy()
        components = []
        for mask in split_components(Mask.merge(self._shape, self._parts)) if self._parts else []:
            in_box = np.zeros(mask.inside.shape, _VOXEL)
            in_box[mask.inside] = voxels[indices.searchsorted(_flat_indices(mask))]
            components.append(_Component(mask, in_box["core"], in_box["structure"]))
        return components

    def _objects(self, component: _Component, rule: CoreRule | None) -> Iterator[PredictedObject]:
        model = self._model
        numbers = component.mask.inside.astype(np.uint8)
        if rule:
            cores = scipy.ndimage.label(component.core > rule.min_probability)[0]
            is_large = np.bincount(cores.ravel()) >= rule.min_size_vox * self._zoom.prod()
            is_large[0] = False
            if is_large.sum() > 1:
                markers = (is_large.cumsum() * is_large)[cores]
                numbers = _grow(markers, component.core, component.mask.inside)
        for number, box in enumerate(scipy.ndimage.find_objects(numbers), start=1):
            inside = numbers[box] == number
            mask = component.mask.part(box, inside)
            if model.legend.object_kind == "boxes":
                mask = Mask.filled(mask.shape, mask.box)
            structure = int(np.bincount(component.structures[box][inside]).argmax())
            confidence = round(float(component.core[box][inside].max()), CONFIDENCE_DECIMALS)
            is_dropped = model.is_unsure(structure, confidence)
            yield PredictedObject(mask, model.structures[structure], confidence, is_dropped)


def _grow(markers: IntArray, core: FloatArray, inside: BoolArray) -> IntArray:
    """Return the marker that reaches each voxel (z, y, x) first; 0 outside."""
    basins = sitk.MorphologicalWatershedFromMarkers(
        sitk.GetImageFromArray(np.where(inside, -core, 1)),
        sitk.GetImageFromArray(markers.astype(np.uint32)),
        markWatershedLine=False,
    )
    numbers: IntArray = sitk.GetArrayViewFromImage(basins) * inside
    return numbers


def _flat_indices(mask: Mask) -> IntArray:
    voxels = np.argwhere(mask.inside) + [side.start for side in mask.box]
    return np.ravel_multi_index(tuple(voxels.T), mask.shape)
