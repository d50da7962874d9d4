"""Find the masses in any chest CT, with a model of the task `masses`."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from quorum.chest.lungs import LungCrop, read_lungs
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.core.logs import LOG
from quorum.images.geometry import Geometry, tight_box
from quorum.images.mask import Mask
from quorum.images.points import Point, rounded_point
from quorum.images.scans import Scan
from quorum_ct_reader.candidates.aorta import segment_aorta
from quorum_ct_reader.mass_components import mass_components
from quorum_ct_reader.models.metadata import MassMetadata
from quorum_ct_reader.models.network import Network

# ASSUME: if over two thirds of a mass are aorta, the thin parts of the rest are the fat around it.
# An opening by 4 mm removes them (choice, made on real aortas that were widened and bent).
_MOSTLY_AORTA = 2 / 3
_AORTIC_RIM_MM = 4.0


class Mass(NamedTuple):
    """An opacity where the network expects aerated lung. Arrays are (z, y, x), in its box."""

    image_hu: Array
    probability: FloatArray
    """It isn't calibrated."""
    mask: BoolArray
    geometry: Geometry

    @property
    def center_lps_mm(self) -> Point:
        """Its centroid."""
        return rounded_point(self.geometry.index_to_lps(np.argwhere(self.mask).mean(0)))


def find_masses(network: Network[MassMetadata], scan: Scan) -> list[Mass]:
    """Return the masses in a scan's lungs, the largest first. The aorta is no part of any.

    Raises:
        InputError: If the scan shows no lungs.
    """
    metadata = network.metadata
    crop = read_lungs(scan, metadata.spacing_mm)
    probability = network.predict_volume(crop.image_hu, metadata.shape_divisors)[0] * crop.coverage
    components = mass_components(probability, crop.lungs, metadata.spacing_mm)
    if components:
        probability *= _outside_aorta(components, crop.image_hu, metadata.spacing_mm)
        components = mass_components(probability, crop.lungs, metadata.spacing_mm)
    components.sort(key=lambda component: -component.num_voxels)
    return [_as_mass(component, probability, crop) for component in components]


def _outside_aorta(components: Sequence[Mask], image_hu: Array, spacing_mm: float) -> BoolArray:
    """Return the mask (z, y, x) of all components without the aorta. A tumour next to it stays."""
    aorta = segment_aorta(image_hu, spacing_mm)
    outside = np.zeros_like(aorta)
    for component in components:
        rest = component.inside & ~aorta[component.box]
        share = aorta[component.box][component.inside].mean()
        if share > _MOSTLY_AORTA:
            LOG.info("%.0f %% of a candidate for a mass are aorta, which isn't listed", 100 * share)
            rest = ndimage.binary_opening(rest, iterations=math.ceil(_AORTIC_RIM_MM / spacing_mm))
        outside[component.box] |= rest
    return outside


def _as_mass(component: Mask, probability: FloatArray, crop: LungCrop) -> Mass:
    """Cut a component out of the crop, and out of the network's map (z, y, x) of that crop."""
    mask = component.to_array()
    # With a margin, only a mass at the crop's edge counts as truncated.
    box = tight_box(mask, margin=1)
    geometry = crop.geometry.part([(side.start, side.stop) for side in box])
    return Mass(crop.image_hu[box], probability[box], mask[box], geometry)
