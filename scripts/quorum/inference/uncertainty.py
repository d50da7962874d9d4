"""Where in an image a segmenter is unsure: the map of `quorum predict --uncertainty`."""

import math
from collections.abc import Iterable, Sequence

import numpy as np
import scipy  # Loads its parts on first use.
from markupsafe import Markup

from quorum.core.arrays import FloatArray
from quorum.pages.heat_colors import color_scale


def uncertainty_map(probabilities: Iterable[FloatArray], shape_vox: Sequence[int]) -> FloatArray:
    """Return the highest binary entropy of any structure's probability [bits]: float32 (z, y, x).

    It is 0 where each probability is 0 or 1, and 1 where one is a half. Unlike the entropy over all
    labels, it also suits structures that overlap, and has the same scale for any number of them.

    Args:
        probabilities: Each structure's (z, y, x). Only one is held at a time.
        shape_vox: Their shape.
    """
    # The entropy rises with the probability of the less likely outcome.
    doubt = np.zeros(shape_vox, np.float32)
    for probability in probabilities:
        np.maximum(doubt, np.minimum(probability, 1 - probability), out=doubt)
    entropy: FloatArray = scipy.special.entr(doubt) + scipy.special.entr(1 - doubt)
    entropy /= math.log(2)
    return entropy.clip(0, 1, out=entropy)


def describe_uncertainty() -> Markup:
    """Return what the map shows, with its colour scale, for a paragraph."""
    return Markup(
        "The colours show the model’s uncertainty: {}, where 1 means that a structure is as likely "
        "as not. A thin rim along a contour is normal, so check the wide patches. The model can "
        "also be sure and wrong."
    ).format(color_scale(1))
