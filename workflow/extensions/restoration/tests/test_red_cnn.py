"""RED-CNN refuses the crops that its convolutions would use up."""

import pytest
import torch

from quorum.config.network import NETWORKS
from quorum.core.errors import InputError


@pytest.mark.parametrize(
    ("smallest", "too_small"), [((1, 21, 21), (1, 21, 20)), ((21, 21, 21), (20, 21, 21))]
)
def test_the_smallest_crop_runs_and_a_smaller_one_is_refused(smallest, too_small):
    config = NETWORKS.parse({"name": "red_cnn", "num_channels": 2}).for_crop(smallest)
    config.check_crop(smallest)
    image = torch.zeros(1, 1, *smallest)
    assert config.build(1, 1)(image).shape == image.shape
    with pytest.raises(InputError, match="too small for RED-CNN"):
        config.check_crop(too_small)
