"""What one scan shows of a lesion. Earlier scans and the guidelines then make it a finding."""

from dataclasses import dataclass, field

import numpy as np

from quorum.images.dicom_masks.exported_masks import Kind
from quorum.images.points import Point
from quorum_ct_reader.lungs.extent import Side
from quorum_ct_reader.measurements.ratings import PredictedRatings
from quorum_ct_reader.measurements.size import MeasuredNodule

# ASSUME: a nodule of more than 30 mm is a mass (Hansell 2008, doi 10.1148/radiol.2462070712).
_MAX_NODULE_MM = 30.0


@dataclass(frozen=True)
class Origin:
    """The scan of a finding, and the run of the model that segmented it."""

    series_uid: str
    data_kind: str
    experiment: str
    fold: int
    seed: int


@dataclass(frozen=True, kw_only=True)
class Lesion:
    """A nodule at a detector's candidate or a user's click, or a component in a box or scan."""

    rank: int = 0
    """Its number, from 1: a user's own come first, then those that matter most."""
    center_lps_mm: Point
    """The centroid of its mask or, without one, the candidate."""
    side: Side
    probability: float | None
    """The highest of its candidates; None for a user's clicks and boxes."""
    region: str
    """The name of the region in which it was segmented."""
    candidates: tuple[str, ...] = ()
    """The regions of all candidates that are in it."""
    segmentation: MeasuredNodule | None
    """Its masks and measurements; None if no whole nodule could be segmented."""
    cut_off_mm3: float | None = None
    """If a user's region holds only a part of it, that part's volume. It isn't measured then."""
    is_indeterminate: bool = False
    """Whether only the network for masses could segment it, and not that for nodules."""
    ratings: PredictedRatings | None = None
    """None without a segmentation or a rating model, and for an indeterminate opacity."""
    origin: Origin = field(repr=False)

    @property
    def kind(self) -> Kind:
        """What it is called. An opacity may be tumour, consolidation, collapsed lung or fluid."""
        if self.is_indeterminate:
            return "indeterminate opacity"
        diameter_mm = self.segmentation.measurements.diameter_mm if self.segmentation else 0
        return "mass" if diameter_mm > _MAX_NODULE_MM else "nodule"

    @property
    def is_truncated(self) -> bool:
        """Whether it may go on beyond the region in which it was segmented."""
        return self.segmentation.is_truncated if self.segmentation else self.cut_off_mm3 is not None

    @property
    def is_nodule(self) -> bool:
        """Whether it counts among the scan's nodules: no mass, opacity or mere candidate does."""
        return self.segmentation is not None and self.kind == "nodule"

    @property
    def texture(self) -> str | None:
        """The rated texture; None without ratings."""
        return self.ratings.texture if self.ratings else None

    def contains(self, point_lps_mm: Point) -> bool:
        """Return whether a point is in its mask."""
        if self.segmentation is None:
            return False
        mask = self.segmentation.mask
        voxel = np.rint(self.segmentation.geometry.lps_to_index(point_lps_mm)).astype(int)
        is_in_box = (voxel >= 0).all() and (voxel < mask.shape).all()
        return bool(is_in_box and mask[tuple(voxel)])
