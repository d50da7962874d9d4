"""A finding in a scan: one row of the table `scan_findings`."""

import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np

from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.images.exported_masks import Kind
from quorum.screening.follow_up.growth import Change
from quorum.screening.guidelines.recommendations import Recommendation
from quorum.screening.guidelines.risk import Risk
from quorum.screening.lungs.extent import Side
from quorum.screening.masks.regions import Point
from quorum.screening.measurements.ratings import Ratings
from quorum.screening.measurements.size import NoduleMask

# ASSUME: a nodule of more than 30 mm is a mass (Hansell 2008, doi 10.1148/radiol.2462070712).
MAX_NODULE_MM = 30.0


@dataclass(frozen=True)
class Origin:
    """The scan of a finding, and the run of the model that segmented it."""

    series_uid: str
    data_kind: str
    experiment: str
    fold: int
    seed: int


@dataclass(frozen=True, kw_only=True)
class Finding:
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
    segmentation: NoduleMask | None
    """Its masks and measurements; None if no whole nodule could be segmented at a candidate."""
    is_indeterminate: bool = False
    """Whether only the network for masses could segment it, and not that for nodules."""
    ratings: Ratings | None = None
    """None without a segmentation or a rating model, and for an indeterminate opacity."""
    change: Change | None = None
    """None without a segmentation or an earlier scan."""
    risk: Risk | None = None
    """The probability of cancer by the Brock model; None unless it is a segmented nodule."""
    recommendations: Mapping[str, Recommendation] = field(default_factory=dict)
    """What each guideline says about this finding alone, by `lung_rads` and `fleischner`.

    It is empty without a segmentation, and for an indeterminate opacity.
    """
    origin: Origin = field(repr=False)

    @property
    def kind(self) -> Kind:
        """What it is called. An opacity may be tumour, consolidation, collapsed lung or fluid."""
        if self.is_indeterminate:
            return "indeterminate opacity"
        diameter_mm = self.segmentation.measurements.diameter_mm if self.segmentation else 0
        return "mass" if diameter_mm > MAX_NODULE_MM else "nodule"

    @property
    def is_nodule(self) -> bool:
        """Whether it counts among the scan's nodules: no mass, opacity or mere candidate does."""
        return self.segmentation is not None and self.kind == "nodule"

    @property
    def texture(self) -> str | None:
        """The rated texture; None without ratings."""
        return self.ratings.texture if self.ratings else None

    @property
    def row(self) -> Row:
        """Its row of the table `scan_findings`, with None for what isn't known."""
        row: Row = dict.fromkeys(fixed_columns())
        if self.segmentation:
            row |= dataclasses.asdict(self.segmentation.measurements)
            row["mask_probability"] = self.segmentation.probability
        if self.ratings:
            row |= _rating_columns(self.ratings)
        if self.change:
            row |= dataclasses.asdict(self.change)
        if self.risk:
            row["brock_risk_low"] = self.risk.low
            row["brock_risk_high"] = self.risk.high
            row["brock_unknown"] = list(self.risk.unknown)
        for name, recommendation in self.recommendations.items():
            row[name] = recommendation.answer
            row[f"{name}_rule"] = recommendation.rule
        return row | {
            "rank": self.rank,
            "kind": self.kind,
            "texture": self.texture,
            "region": self.region,
            "candidates": list(self.candidates),
            "is_segmented": self.segmentation is not None,
            "is_truncated": self.segmentation is not None and self.segmentation.is_truncated,
            "probability": self.probability,
            "center_lps_mm": list(self.center_lps_mm),
            "side": self.side,
            **dataclasses.asdict(self.origin),
        }

    def contains(self, point_lps_mm: Point) -> bool:
        """Return whether a point is in its mask."""
        if self.segmentation is None:
            return False
        mask = self.segmentation.mask
        voxel = np.rint(self.segmentation.geometry.lps_to_index(point_lps_mm)).astype(int)
        is_in_box = (voxel >= 0).all() and (voxel < mask.shape).all()
        return bool(is_in_box and mask[tuple(voxel)])


def fixed_columns() -> list[str]:
    """Return the columns that the table `scan_findings` has even without a rating model."""
    return [name for name in column_names("scan_findings") if "*" not in name]


def _rating_columns(ratings: Ratings) -> Row:
    columns: Row = {
        **ratings.categories,
        "share_suspecting": ratings.share_suspecting,
        "similar_nodules": ratings.similar.sample_ids,
        "similar_suspicion": ratings.similar.suspicion,
    }
    for name, mean in ratings.mean.items():
        columns[f"rating_{name}"] = mean
        columns[f"rating_{name}_spread"] = ratings.spread[name]
    return columns
