"""Every available network: shapes, gradients, source, and whether it learns."""

import fnmatch
import functools
from math import prod

import pytest
import torch
import yaml
from needs import quick_only

from quorum.core.errors import InputError
from quorum.core.plugs import NETWORKS
from quorum.networks import (
    build_network,
    check_crop,
    complete_network,
    count_inputs,
    crop_divisors,
)
from quorum.networks.blocks.convolution import ACTIVATIONS
from quorum.networks.blocks.units import UNITS
from quorum.tasks.segmentation.losses import total_loss

CROP, FLAT = (32, 64, 64), (1, 64, 96)
KNOWN = {name: NETWORKS.constants(name) for name in NETWORKS.files()}
CLASSIFYING = [name for name, known in KNOWN.items() if "IS_CLASSIFIER" in known]
ENCODING = [name for name, known in KNOWN.items() if "IS_ENCODER" in known]
DETECTING = [name for name, known in KNOWN.items() if "IS_DETECTOR" in known]
PAINTING = [name for name, known in KNOWN.items() if "IS_PAINTER" in known]
OTHERS = {*CLASSIFYING, *ENCODING, *DETECTING, *PAINTING}
SEGMENTING = [n for n in NETWORKS.files() if n not in OTHERS]
LOSSES = functools.partial(total_loss, {"dice": 1.0, "cross_entropy": 1.0})
# Trained in the short suite; all others in `make test-full`.
QUICK_TO_LEARN = ("deeplabv3",)


def network_of(name, crop_vox=CROP, *, num_channels=1, num_outputs=1):
    """Return a network with its default sizes for a crop, and its number of input channels."""
    network = complete_network({"name": name, "dimensions": 2 if crop_vox[0] == 1 else 3})
    if "image_vox" in network:
        network["image_vox"] = list(crop_vox)
    check_crop(network, crop_vox)
    torch.manual_seed(0)
    num_inputs = count_inputs(KNOWN[name].get("INPUTS", "image"), num_channels)
    return build_network(network, num_inputs, num_outputs), num_inputs


def has_2d(name) -> bool:
    return 2 in KNOWN[name].get("DIMENSIONS", (2, 3))


def loss_of(network, image, target):
    """Return the loss used in training."""
    counts = torch.ones_like(target)
    if hasattr(network, "own_loss"):
        return network.own_loss(image, target, counts, LOSSES)
    return LOSSES(network(image), target, counts)


@pytest.mark.parametrize(
    ("name", "crop_vox"),
    quick_only(
        [(n, crop) for n in SEGMENTING for crop in (FLAT, CROP) if crop == CROP or has_2d(n)],
        *((n, CROP) for n in QUICK_TO_LEARN),
        *((n, FLAT) for n in SEGMENTING),
    ),
)
def test_logits_have_the_size_of_the_input_and_every_parameter_a_gradient(name, crop_vox):
    """With one channel in 3D; in 2D for colour images and two classes."""
    shape = {"num_channels": 3, "num_outputs": 2} if crop_vox == FLAT else {}
    network, num_inputs = network_of(name, crop_vox, **shape)
    image = torch.randn(1, num_inputs, *crop_vox)
    target = torch.rand(1, shape.get("num_outputs", 1), *crop_vox).round()
    logits = network(image)
    assert logits.shape == target.shape
    assert torch.isfinite(logits).all()
    loss = (logits * torch.randn_like(logits)).sum()
    if hasattr(network, "own_loss"):
        loss = loss + loss_of(network, image, target)
    loss.backward()
    dead = [
        key
        for key, parameter in network.named_parameters()
        if parameter.grad is None or not torch.any(parameter.grad != 0)
    ]
    allowed = KNOWN[name].get("WITHOUT_GRADIENT", ())
    unexpected = [k for k in dead if not any(fnmatch.fnmatch(k, pattern) for pattern in allowed)]
    assert unexpected == []
    for pattern in allowed:
        assert any(fnmatch.fnmatch(key, pattern) for key in dead), f"{pattern} names nothing dead"


@pytest.mark.parametrize("dimensions", [2, 3])
@pytest.mark.parametrize(
    ("name", "keys"),
    [
        *((name, {}) for name in CLASSIFYING),
        *(("class_map", {"block": block}) for block in UNITS[1:]),
        *(("lenet", {"activation": name}) for name in ACTIVATIONS),
    ],
)
@pytest.mark.slow
def test_a_classifier_answers_with_its_logits_and_every_parameter_has_a_gradient(
    name, keys, dimensions
):
    torch.manual_seed(0)
    dimensions = dimensions if has_2d(name) else 3
    network = build_network({"name": name, "dimensions": dimensions, **keys}, 2, 3).eval()
    image = torch.randn(1, 2, *((1, 64, 64) if dimensions == 2 else (32, 32, 32)))
    logits = network(image)
    assert logits.shape == (1, 3)
    (logits * torch.randn_like(logits)).sum().backward()
    assert [k for k, p in network.named_parameters() if p.grad is None or not p.grad.any()] == []
    if hasattr(network, "class_map"):
        maps = network.class_map(image)
        assert maps.shape == (*logits.shape, *image.shape[2:])
        assert torch.allclose(maps.mean((2, 3, 4)), logits, atol=1e-4)


