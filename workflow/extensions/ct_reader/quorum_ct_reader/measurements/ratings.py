"""Predict how radiologists would rate a segmented nodule in any scan."""

from dataclasses import dataclass

import numpy as np

from quorum.chest.ordinal import SUSPICIOUS_STEP, moments, most_frequent_level
from quorum.chest.rating_scales import (
    CATEGORIES,
    RATINGS,
    SCALE_ENDS,
    texture_name,
)
from quorum.core.arrays import Array, paste
from quorum.images.geometry import Geometry
from quorum.images.scans import Scan, read_grid
from quorum.images.series_masks import to_series
from quorum_ct_reader.masks.regions import point_region
from quorum_ct_reader.masks.segmenter import NoduleMask
from quorum_ct_reader.measurements.similar_nodules import SimilarNodules, most_similar
from quorum_ct_reader.models.metadata import RatingMetadata
from quorum_ct_reader.models.network import Network


@dataclass(frozen=True)
class PredictedRatings:
    """LIDC-IDRI's nine ratings of a nodule, as a model expects radiologists to give them."""

    mean: dict[str, float]
    """Their mean, by the rating's name, for the ratings that are amounts, such as `malignancy`."""
    spread: dict[str, float]
    """Their standard deviation."""
    categories: dict[str, str]
    """The most frequent answer in words, for `calcification` and `internal_structure`."""
    share_suspecting: float
    """The share of them who suspect malignancy. It is no probability of cancer."""
    similar: SimilarNodules
    """The training nodules with the most similar ratings and volume."""

    @property
    def texture(self) -> str:
        """`solid`, `part-solid` or `ground glass`."""
        return texture_name(self.mean["texture"])


def rate_nodule(
    network: Network[RatingMetadata], scan: Scan, nodule: NoduleMask
) -> PredictedRatings:
    """Return a nodule's ratings, averaged over the flips of training."""
    grid = _crop_grid(scan, nodule, network.metadata)
    # For each level of each rating, the share of readers who would rate higher.
    shares = network.at(grid, scan.geometry).predict(_crop_with_mask(scan, nodule, grid))
    distribution = moments(shares[None])
    means = distribution.mean[0].tolist()
    spreads = distribution.spread[0].tolist()
    volume_mm3 = int(nodule.mask.sum()) * nodule.voxel_mm**3
    return PredictedRatings(
        mean={name: means[RATINGS.index(name)] for name in SCALE_ENDS},
        spread={name: spreads[RATINGS.index(name)] for name in SCALE_ENDS},
        categories={
            name: words[most_frequent_level(shares, name) - 1] for name, words in CATEGORIES.items()
        },
        share_suspecting=float(shares[SUSPICIOUS_STEP]),
        similar=most_similar(network.metadata.known_nodules, means, volume_mm3),
    )


def _crop_grid(scan: Scan, nodule: NoduleMask, model: RatingMetadata) -> Geometry:
    # Centre the crop on a voxel of the mask's grid. On a grid that is shifted by a fraction of
    # a voxel, the resampled mask would get a ragged edge.
    center_lps_mm = nodule.geometry.index_to_lps(np.array(nodule.mask.shape) // 2)
    return point_region(scan, center_lps_mm, model, name="rated").geometry


def _crop_with_mask(scan: Scan, nodule: NoduleMask, grid: Geometry) -> Array:
    """Return the network's input: the crop around a nodule [HU], and its mask; (2, z, y, x)."""
    on_grid = to_series(nodule.mask, nodule.geometry, grid)
    return np.stack([read_grid(scan, grid).image, paste(on_grid.array, on_grid.start, grid.shape)])
