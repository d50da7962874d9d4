"""Keep only the largest component of some structures, and account for what that removes.

Source: Isensee 2021, nnU-Net (doi 10.1038/s41592-020-01008-z).
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.images.label_map import LabelMap, LabelMapBuilder
from quorum.images.mask import Mask

# ASSUME: losing a tenth of a structure is more than a stray speck, and needs a look (choice).
_LARGE_SHARE = 0.1
_MM3_PER_ML = 1000


@dataclass(frozen=True)
class SizeUnit:
    """How sizes on an image's grid are put into words."""

    is_3d: bool
    voxel_mm3: float | None = None
    """The volume of a voxel; None in 2D, or if the spacing is unknown."""

    def volume_ml(self, num_voxels: int) -> float | None:
        """Return the volume of so many voxels, if it is known."""
        return None if self.voxel_mm3 is None else num_voxels * self.voxel_mm3 / _MM3_PER_ML

    def describe(self, num_voxels: int) -> str:
        """Return a size such as `1.52 ml`, or else such as `1,520 pixels`."""
        volume_ml = self.volume_ml(num_voxels)
        if volume_ml is None:
            return f"{num_voxels:,} {'voxels' if self.is_3d else 'pixels'}"
        if volume_ml * _MM3_PER_ML < 1:
            return f"{volume_ml * _MM3_PER_ML:.2g} mm³"
        return f"{volume_ml:,.0f} ml" if volume_ml >= 100 else f"{volume_ml:.3g} ml"


@dataclass(frozen=True)
class Removal:
    """What post-processing took from one structure in one image."""

    structure: str
    num_components: int
    num_voxels: int
    share: float
    """Of the voxels that were predicted for the structure, from 0 to 1."""

    @property
    def is_large(self) -> bool:
        """Whether it may be a real finding, such as a second tumour, so the case is doubtful."""
        return self.share >= _LARGE_SHARE

    def describe(self, unit: SizeUnit) -> str:
        """Return a sentence without a full stop, for the console, tables and pages."""
        pieces = "1 piece" if self.num_components == 1 else f"{self.num_components} pieces"
        return (
            f"post-processing removed {unit.describe(self.num_voxels)} of {self.structure} "
            f"({pieces}, {100 * self.share:.2g} % of it), and kept only its largest piece"
        )


def keep_largest_components(
    masks: LabelMap, structures: Sequence[str], chosen: Collection[str]
) -> tuple[LabelMap, list[Removal]]:
    """Return masks in which some structures have only their largest component, and the removals.

    Args:
        masks: One reader's masks, such as a model's.
        structures: Their names, in the order of the map's table.
        chosen: The names of those to reduce.
    """
    if not chosen:
        return masks, []
    builder = LabelMapBuilder(masks.shape, masks.num_structures)
    removals = []
    for number, name in enumerate(structures):
        mask = masks.mask(number)
        kept, num_removed = largest_component(mask) if name in chosen else (mask, 0)
        builder.add(kept, number)
        if not num_removed:
            continue
        num_voxels = mask.num_voxels - kept.num_voxels
        removals.append(Removal(name, num_removed, num_voxels, num_voxels / mask.num_voxels))
    return builder.build(), removals


def largest_component(mask: Mask) -> tuple[Mask, int]:
    """Return a mask's largest component, in the same box, and the number of its other components.

    Voxels that touch at a corner are connected.
    """
    components, num_components = scipy.ndimage.label(mask.inside, structure=np.ones((3, 3, 3)))
    if num_components <= 1:
        return mask, 0
    is_largest = components == np.bincount(components[mask.inside]).argmax()
    return Mask(mask.shape, mask.box, is_largest), int(num_components) - 1
