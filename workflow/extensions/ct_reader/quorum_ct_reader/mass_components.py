"""Which parts of a network's map of masses count as masses."""

import numpy as np
from scipy import ndimage

from quorum.chest.lungs import bridge_gaps
from quorum.core.arrays import Array, BoolArray
from quorum.images.geometry import tight_box
from quorum.images.mask import Mask

# ASSUME: a mass is where the probability exceeds a half. It has the volume of a ball of 15 mm, and
# 30 % of it are within the lungs' convex hulls, or between them along z. These choices are from
# a trial on the tumours of the model card, and were fixed before the network was trained.
MASS_THRESHOLD = 0.5
MIN_MASS_MM = 15.0
MIN_LUNG_SHARE = 0.3


def mass_components(probability: Array, lungs: BoolArray, spacing_mm: float) -> list[Mask]:
    """Return the components of a map that are large enough for a mass, and are in the lungs.

    Args:
        probability: The network's map, (z, y, x).
        lungs: The lungs' convex hulls, (z, y, x).
        spacing_mm: The edge length of a voxel.
    """
    min_voxels = np.pi / 6 * (MIN_MASS_MM / spacing_mm) ** 3
    is_in_lungs = bridge_gaps(lungs)
    is_mass = probability > MASS_THRESHOLD
    around = tight_box(is_mass)
    labels = np.zeros(is_mass.shape, np.int32)
    labels[around], _ = ndimage.label(is_mass[around])
    components = []
    for label, box in enumerate(ndimage.find_objects(labels), start=1):
        mask = labels[box] == label
        if mask.sum() >= min_voxels and is_in_lungs[box][mask].mean() >= MIN_LUNG_SHARE:
            components.append(Mask(labels.shape, box, mask))
    return components
