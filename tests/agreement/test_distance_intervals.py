"""A mean distance has no interval where that would miss rare failures."""

import numpy as np
import pytest
from score_factory import make_scores

from quorum.agreement.summarizing import estimate_mean, separate_absent_structures, summarize_cases


@pytest.mark.parametrize(("num_patients", "has_interval"), [(49, False), (50, True)])
def test_a_mean_distance_needs_fifty_patients(num_patients, has_interval):
    scores = separate_absent_structures(make_scores(nodules=2 * num_patients))
    rows = {row["measure"]: row for row in summarize_cases(scores)}
    for name in ("hd95_mm", "reader_hd95_mm", "assd_mm"):
        assert np.isfinite([rows[name]["low"], rows[name]["high"]]).tolist() == [has_interval] * 2
    assert np.isfinite(estimate_mean(scores, "hd95_mm").low) == has_interval
    assert rows["hd95_mm"]["value"] == 1.5
    assert rows["dice"]["low"] < rows["dice"]["value"] < rows["dice"]["high"]
