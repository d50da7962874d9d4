"""BiX-Net: its size, its graph, and the authors' checkpoints."""

import os
import zlib

import numpy as np
import pytest
import torch
from torch.utils.flop_counter import FlopCounterMode

from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum_architecture_search.networks.bixnas import BiXNetConfig
from quorum_architecture_search.networks.bixnas.released import load_released, released_name
from quorum_architecture_search.networks.bixnas.skips import (
    ALL_SKIPS,
    SEARCHED_SKIPS,
    Skip,
    live_skips,
)

pytestmark = pytest.mark.keep_in_ci


def build(**settings):
    return BiXNetConfig(name="bixnas", dimensions=2, **settings).build(3, 1)


def test_it_has_the_papers_weights_without_those_that_never_get_a_gradient():
    """The paper's 0.38 million are 383,904 in the authors' code, with parts that lead nowhere."""
    two_norms = 2 * 2 * 48
    bridge = 2 * 48 * 48 * 9 + two_norms
    ten_dead_blocks = 10 * two_norms
    num_weights = sum(weight.numel() for weight in build().parameters())
    assert num_weights + bridge + ten_dead_blocks == 383_904


def test_it_takes_the_papers_computation():
    """The paper's 28.0 GMAC at 512 x 512 pixels also count norms and activations."""
    with torch.device("meta"), FlopCounterMode(display=False) as counter:
        build()(torch.empty(1, 3, 1, 512, 512))
    assert counter.get_total_flops() / 2 == pytest.approx(28.0e9, rel=0.02)


def test_the_default_crops_of_nodules_suit_it():
    TrainingConfig(network={"name": "bixnas"}).check()
    network = BiXNetConfig(name="bixnas", block_channels=2, full_size_channels=2).build(1, 1)
    assert network(torch.rand(1, 1, 24, 48, 48)).shape == (1, 1, 24, 48, 48)


def test_other_skips_than_the_authors_are_named_as_a_departure():
    assert not BiXNetConfig(name="bixnas").departures(is_pretrained=False)
    (sentence,) = BiXNetConfig(name="bixnas", skips=ALL_SKIPS).departures(is_pretrained=False)
    assert "skip connections" in sentence


def test_only_skips_that_lead_to_the_head_are_live():
    assert live_skips(ALL_SKIPS) == ALL_SKIPS
    assert set(live_skips([*SEARCHED_SKIPS, Skip("E1/4", "E1/8")])) == set(SEARCHED_SKIPS)


@pytest.mark.parametrize(
    ("skips", "message"),
    [
        ([*SEARCHED_SKIPS, ("D3/2", "E1/2")], "input of E1/2"),
        ([*SEARCHED_SKIPS, ("stem", "E4/2")], "E4/2"),
        (SEARCHED_SKIPS[1:], "no skip leads to E1/2"),
        ([], "no skip leads to D3/2"),
    ],
)
def test_skips_that_make_no_network_are_refused(skips, message):
    with pytest.raises(InputError, match=message):
        BiXNetConfig(name="bixnas", skips=skips)


def made_up(name, shape):
    """Return a plausible weight that depends only on its name and shape."""
    values = np.random.RandomState(zlib.crc32(name.encode())).standard_normal(shape)
    if len(shape) == 4:
        return torch.tensor(values * np.sqrt(2 / np.prod(shape[1:])), dtype=torch.float32)
    is_scale = name.endswith(("weight", "running_var"))
    return torch.tensor(is_scale + 0.1 * values, dtype=torch.float32)


@pytest.mark.parametrize(
    ("has_attention", "expected"),
    [(False, [0.1442, 0.1018, 0.0987, 0.0771]), (True, [0.0721, 0.0509, 0.0493, 0.0384])],
)
@torch.no_grad()
def test_a_checkpoint_gives_the_logits_of_the_authors_code(tmp_path, has_attention, expected):
    """The expected logits are from their commit 36490ad, with own convolutions in each block."""
    ours = build(shares_convolutions=False, has_attention=has_attention).state_dict()
    shapes = {released_name(name): weight.shape for name, weight in ours.items()}
    weights = {name: made_up(name, shape) for name, shape in shapes.items()}
    torch.save({"state_dict": weights}, tmp_path / "bixnet.pt")
    image = 10 * made_up("image", (1, 3, 64, 64))
    logits = load_released(tmp_path / "bixnet.pt")(image[:, :, None])
    assert logits[0, 0, 0].diagonal()[::16].tolist() == pytest.approx(expected, abs=1e-4)


def test_a_checkpoint_of_another_network_is_refused(tmp_path):
    torch.save({"state_dict": {"fc.weight": torch.zeros(1)}}, tmp_path / "other.pt")
    with pytest.raises(InputError, match="the authors of BiX-Net"):
        load_released(tmp_path / "other.pt")


def test_a_checkpoint_cannot_run_code(tmp_path):
    class Attack:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "attacked"),)

    torch.save({"state_dict": Attack()}, tmp_path / "bixnet.pt")
    with pytest.raises(InputError):
        load_released(tmp_path / "bixnet.pt")
    assert not (tmp_path / "attacked").exists()
