"""A finding in a scan: one row of the table `scan_findings`."""

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum_ct_reader.follow_up.earlier_scans import FollowUp
from quorum_ct_reader.follow_up.growth import Change
from quorum_ct_reader.guidelines.applying import recommend, risk_of
from quorum_ct_reader.guidelines.ordering import sort_by_severity
from quorum_ct_reader.guidelines.recommendations import Recommendation
from quorum_ct_reader.guidelines.risk import Risk, RiskFactors
from quorum_ct_reader.measurements.lesions import Lesion
from quorum_ct_reader.measurements.ratings import PredictedRatings


@dataclass(frozen=True, kw_only=True)
class Finding(Lesion):
    """A lesion with its change since an earlier scan, and what the guidelines say about it."""

    change: Change | None = None
    """None without a segmentation or an earlier scan."""
    risk: Risk | None = None
    """The probability of cancer by the Brock model; None unless it is a segmented nodule."""
    recommendations: Mapping[str, Recommendation] = field(default_factory=dict)
    """What each guideline says about this finding alone, by `lung_rads` and `fleischner`.

    It is empty without a segmentation, and for an indeterminate opacity.
    """

    @property
    def row(self) -> Row:
        """Its row of the table `scan_findings`, with None for what isn't known."""
        row: Row = {name: None for name in column_names("scan_findings") if "*" not in name}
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
            "is_truncated": self.is_truncated,
            "probability": self.probability,
            "center_lps_mm": list(self.center_lps_mm),
            "side": self.side,
            **dataclasses.asdict(self.origin),
        }


def assess(
    lesions: Sequence[Lesion], follow_up: FollowUp | None, patient: RiskFactors, num_nodules: int
) -> tuple[list[Finding], FollowUp | None]:
    """Apply the guidelines, and return the findings and their follow-up, both ranked by concern.

    `num_nodules` counts all nodules of the scan, also those that aren't listed.
    """
    followed = follow_up.nodules if follow_up else {}
    advice = {
        lesion.rank: recommend(lesion, followed.get(lesion.rank, ()), num_nodules)
        for lesion in lesions
    }
    findings = []
    by_new_rank = {}
    for rank, lesion in enumerate(sort_by_severity(lesions, advice), start=1):
        ranked = dataclasses.replace(lesion, rank=rank)
        history = followed.get(lesion.rank)
        finding = Finding(
            **vars(ranked),
            change=history[-1].change if history else None,
            risk=risk_of(ranked, patient, num_nodules),
            recommendations=advice[lesion.rank],
        )
        findings.append(finding)
        if history:
            by_new_rank[rank] = history
    return findings, dataclasses.replace(follow_up, nodules=by_new_rank) if follow_up else None


def _rating_columns(ratings: PredictedRatings) -> Row:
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