def test_googlenet_takes_its_usual_size_and_noise_is_for_training_alone():
    network = build_network({"name": "googlenet", "dimensions": 2, "activation": "noisy"}, 3, 5)
    image = torch.randn(1, 3, 1, 299, 299)
    with torch.no_grad():
        assert network.eval()(image).shape == (1, 5)
        assert torch.equal(network(image), network(image))
    with pytest.raises(InputError, match="'leaky', the closest"):
        build_network({"name": "lenet", "activation": "leakyy"}, 1, 1)
    with pytest.raises(InputError, match="'octave', the closest"):
        build_network({"name": "class_map", "block": "octav"}, 1, 1)


@pytest.mark.parametrize("name", NETWORKS.files())
def test_a_network_says_where_it_was_published_and_what_divides_its_crops(name):
    assert any(character.isdigit() for character in KNOWN[name]["SOURCE"])
    divisors = crop_divisors({"name": name})
    assert all(side % divisor == 0 for side, divisor in zip(CROP, divisors, strict=True))


def test_every_network_is_an_experiment_of_its_own_name(root):
    for name in [*SEGMENTING, *DETECTING]:
        path = root / "config" / "experiments" / f"{name}.yaml"
        assert path.read_text().startswith("# "), name
        found = yaml.safe_load(path.read_text()).get("network", {"name": "unet3d"})
        assert found["name"] == name


def learning_crop(name) -> tuple:
    """Return the smallest crop for training: (16, 32, 32), or two voxels on the deepest level."""
    divisors = crop_divisors({"name": name})
    sides = [-(-side // d) * d for side, d in zip((16, 32, 32), divisors, strict=True)]
    if prod(sides) == prod(divisors):
        sides[2] *= 2
    return tuple(sides)


def two_nodules(crop_vox, num_inputs):
    """Return two crops with a bright ball each, and their masks; also positions, if needed."""
    grid = torch.stack(torch.meshgrid(*(torch.arange(n) for n in crop_vox), indexing="ij")).float()
    middle, masks = (torch.tensor(crop_vox) - 1) / 2, []
    for shift, radius in (((0, 0, 0), 4), ((-1, 3, -3), 6)):
        distance = (grid - (middle + torch.tensor(shift)).reshape(3, 1, 1, 1)).square().sum(0)
        masks.append(distance.sqrt() < radius)
    target = torch.stack(masks)[:, None].float()
    image = target * 0.8 - 0.9 + 0.2 * torch.randn_like(target)
    place = torch.rand(2, num_inputs - 1, 1, 1, 1).expand(-1, -1, *crop_vox)
    return torch.cat([image, place], dim=1), target


def learn(name, most_steps) -> tuple:
    """Train until the Dice on two nodules exceeds 0.9 (or `most_steps`); return both numbers."""
    crop_vox = learning_crop(name)
    network, num_inputs = network_of(name, crop_vox)
    image, target = two_nodules(crop_vox, num_inputs)
    optimizer = torch.optim.AdamW(network.parameters(), lr=0.003)
    for step in range(1, most_steps + 1):
        optimizer.zero_grad()
        loss_of(network.train(), image, target).backward()
        optimizer.step()
        if step % 10 == 0:
            with torch.no_grad():
                predicted = network.eval()(image) > 0
            reached = float(2 * (predicted & (target > 0)).sum() / (predicted.sum() + target.sum()))
            if reached > 0.9:
                break
    return reached, step


@pytest.mark.parametrize("name", QUICK_TO_LEARN)
@pytest.mark.slow
def test_a_network_learns_two_nodules_by_heart(name):
    assert learn(name, most_steps=300)[0] > 0.9


@pytest.mark.slow
@pytest.mark.parametrize("name", [n for n in SEGMENTING if n not in QUICK_TO_LEARN])
def test_every_other_network_learns_two_nodules_by_heart(name):
    assert learn(name, most_steps=400)[0] > 0.9


def test_draws_of_a_probabilistic_network_differ_and_are_seeded():
    network, _ = network_of("prob_unet")
    network.eval()
    image = torch.randn(1, 1, 16, 32, 32)
    with torch.no_grad():
        first, again, other = (
            network.sample(image, torch.Generator().manual_seed(seed)) for seed in (0, 0, 1)
        )
    assert first.shape == (16, 1, 16, 32, 32)
    assert torch.equal(first, again)
    assert not torch.equal(first, other)
    assert first.std(dim=0).max() > 0


def test_the_posterior_sees_the_outline_and_uncovered_voxels_count_for_nothing():
    network, _ = network_of("prob_unet")
    image = torch.randn(2, 1, 16, 32, 32)
    target, counts = torch.zeros(2, 1, 16, 32, 32), torch.ones(2, 1, 16, 32, 32)
    counts[:, :, 8:] = 0

    def loss(outline):
        torch.manual_seed(0)
        return float(network.own_loss(image, outline, counts, LOSSES))

    hidden, seen = target.clone(), target.clone()
    hidden[:, :, 10:, 10:20, 10:20] = 1
    seen[:, :, 2:6, 10:20, 10:20] = 1
    assert loss(hidden) == loss(target)
    assert loss(seen) != loss(target)


def test_the_place_changes_the_answer_of_the_network_that_is_told_it():
    network, num_inputs = network_of("position_unet")
    image = torch.randn(1, num_inputs, 16, 32, 32)
    moved = image.clone()
    moved[:, 1:] = 0.5
    image[:, 1:] = -0.5
    with torch.no_grad():
        assert not torch.equal(network.eval()(image), network(moved))
