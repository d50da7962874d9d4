"""The picture of a whole scan in the report."""

from types import SimpleNamespace

import numpy as np
import pytest

from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.results.report.sample_pictures import _choose_painter


@pytest.mark.parametrize("fault", ["missed", "false positive"])
def test_the_planes_cut_a_small_wrong_lesion_and_not_the_large_one_that_was_found(fault):
    large = np.zeros((40, 40, 40), bool)
    large[2:14, 2:14, 2:14] = True
    both = large.copy()
    both[30:34, 30:34, 30:34] = True
    reference, predicted = (both, large) if fault == "missed" else (large, both)
    run = SimpleNamespace(label_map=lambda _: LabelMap.from_readers(predicted[None]))
    inputs = SimpleNamespace(
        require_samples=lambda: SimpleNamespace(
            sample_id=["scan"],
            is_whole=True,
            size_vox=[reference.shape],
            structures=["lesion"],
            label_map=lambda _: LabelMap.from_readers(reference[None]),
            spacing_zyx_mm=(1, 1, 1),
            legend=Legend(),
            geometry=lambda _: Geometry.regular(reference.shape, (1, 1, 1)),
        ),
        consensus_masks=lambda _: LabelMap.from_readers(reference[None]),
        predicted_masks=lambda run, name: run.label_map(name),
        shown_experiment="unet",
        shown_run=lambda *_: run,
    )
    view = _choose_painter(inputs).view(0)
    assert list(view.slices_zyx) == [30, 30, 30]
    assert min(view.start_zyx) + view.side_px >= 34
