"""Cover an image with a classifier's windows, and pool their probabilities into the image's.

An image has a finding if any part of it has, and is healthy only if all of its parts are.

Source: the standard assumption of multiple-instance learning (Dietterich 1997).
"""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import FloatArray, IntArray
from quorum.images.sliding_windows import even_starts
from quorum.names.classes import severity_ranks
from quorum.names.findings import NO_FINDING

# ASSUME: windows contradict each other if a class's probability differs by more than this (choice).
_MAX_DIFFERENCE = 0.5
_TINY = 1e-30


def window_starts(
    shape_vox: Sequence[int], covered_box: Sequence[int], crop_vox: Sequence[int]
) -> IntArray:
    """Return the first voxels (window, 3) of overlapping crops that together show a whole image.

    If the central crop shows all of it, that is the only one.

    Args:
        shape_vox: The image's size (z, y, x).
        covered_box: Where it has data: the first voxel (z, y, x), and the one past the last.
        crop_vox: The windows' size.
    """
    lower, upper = np.reshape(covered_box, (2, 3)).astype(int)
    central = np.subtract(shape_vox, crop_vox) // 2
    fits = (central <= lower) & (upper <= central + crop_vox)
    in_box = even_starts((upper - lower).tolist(), crop_vox)
    by_axis = [[central[axis]] if fits[axis] else lower[axis] + in_box[axis] for axis in range(3)]
    return np.array(list(itertools.product(*by_axis)))


class WindowPooling(NamedTuple):
    """How the probabilities of an image's windows become the image's."""

    classes: Sequence[str]
    """The name of each output."""
    negative_class: str | None
    """Of two exclusive classes, the one without an output."""
    is_exclusive: bool
    """Whether there are three or more classes, of which an image has exactly one."""
    positive_class: str | None
    """The one of two classes that the user has named as the disease, if any."""

    def pool(self, by_window: FloatArray) -> FloatArray:
        """Return an image's probabilities (output,), given its windows' (window, output)."""
        if len(by_window) == 1:
            return by_window.ravel()
        if self.negative_class:
            return _pool_exclusive(np.hstack([1 - by_window, by_window]), self._ranks)[1:]
        if self.is_exclusive:
            return _pool_exclusive(by_window, self._ranks)
        means_healthy = [bool(NO_FINDING.fullmatch(name)) for name in self.classes]
        pooled: FloatArray = np.where(means_healthy, by_window.min(0), by_window.max(0))
        return pooled

    def is_undecidable(self, by_window: FloatArray) -> bool:
        """Return whether windows (window, output) contradict each other, and no class prevails."""
        if not (self.negative_class or self.is_exclusive) or np.ptp(self._ranks) > 0:
            return False
        return bool(np.ptp(by_window, axis=0).max() > _MAX_DIFFERENCE)

    @property
    def _ranks(self) -> IntArray:
        """The severity of each exclusive class, from the negative one on."""
        names = [self.negative_class, *self.classes] if self.negative_class else self.classes
        return np.array(severity_ranks(names, self.positive_class))


def _pool_exclusive(by_window: FloatArray, ranks: IntArray) -> FloatArray:
    """Return probabilities (class,) by which an image is at least as severe as its worst window.

    Classes of one rank share its probability as they do in the windows that show this rank. So if
    all classes have the same rank, the result is the windows' mean.
    """
    pooled = np.zeros(len(ranks))
    for rank in np.unique(ranks):
        at_least = by_window[:, ranks >= rank].sum(1).max()
        above = by_window[:, ranks > rank].sum(1).max()
        of_rank = by_window[:, ranks == rank] + _TINY
        shares = of_rank.sum(1) @ of_rank
        pooled[ranks == rank] = (at_least - above) * shares / shares.sum()
    return pooled.clip(0, 1)
