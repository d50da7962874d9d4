"""The expected quality of an ensemble's result: how well its runs agree, from 0 to 1.

New images are ranked by it, and `quorum.metrics.risk_coverage` measures how well that works.
"""

import itertools
from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np
import scipy  # loads its parts on first use

from quorum.chest.rating_scales import SCALES
from quorum.core.files import sha256_file, sha256_text
from quorum.images.points import Point
from quorum.metrics.overlap import dice_of_counts

# ASSUME: two runs mean the same lesion if their marks are within 1 cm, as two peaks do (choice).
SAME_LESION_MM = 10


def rating_agreement(rating: str, means_by_run: Sequence[float]) -> float:
    """Return 1 minus the range of the runs' values of a rating, as a share of its scale."""
    return round(float(1 - np.ptp(means_by_run) / np.ptp(SCALES[rating])), 3)


def f1_between_runs(marks_by_run: Sequence[Sequence[Point]]) -> float:
    """Return the mean F1 of all pairs of runs' marks. Two runs without a mark agree fully."""
    scores = []
    for first, second in itertools.combinations(marks_by_run, 2):
        distances_mm = scipy.spatial.distance.cdist(
            np.reshape(first, (-1, 3)), np.reshape(second, (-1, 3))
        )
        is_near = distances_mm <= SAME_LESION_MM
        num_matched = is_near[scipy.optimize.linear_sum_assignment(is_near, maximize=True)].sum()
        num_marks = len(first) + len(second)
        scores.append(dice_of_counts(num_matched, num_marks, if_empty=1))
    return round(float(np.mean(scores)), 3)


def ensemble_digest(model_files: Iterable[Path]) -> str:
    """Return a SHA-256 that ties a measured ranking to its models, wherever their files are."""
    return sha256_text(" ".join(sorted(map(sha256_file, model_files))))
