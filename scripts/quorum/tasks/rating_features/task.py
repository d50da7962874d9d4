"""Learn features of nodules without labels, and probe them for the radiologists' suspicion.

The probe is a ridge regression on the features inside the radiologists' outline. Size alone says
much about suspicion, so the probe only learns what size doesn't tell, and is judged on pairs of
similar volume.
"""

import numpy as np
import pandas as pd

from quorum.tasks import features
from quorum.tasks.rating.measures import like_volume
from quorum.tasks.rating.rows import SUSPICION
from quorum.tasks.segmentation.targets import majority_outline

SOURCE = features.SOURCE
KEYS = {"num_labels": [0.1, 0.25, 0.5, None], "min_readers": 4}


class Task(features.Task):
    """`task.num_labels` as in the task `features`, `task.min_readers` as in `rating`."""

    ARRAYS = ("image", "readers", "coverage")
    COLUMNS, MEASURE = ("ratings", "volume_native_mm3"), "auroc_like_volume"

    def with_labels(self, samples, indices: list, where: str) -> list:
        """Return all samples: each has ratings."""
        return indices

    def outlines(self, part, masks) -> tuple:
        """Return the majority's outlines: (batch, 1, z, y, x)."""
        return (majority_outline(part, masks),)

    def labels(self, store) -> np.ndarray:
        """Return the readers' mean suspicion, and the logarithm of the volume: (n, 2)."""
        suspicion = np.nanmean(store.columns["ratings"][:, SUSPICION].numpy(), axis=1)
        return np.stack([suspicion, np.log(self.volume(store))], axis=1)

    def volume(self, store) -> np.ndarray:
        """Return the readers' mean volume in mm3."""
        return np.nanmean(store.columns["volume_native_mm3"].numpy(), axis=1)

    def fit(self, values, labels) -> tuple:
        """Return a ridge regression's weights (1, feature) and bias, at a given size.

        What a line over the logarithm of the volume explains is removed from features and labels.
        Source: Frisch and Waugh 1933 (10.2307/1907330).
        """
        from sklearn.linear_model import RidgeCV

        suspicion, size = labels.T
        line = np.stack([np.ones_like(size), size], axis=1)
        known = line @ np.linalg.pinv(line)
        values, suspicion = (one - known @ one for one in (values, suspicion))
        fitted = RidgeCV(np.logspace(0, 5, 11)).fit(values, suspicion)
        return fitted.coef_[None], np.array([fitted.intercept_])

    def judge(self, answers, store) -> dict:
        """Return the answers with the readers' median suspicion and the nodule's volume."""
        median = np.nanmedian(store.columns["ratings"][:, SUSPICION].numpy(), axis=1)
        count = store.columns["num_readers"].numpy()
        judged = {"found": answers[:, 0], "median": median, "volume_mm3": self.volume(store)}
        return judged | {"num_readers": count}

    def summarize(self, scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
        """Return the same as for classes, over the nodules with enough readers."""
        scores = scores[scores["num_readers"] >= self.settings["task"]["min_readers"]]
        return super().summarize(scores, resamples=resamples, seed=seed)

    def measure(self, part: pd.DataFrame, weights) -> np.ndarray:
        """Return the share of pairs of similar volume in the readers' order."""
        return like_volume(part, weights)
