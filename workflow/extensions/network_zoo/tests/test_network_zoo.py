"""What is special about some of these networks. tests/learning/networks tries every plugin."""

import torch
from network_factory import build, network_for_crop

from quorum_network_zoo.networks.segnet.model import unpool


def test_segnet_unpools_as_torch_does_and_deterministically():
    maps = torch.randn(2, 3, 4, 6, 8, generator=torch.Generator().manual_seed(0))
    maxima, indices = torch.nn.MaxPool3d(2, return_indices=True)(maps)
    was_deterministic = torch.are_deterministic_algorithms_enabled()
    try:
        torch.use_deterministic_algorithms(False)
        expected = torch.nn.MaxUnpool3d(2)(maxima, indices)
        torch.use_deterministic_algorithms(True)
        assert torch.equal(unpool(maxima, indices), expected)
        # The check is that this doesn't raise: torch now refuses non-deterministic operations.
        build("segnet", channels=[2, 4])(maps[:, :1, :, :4]).sum().backward()
    finally:
        torch.use_deterministic_algorithms(was_deterministic)


@torch.no_grad()
def test_googlenet_takes_299_pixels_and_adds_no_noise_in_evaluation():
    network = build(
        "googlenet", num_inputs=3, num_outputs=5, dimensions=2, activation="noisy"
    ).eval()
    image = torch.randn(1, 3, 1, 299, 299)
    logits = network(image)
    assert logits.shape == (1, 5)
    assert torch.equal(logits, network(image))


@torch.no_grad()
def test_the_position_changes_the_output_of_the_network_that_takes_it():
    network, num_inputs = network_for_crop("position_unet", (32, 64, 64))
    here = torch.randn(1, num_inputs, 8, 16, 16)
    # The first channel is the image, and the others hold the position.
    here[:, 1:] = -0.5
    there = here.clone()
    there[:, 1:] = 0.5
    assert not torch.equal(network.eval()(here), network(there))
