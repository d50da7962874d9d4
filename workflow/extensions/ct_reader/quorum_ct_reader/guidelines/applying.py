"""Give a lesion its Lung-RADS category, its follow-up, and its risk of cancer."""

from collections.abc import Sequence

from quorum_ct_reader.follow_up.timeline import Observation
from quorum_ct_reader.guidelines.fleischner import fleischner_advice
from quorum_ct_reader.guidelines.lung_rads import IntervalChange, lung_rads_category
from quorum_ct_reader.guidelines.recommendations import Recommendation
from quorum_ct_reader.guidelines.risk import Risk, RiskFactors, brock_risk, is_rated_spiculated
from quorum_ct_reader.measurements.lesions import Lesion


def recommend(
    lesion: Lesion, observations: Sequence[Observation], num_nodules: int
) -> dict[str, Recommendation]:
    """Return what `lung_rads` and `fleischner` say about a lesion, given its history if it has one.

    They say nothing without a mask, or about an opacity that may be fluid or collapsed lung.
    """
    if lesion.segmentation is None or lesion.is_indeterminate:
        return {}
    measurements = lesion.segmentation.measurements
    category = lung_rads_category(
        diameter_mm=measurements.diameter_mm,
        solid_diameter_mm=measurements.solid_diameter_mm,
        texture=lesion.texture,
        history=_history(observations),
    )
    change = observations[-1].change if observations else None
    solid_change_mm = change.solid_diameter_change_mm if change else None
    advice = fleischner_advice(
        long_axis_mm=measurements.long_axis_mm,
        short_axis_mm=measurements.short_axis_mm,
        solid_long_axis_mm=measurements.solid_long_axis_mm,
        texture=lesion.texture,
        is_single=num_nodules <= 1,
        solid_growth_mm=solid_change_mm or 0,
    )
    return {"lung_rads": category, "fleischner": advice}


def lung_rads_in_scan(lesion: Lesion, observations: Sequence[Observation]) -> Recommendation | None:
    """Return a nodule's category in the last of some scans, given the scans before that one.

    It is None if the nodule wasn't measured there, or is indeterminate.
    """
    observation = observations[-1]
    if observation.measurements is None or lesion.is_indeterminate:
        return None
    return lung_rads_category(
        diameter_mm=observation.measurements.diameter_mm,
        solid_diameter_mm=observation.measurements.solid_diameter_mm,
        texture=lesion.texture,
        history=_history(observations),
    )


def risk_of(lesion: Lesion, patient: RiskFactors, num_nodules: int) -> Risk | None:
    """Return a lesion's risk of cancer; the patient's lobes are given by rank.

    Masses and opacities get none: the Brock model is for nodules.
    """
    nodule = lesion.segmentation
    if nodule is None or not lesion.is_nodule:
        return None
    is_spiculated = None
    if ratings := lesion.ratings:
        is_spiculated = is_rated_spiculated(
            ratings.mean["spiculation"], ratings.spread["spiculation"]
        )
    return brock_risk(
        patient,
        long_axis_mm=nodule.measurements.axial_long_axis_mm,
        texture=lesion.texture,
        is_spiculated=is_spiculated,
        lobe=patient.lobes.get(lesion.rank),
        num_nodules=num_nodules,
    )


def _history(observations: Sequence[Observation]) -> list[IntervalChange]:
    """Return a nodule's changes as the intervals that guidelines need, the oldest first.

    The history starts anew where the nodule is new, and after a comparison that gave no sizes.
    """
    history: list[IntervalChange] = []
    for change in (observation.change for observation in observations if observation.change):
        days = change.interval_days
        if change.in_earlier == "absent":
            history = [IntervalChange(days, is_new=True)]
        elif change.diameter_change_mm is None or change.solid_diameter_change_mm is None:
            history = []
        else:
            interval = IntervalChange(
                days, change.diameter_change_mm, change.solid_diameter_change_mm
            )
            history.append(interval)
    return history
