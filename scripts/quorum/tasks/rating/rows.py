"""Rows of the table rating_scores, from any model that predicts the fractions of readers.

And the nodules that a model learned from, to find those that are most like a new one.
"""

import numpy as np
import pandas as pd
import torch

from quorum.datasets.lidc.ratings import MIDDLE, RATINGS
from quorum.tasks.rating.steps import STEPS, moments, shares_over

COLUMNS = ("ratings", "diameter_mm", "volume_native_mm3", "consensus_native_mm3")
SUSPICION = RATINGS.index("malignancy")
SUSPECTING = STEPS.index((SUSPICION, MIDDLE))  # the output with the share of readers who suspect
CHARACTERISTICS = [row for row in range(len(RATINGS)) if row != SUSPICION]
# ASSUME: three examples say more than one and still fit in a sentence (choice).
NUM_SIMILAR = 3
# A nodule's length is sought in steps of 5 degrees: at most 0.1 % too short.
ANGLES = np.deg2rad(np.arange(0, 180, 5))


def drawn_diameters(readers, spacing_mm: float) -> np.ndarray:
    """Return the largest diameter in a slice that each reader drew: float (n, 8) [mm]."""
    found = []
    for bits in readers:
        found.append([0.0] * 8)
        z, *places = np.nonzero(bits)
        along = np.outer(places[0], np.sin(ANGLES)) + np.outer(places[1], np.cos(ANGLES))
        drawn = bits[z, *places]
        for reader in range(int(drawn.max(initial=0)).bit_length()):
            own = (drawn >> reader & 1) > 0
            if own.any():
                starts = np.flatnonzero(np.diff(z[own], prepend=-1))
                ends = (one.reduceat(along[own], starts) for one in (np.maximum, np.minimum))
                found[-1][reader] = (np.subtract(*ends).max() + 1) * spacing_mm
    return np.array(found).reshape(-1, 8)


def concepts(ratings, volume_mm3) -> np.ndarray:
    """Return the predictors of suspicion: the other ratings, the log volume, and 1."""
    size = np.log(np.maximum(volume_mm3, 1.0))
    return np.column_stack([ratings[:, CHARACTERISTICS], size, np.ones(len(size))])


def fit_concepts(columns: dict) -> list:
    """Return a linear model of the readers' suspicion, given their other ratings and the size."""
    readers = moments(shares_over(torch.as_tensor(columns["ratings"])))[0]
    terms = concepts(readers, columns["consensus_native_mm3"])
    return np.linalg.lstsq(terms, readers[:, SUSPICION], rcond=None)[0].tolist()


def rows_of(columns: dict, shares, *, seen: dict, weights: list) -> pd.DataFrame:
    """Return one row per nodule and rating, from the predicted fraction of readers over each step.

    `columns` are arrays by name: sample_id, num_readers, COLUMNS, and drawn_mm, of
    `drawn_diameters`. `seen` is about the outline in the model's input: `outline` (whose it is) and
    `volume_mm3`. The weights are of `fit_concepts`.
    """
    found, spread = moments(shares)
    shared = {name: columns[name] for name in ("sample_id", "num_readers", "diameter_mm")}
    shared["volume_mm3"] = np.nanmean(columns["volume_native_mm3"], 1)
    own = {
        "from_characteristics": concepts(found, seen["volume_mm3"]) @ weights,
        "share_suspecting": shares[:, SUSPECTING],
    }
    is_rated = np.isfinite(columns["ratings"][:, SUSPICION])
    sizes = {"reader_diameters_mm": "drawn_mm", "reader_volumes_mm3": "volume_native_mm3"}
    for name, column in sizes.items():
        pairs = zip(columns[column], is_rated, strict=True)
        own[name] = [one[rated].round(3).tolist() for one, rated in pairs]
    rows = []
    for row, name in enumerate(RATINGS):
        given = columns["ratings"][:, row]
        values = [one[np.isfinite(one)].astype(int).tolist() for one in given]
        answer = {"reader_values": values, "found": found[:, row], "spread": spread[:, row]}
        answer |= own if row == SUSPICION else {}
        rows.append(pd.DataFrame({**shared, "outline": seen["outline"], "rating": name, **answer}))
    return pd.concat(rows, ignore_index=True)


def remember(columns: dict, sample_id: list) -> dict:
    """Return what a model keeps of its training samples: names, ratings, volumes."""
    ratings = torch.as_tensor(columns["ratings"], dtype=torch.float32)
    volume_mm3 = torch.as_tensor(columns["consensus_native_mm3"], dtype=torch.float32)
    return {"sample_id": list(sample_id), "ratings": ratings, "volume_mm3": volume_mm3}


def similar(known: dict, ratings, volume_mm3: float) -> dict:
    """Return the known nodules most like these mean ratings and log volume, the nearest first."""
    means = moments(shares_over(known["ratings"]))[0]
    size = np.log(known["volume_mm3"].numpy().clip(min=1))
    places = np.column_stack([means, size])
    own = np.append(ratings, np.log(max(volume_mm3, 1)))
    apart = (places - own) / np.maximum(np.nanstd(places, axis=0), 0.1)
    nearest = np.argsort(np.nan_to_num(apart**2, nan=np.inf).sum(1), kind="stable")[:NUM_SIMILAR]
    suspicion = known["ratings"][nearest, SUSPICION].tolist()
    said = [",".join(f"{v:.0f}" for v in one if np.isfinite(v)) for one in suspicion]
    names = [known["sample_id"][place] for place in nearest]
    return {"similar_nodules": names, "similar_suspicion": said}
