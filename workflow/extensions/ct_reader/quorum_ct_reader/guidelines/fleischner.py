"""The follow-up that the Fleischner Society recommends for an incidental nodule."""

import math

from quorum_ct_reader.guidelines.recommendations import (
    Facts,
    Recommendation,
    for_possible_textures,
    look_up,
)


def fleischner_advice(
    *,
    long_axis_mm: float,
    short_axis_mm: float,
    solid_long_axis_mm: float,
    texture: str | None,
    is_single: bool,
    solid_growth_mm: float = 0.0,
) -> Recommendation:
    """Return what the guideline of 2017 recommends.

    A nodule counts by the mean of its axes, and its solid part by the long axis alone. Both are
    rounded to whole millimetres (Bankier 2017, doi 10.1148/radiol.2017162894).

    Args:
        long_axis_mm: The nodule's long axis.
        short_axis_mm: Its short axis.
        solid_long_axis_mm: The long axis of its solid part.
        texture: `solid`, `part-solid` or `ground glass`. Without one, the nodule gets every answer
            that some texture would give it.
        is_single: Whether it is the scan's only nodule.
        solid_growth_mm: By how much its solid part has grown since the previous scan.
    """

    def advice_as(texture: str) -> Recommendation:
        nodule = Facts(
            texture,
            diameter_mm=_whole_mm((long_axis_mm + short_axis_mm) / 2),
            solid_part_mm=_whole_mm(solid_long_axis_mm),
            is_single=is_single,
            solid_growth_mm=_whole_mm(solid_growth_mm),
        )
        return look_up("fleischner", nodule)

    return for_possible_textures(texture, advice_as)


def _whole_mm(length_mm: float) -> int:
    # `round` would take 8.5 down to the even number.
    return math.floor(round(length_mm, 2) + 0.5)
