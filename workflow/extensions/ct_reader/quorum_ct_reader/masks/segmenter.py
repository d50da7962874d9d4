"""Segment the nodules in a region of any scan, with a network that learned from nodules' cubes."""

from dataclasses import dataclass, field
from typing import Self

import numpy as np
from scipy import ndimage

from quorum.chest.lungs import SOFT_HU
from quorum.chest.nodule_masks import (
    fill_holes,
    near_click,
    nearest_component,
)
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.images.geometry import Geometry
from quorum.images.points import Point, rounded_point
from quorum.images.scans import Scan, read_grid
from quorum.images.sliding_windows import LARGE_IMAGE_WINDOW_OVERLAP, stitch_volume
from quorum_ct_reader.candidates.masses import Mass
from quorum_ct_reader.lungs.extent import Lungs
from quorum_ct_reader.masks.regions import ScanRegion, point_region
from quorum_ct_reader.models.metadata import SegmentationMetadata
from quorum_ct_reader.models.network import Network

# ASSUME: readers draw around a nodule; what more than 70 % of them would include is the nodule
# itself (compared with nine masks of a tumour by three algorithms, and the volumes of two more).
_TIGHT_THRESHOLD = 0.7
# ASSUME: in these steps, a crop of 24 mm grows to hold masses of 12 cm (choice).
CROP_ENLARGEMENTS = (1.5, 2.25, 3.5, 5)
# ASSUME: a box that was drawn closely may trim a nodule. Without a fifth of its volume, a ball's
# diameter is 7 % too small; a box that takes more has cut it off (choice).
_MAX_SHARE_BEYOND_BOX = 0.2


@dataclass(frozen=True, eq=False)
class NoduleMask:
    """A segmented nodule. Its arrays are (z, y, x), in the box around it."""

    mask: BoolArray = field(repr=False)
    """What LIDC-IDRI's readers would include: they draw around a nodule."""
    tight: BoolArray = field(repr=False)
    """Only the nodule up to its edge, as in other data sets. It may be empty."""
    geometry: Geometry = field(repr=False)
    """Where the masks are in the patient."""
    image_hu: Array = field(repr=False)
    probability: float
    """The mean probability of the voxels in `mask`."""
    is_truncated: bool
    """Whether it touches its region's edge or goes on beyond a user's box, so it may be larger."""

    @property
    def voxel_mm(self) -> float:
        """The side of the masks' cubic voxels."""
        return self.geometry.spacing_mm[0]

    @property
    def center_lps_mm(self) -> Point:
        """Its centroid."""
        return rounded_point(self.geometry.index_to_lps(np.argwhere(self.mask).mean(0)))


@dataclass(frozen=True)
class RegionPrediction:
    """What a network predicted in a region. All arrays are (z, y, x), on the region's grid."""

    region: ScanRegion
    image: Array
    """int16 [HU]."""
    probability: FloatArray
    """float32, without post-processing; 0 where nothing was searched."""
    mask: BoolArray
    """What LIDC-IDRI's readers would include."""
    tight: BoolArray
    """Only the nodules themselves, up to their edges."""
    tight_beyond_box: BoolArray | None = None
    """What `tight` would also have without the user's box."""

    @classmethod
    def of_mass(cls, mass: Mass, name: str) -> Self:
        """Return the coarser prediction of the network for masses, whose masks are tight."""
        region = ScanRegion(name, mass.geometry)
        return cls(region, mass.image_hu, mass.probability, mask=mass.mask, tight=mass.mask)

    def nodules(self) -> list[NoduleMask]:
        """Return the connected components, the largest first; at a click, only the nearest."""
        mask = self.mask
        # A region with a point but without a user's box (`inside`) is that of a click.
        if self.region.point_zyx_vox is not None and self.region.inside is None:
            mask = nearest_component(mask, self.region.point_zyx_vox)
        labels, num_components = ndimage.label(mask)
        # Label 0 is the background, so the component at `index` has the label `index + 1`.
        num_voxels = np.bincount(labels.ravel(), minlength=num_components + 1)[1:]
        boxes = ndimage.find_objects(labels)
        return [
            self._nodule(labels[boxes[index]] == index + 1, boxes[index])
            for index in np.argsort(-num_voxels, kind="stable")
        ]

    def _nodule(self, mask: BoolArray, box: tuple[slice, ...]) -> NoduleMask:
        """Return one component; `mask` (z, y, x) is in this `box`."""
        grid = self.region.geometry
        corner_lps_mm = grid.index_to_lps([side.start for side in box])
        geometry = Geometry.regular(mask.shape, grid.spacing_mm, corner_lps_mm, grid.direction)
        tight = fill_holes(mask & self.tight[box])
        sides = zip(box, grid.shape, strict=True)
        is_at_edge = any(side.start == 0 or side.stop == length for side, length in sides)
        return NoduleMask(
            mask=mask,
            tight=tight,
            geometry=geometry,
            image_hu=self.image[box],
            probability=float(self.probability[box][mask].mean()),
            is_truncated=is_at_edge or self._is_cut_by_box(tight, box),
        )

    def _is_cut_by_box(self, tight: BoolArray, box: tuple[slice, ...]) -> bool:
        """Return whether much of a nodule is beyond the user's box; `tight` is in this `box`."""
        if self.tight_beyond_box is None:
            return False
        within = np.zeros_like(self.tight)
        within[box] = tight
        whole = ndimage.binary_propagation(within, mask=within | self.tight_beyond_box)
        return bool(within.sum() < (1 - _MAX_SHARE_BEYOND_BOX) * whole.sum())


