"""Heat maps: known results on networks that are made by hand."""

import numpy as np
import pytest
import torch
from network_factory import build

from quorum.learning.networks.blocks.heads import AveragingClassifier
from quorum.results.prediction.explanations.heat_maps import (
    ClassMap,
    PooledLogit,
    cam,
    coarsest_layer,
    explain_crop,
    grad_cam,
    occlusion,
    occlusion_box,
    randomised,
    rank_correlation,
)

SHAPE = (16, 16, 16)
PATCH_VOX = (4, 4, 4)
BIAS = -3.0


class Smoother(torch.nn.Module):
    """Halves its input and ends in a 1 x 1 x 1 convolution, which is a "plain head".

    Its logit is its smoothed input plus `BIAS`.
    """

    def __init__(self):
        super().__init__()
        self.down = torch.nn.Conv3d(1, 1, 2, stride=2, bias=False)
        self.up = torch.nn.Upsample(scale_factor=2)
        self.head = torch.nn.Conv3d(1, 1, 1)
        torch.nn.init.constant_(self.down.weight, 1 / 8)
        torch.nn.init.ones_(self.head.weight)
        torch.nn.init.constant_(self.head.bias, BIAS)
        self.eval()

    def forward(self, inputs):
        return self.head(self.up(self.down(inputs)))


def bright_spot(box=np.s_[4:8, 4:8, 8:12]):
    """Return an image (1, 1, z, y, x) that is 1 in a box, and that box as a mask (z, y, x)."""
    mask = np.zeros(SHAPE, bool)
    mask[box] = True
    return torch.as_tensor(mask, dtype=torch.float32)[None, None], mask


def test_every_map_is_highest_on_the_spot_that_makes_the_logit():
    methods = ["grad_cam", "cam", "occlusion"]
    maps = explain_crop(Smoother(), *bright_spot(), methods=methods, patch_vox=PATCH_VOX)
    assert list(maps) == methods
    # The spot is [4:8, 4:8, 8:12]. Nothing outside it raises the logit, but a patch of 4 voxels can
    # extend 3 beyond its edge.
    _, is_near = bright_spot(np.s_[1:11, 1:11, 5:15])
    middle_of_spot = np.s_[5:7, 5:7, 9:11]
    for method, heat_map in maps.items():
        assert heat_map.shape == SHAPE, method
        assert heat_map.min() >= 0, method
        assert heat_map[~is_near].max() <= 1e-6, method
        assert heat_map[middle_of_spot].min() > 0.5 * heat_map.max(), method


def test_the_coarsest_layer_is_the_one_that_halves_the_input():
    inputs, _ = bright_spot()
    assert coarsest_layer(Smoother(), inputs) == "down"


def test_the_class_activation_map_is_the_logit_without_its_bias():
    inputs, _ = bright_spot()
    network = Smoother()
    with torch.no_grad():
        logits = network(inputs)[0, 0].numpy()
    assert np.allclose(cam(network, inputs), np.maximum(logits - BIAS, 0), atol=1e-5)


def test_a_network_in_2d_is_explained_too():
    torch.manual_seed(0)
    network = build("octave_unet", num_inputs=3, num_outputs=1, dimensions=2).eval()
    mask = np.zeros((1, 32, 32), bool)
    mask[:, 8:16, 8:16] = True
    inputs = torch.randn(1, 3, 1, 32, 32)
    methods = ("grad_cam", "occlusion")
    maps = explain_crop(network, inputs, mask, methods=methods, patch_vox=(4, 8, 8))
    assert {heat_map.shape for heat_map in maps.values()} == {mask.shape}
    assert all(heat_map.max() > 0 for heat_map in maps.values())


@torch.no_grad()
def test_a_classifiers_logit_is_pooled_without_enlarging_its_features():
    """At the crop's size, EfficientNet's 1,280 features take 170 MB, for each of 500 passes."""
    network = build("class_map", num_outputs=2, channels=[4, 8], strides=[2, 2]).eval()
    class_map = ClassMap(network, output=1)
    inputs, _ = bright_spot()
    mean_of_map = class_map(inputs).mean().item()
    sizes = []
    network.head.register_forward_pre_hook(lambda _, features: sizes.append(features[0].shape[2:]))
    logit = PooledLogit(class_map, np.ones(SHAPE, bool))(inputs)
    assert logit.item() == pytest.approx(mean_of_map, abs=1e-5)
    assert sizes == [(4, 4, 4)]


