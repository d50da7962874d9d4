"""The means of groups, which `compare` takes for many structures at once."""

import numpy as np
import pandas as pd
import pytest

from quorum.agreement.summarizing import estimate_group_means, estimate_means

COLUMNS = ["dice", "hd95_mm"]


@pytest.mark.parametrize("seed", range(3))
def test_a_group_has_the_means_and_intervals_of_its_own_rows(seed):
    random = np.random.default_rng(seed)
    cases = random.integers(0, 120, 800)
    rows = pd.DataFrame(
        {
            "case": [f"case{number}" for number in cases],
            "patient_id": [f"patient{number // 2}" for number in cases],
            "structure": random.choice(["liver", "lung", "rib"], len(cases), p=[0.7, 0.29, 0.01]),
            "dice": random.beta(8, 2, len(cases)),
            "hd95_mm": random.exponential(3, len(cases)),
        }
    )
    rows.loc[random.random(len(rows)) < 0.1, "hd95_mm"] = np.nan
    estimates = estimate_group_means(rows, ["structure"], COLUMNS)
    for structure in ("liver", "lung", "rib", "absent"):
        expected = estimate_means(rows[rows["structure"] == structure], COLUMNS)
        for column in COLUMNS:
            actual = estimates[structure][column].as_row()
            assert actual == pytest.approx(expected[column].as_row(), nan_ok=True)
