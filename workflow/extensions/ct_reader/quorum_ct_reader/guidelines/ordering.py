"""Order findings by what they mean for the patient."""

from collections.abc import Mapping, Sequence

from quorum_ct_reader.guidelines.recommendations import Recommendation
from quorum_ct_reader.measurements.lesions import Lesion

# ASSUME: what couldn't be segmented may be anything, so it comes before Lung-RADS 3 and after 4A
# (choice). Categories sort like their names.
_UNSEGMENTED_CATEGORY = "4"
# ASSUME: an indeterminate opacity has no category, but is sorted among the 4B: four of the ten
# large tumours in the model card are listed as one (choice).
_INDETERMINATE_CATEGORY = "4B"


def sort_by_severity(
    lesions: Sequence[Lesion], advice: Mapping[int, Mapping[str, Recommendation]]
) -> list[Lesion]:
    """Return the lesions sorted, given the guidelines' `advice` by their present ranks.

    A user's own keep their order and come first. The others follow by their highest possible
    Lung-RADS category, then by their diameter; the probability only breaks ties.
    """
    # Only detected lesions have a probability; a user's clicks and boxes have None.
    users_own = [lesion for lesion in lesions if lesion.probability is None]
    detected = [lesion for lesion in lesions if lesion.probability is not None]
    detected.sort(key=lambda lesion: _severity_key(lesion, advice[lesion.rank]), reverse=True)
    return users_own + detected


def _severity_key(lesion: Lesion, advice: Mapping[str, Recommendation]) -> tuple[str, float, float]:
    """Return a lesion's sort key: highest possible Lung-RADS category, diameter, probability."""
    probability = lesion.probability or 0.0
    if lesion.segmentation is None:
        return _UNSEGMENTED_CATEGORY, 0.0, probability
    if lesion.is_indeterminate:
        return _INDETERMINATE_CATEGORY, lesion.segmentation.measurements.diameter_mm, probability
    possible_categories = advice["lung_rads"].answer.split(" or ")
    return max(possible_categories), lesion.segmentation.measurements.diameter_mm, probability