def test_a_network_without_a_plain_head_has_no_class_activation_map():
    inputs, mask = bright_spot()
    network = torch.nn.Sequential(torch.nn.Conv3d(1, 1, 3, padding=1)).eval()
    assert cam(network, inputs) is None
    maps = explain_crop(network, inputs, mask, methods=("cam", "grad_cam"), patch_vox=PATCH_VOX)
    assert list(maps) == ["grad_cam"]


def test_occlusion_tells_by_how_much_the_logit_falls():
    inputs, mask = bright_spot()
    heat_map = occlusion(Smoother(), inputs, mask, PATCH_VOX)
    # Patches are 4 voxels wide and begin 3 voxels before the spot, so none hides it completely: the
    # mean logit over the spot is 1 above the bias, and a patch removes less than that.
    assert 0.05 < heat_map.max() < 1.0
    box = occlusion_box(mask, PATCH_VOX)
    assert box == np.s_[2:10, 2:10, 6:14], "the spot, with half a patch around it"
    assert heat_map.sum() == pytest.approx(heat_map[box].sum()), "the map is 0 elsewhere"


def test_explaining_leaves_the_network_as_it_was():
    """In training mode, each further map would change the statistics of batch normalisation."""
    network = torch.nn.Sequential(torch.nn.BatchNorm3d(1), Smoother()).eval()
    methods = ("occlusion", "grad_cam", "cam")
    explain_crop(network, *bright_spot(), methods=methods, patch_vox=PATCH_VOX)
    assert not any(module.training for module in network.modules())
    assert network[0].num_batches_tracked == 0


def test_a_spot_at_the_edge_is_explained_too():
    inputs, mask = bright_spot(np.s_[0:3, 13:16, 13:16])
    assert occlusion(Smoother(), inputs, mask, (8, 8, 8))[0, 15, 15] > 0
    assert grad_cam(Smoother(), inputs, mask)[0, 15, 15] > 0


def test_weights_are_randomised_from_the_output_backwards():
    network = Smoother()
    untrained = Smoother()
    torch.nn.init.constant_(untrained.head.weight, 5.0)
    torch.nn.init.constant_(untrained.down.weight, 5.0)
    half = randomised(network, untrained, share=0.5)
    assert half.head.weight.item() == 5.0
    assert torch.equal(half.down.weight, network.down.weight)
    whole = randomised(network, untrained, share=1.0)
    assert torch.equal(whole.down.weight, untrained.down.weight)
    assert network.head.weight.item() == 1.0, "the original is unchanged"


def test_rank_correlation_of_equal_opposite_and_flat_maps():
    heat_map = np.random.default_rng(0).random(SHAPE).astype(np.float32)
    assert rank_correlation(heat_map, heat_map) == pytest.approx(1.0)
    assert rank_correlation(heat_map, heat_map.max() - heat_map) == pytest.approx(-1.0)
    assert np.isnan(rank_correlation(heat_map, np.zeros(SHAPE)))


def test_a_classifier_with_a_frozen_encoder_is_explained_by_its_head():
    """The encoder averages blocks of 4 x 4 pixels, and one block is bright."""
    encoder = torch.nn.Conv2d(1, 1, 4, stride=4, bias=False).requires_grad_(False)
    classifier = AveragingClassifier(encoder, width=1, num_outputs=1, dimensions=2)
    for weight, value in (
        (encoder.weight, 1 / 16),
        (classifier.head.weight, 1),
        (classifier.head.bias, 0),
    ):
        torch.nn.init.constant_(weight, value)
    inputs = torch.zeros(1, 1, 1, 16, 16)
    inputs[..., 4:8, 8:12] = 1
    assert coarsest_layer(ClassMap(classifier, 0), inputs) == "network.head"
    # The map is smooth, so only its half maximum has the square's edges.
    heat_map = cam(ClassMap(classifier, 0), inputs)
    assert np.array_equal(heat_map > heat_map.max() / 2, inputs[0, 0] > 0)
