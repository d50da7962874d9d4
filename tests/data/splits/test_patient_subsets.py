"""Training on some of the patients."""

import numpy as np

from quorum.data.splits.split import among_first, patient_order


def test_random_subsets_of_patients_are_nested():
    """An amount up to 1 is a share of the patients; a larger one is their number."""
    patients = np.repeat([f"p{number}" for number in range(20)], 3)
    order = patient_order(patients, seed=0)
    tenth, five, everyone = (among_first(order, amount) for amount in (0.1, 5, 1.0))
    assert [len(set(patients[is_in])) for is_in in (tenth, five, everyone)] == [2, 5, 20]
    assert not (tenth & ~five).any()
    assert (patient_order(patients, seed=1) != order).any()
