"""Whatever is called the readers' consensus is the default one, also for two readers."""

import numpy as np
import pytest
import torch

from quorum.agreement.structure import StructureMasks
from quorum.data.samples.reader_masks import NativeNoduleMasks
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.learning.tasks.segmentation.targets import majority_mask
from quorum.learning.training.store import LabelCrops

GEOMETRY = Geometry.regular((24, 24, 24), (1.0, 1.0, 1.0))


def ball(radius_vox):
    return np.linalg.norm(np.indices(GEOMETRY.shape) - 11.5, axis=0) < radius_vox


@pytest.mark.parametrize(("radii_vox", "tolerance"), [((4, 8), 0.1), ((4, 6, 8), 0)])
def test_the_consensus_of_nested_balls_lies_midway(radii_vox, tolerance):
    masks = list(map(ball, radii_vox))
    bits = sum(mask.astype(np.uint8) << reader for reader, mask in enumerate(masks))

    volume_mm3 = NativeNoduleMasks(bits, len(masks), GEOMETRY).consensus_mm3()
    assert volume_mm3 == pytest.approx(ball(6).sum(), rel=tolerance)

    readings = {f"reader{number}": Mask.of(mask) for number, mask in enumerate(masks, start=1)}
    assert StructureMasks(readings, {}, GEOMETRY).majority_mm3() == volume_mm3

    table = torch.arange(8, dtype=torch.uint8)[None, :, None]
    labels = LabelCrops(torch.from_numpy(bits)[None], table)
    assert majority_mask(labels, torch.tensor([2 ** len(masks) - 1])).sum() == volume_mm3