class RegionSegmenter:
    """A network that segments nodules, ready to be applied to scans."""

    def __init__(self, network: Network[SegmentationMetadata]) -> None:
        self._network = network
        self.metadata = network.metadata

    def segment(
        self, scan: Scan, region: ScanRegion, lungs: Lungs | None = None
    ) -> tuple[RegionPrediction, list[NoduleMask]]:
        """Return the prediction in a region, and its nodules.

        If a click gives a nodule that is cut off by the crop, or lies deep in a mass, the
        prediction is repeated with ever larger voxels, centred on the nodule. The crop then covers
        more, and a mass looks like the nodules that the network learned from. If the nodule never
        fits, the first prediction is returned.
        """
        first_prediction = self.predict(scan, region, lungs)
        first_nodules = first_prediction.nodules()
        if region.click_lps_mm is None or _is_complete(first_prediction, first_nodules):
            return first_prediction, first_nodules

        prediction = first_prediction
        nodules = first_nodules
        for enlargement in CROP_ENLARGEMENTS:
            point = _next_center(prediction, nodules)
            if point is None:
                break
            enlarged = point_region(
                scan, point, self.metadata, name=region.name, enlargement=enlargement
            )
            prediction = self.predict(scan, enlarged, lungs)
            nodules = prediction.nodules()
            if _is_complete(prediction, nodules):
                return prediction, nodules
        return first_prediction, first_nodules

    def predict(
        self, scan: Scan, region: ScanRegion, lungs: Lungs | None = None
    ) -> RegionPrediction:
        """Return the prediction on exactly this region's grid. It is 0 far from the `lungs`.

        At a click or in a box, it is post-processed as chosen on the validation fold. In a whole
        scan, every voxel that reaches the threshold counts.
        """
        metadata = self.metadata
        image, coverage = read_grid(scan, region.geometry)
        network = self._network.at(region.geometry, scan.geometry)
        probability = stitch_volume(
            network.predict, image, metadata.crop_vox, LARGE_IMAGE_WINDOW_OVERLAP
        )

        if lungs is not None:
            probability = probability * lungs.reach_on(region.geometry)
        if region.point_zyx_vox is None:
            mask = probability >= metadata.threshold
        else:
            mask = metadata.mask(probability, region.point_zyx_vox)

        is_searched = np.zeros(mask.shape, bool)
        is_searched[region.inside or ...] = True
        tight = mask & (probability >= _TIGHT_THRESHOLD) & (coverage > 0)
        beyond_box = tight & ~is_searched if region.inside else None
        is_searched &= coverage > 0
        return RegionPrediction(
            region,
            image,
            probability * is_searched,
            mask & is_searched,
            tight & is_searched,
            beyond_box,
        )


def _is_complete(prediction: RegionPrediction, nodules: list[NoduleMask]) -> bool:
    """Return whether there is a nodule that fits into its region, and is no fragment of a mass."""
    return bool(nodules) and not nodules[0].is_truncated and not _is_deep_in_mass(prediction)


def _is_deep_in_mass(prediction: RegionPrediction) -> bool:
    """Return whether the crop is mostly tissue, and nothing is segmented near its click.

    The network then sees too little of a mass's edge, and segments at most a bump on it.
    """
    click = prediction.region.point_zyx_vox
    assert click is not None
    return bool(prediction.image.mean() > SOFT_HU) and not prediction.mask[near_click(click)].any()


def _next_center(prediction: RegionPrediction, nodules: list[NoduleMask]) -> Point | None:
    """Return where a larger crop should be centred; None if it would show nothing new."""
    if _is_deep_in_mass(prediction):
        return prediction.region.click_lps_mm
    return nodules[0].center_lps_mm if nodules else None
