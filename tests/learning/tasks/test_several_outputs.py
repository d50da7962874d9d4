"""The loss of a network with several outputs: weighted maps, and which structures are present."""

import pytest
import torch
from loss_values import total_loss
from torch.nn import functional

from quorum.config.losses import parse_losses
from quorum.learning.tasks.segmentation.batch import CategoricalBatch, SegmentationBatch
from quorum.learning.tasks.segmentation.loss import output_levels, presence_logits, presence_loss
from quorum.learning.tasks.segmentation.softmax import ClassLabels


def test_the_structure_loss_follows_its_formula_with_a_square_window():
    logits = torch.randn(3, 1, 40, 50)
    mask = torch.zeros_like(logits)
    mask[:2, :, 5:30, 20:50] = 1
    weights = 1 + 5 * (functional.avg_pool2d(mask, 31, stride=1, padding=15) - mask).abs()
    entropies = functional.binary_cross_entropy_with_logits(logits, mask, reduction="none")
    entropy = (weights * entropies).sum((2, 3)) / weights.sum((2, 3))
    both = (weights * logits.sigmoid() * mask).sum((2, 3))
    either = (weights * (logits.sigmoid() + mask)).sum((2, 3)) - both
    expected = (entropy + 1 - (both + 1) / (either + 1)).mean()

    target = mask[:, :, None]
    loss = total_loss({"structure": 1}, logits[:, :, None], target, torch.ones_like(target))
    torch.testing.assert_close(loss, expected)


def test_each_map_counts_with_its_networks_weight():
    target = torch.ones(1, 1, 1, 4, 4)
    batch = SegmentationBatch(target, target, counted=target)
    losses = parse_losses({"cross_entropy": 1})
    maps = [value * target for value in (2.0, -1.0, 0.0)]
    alone = torch.stack([batch.loss(losses, [logits], progress=0).total for logits in maps])
    weights = (0.5, 0.3, 0.2)
    together = batch.loss(losses, maps, progress=0, output_weights=weights).total
    torch.testing.assert_close(together, alone @ torch.tensor(weights))


def test_the_logits_of_presence_are_told_from_the_maps():
    logits, presence = torch.zeros(2, 3, 1, 4, 4), torch.ones(2, 3)
    assert len(output_levels([logits, presence])) == 1
    assert presence_logits([logits, presence]).equal(presence)
    assert presence_logits([logits, logits]) is presence_logits(logits) is None


def test_sigmoids_and_a_softmax_agree_on_which_structures_are_present():
    classes = torch.tensor([[0, 2, 2, 3], [1, 0, 0, 0]]).reshape(2, 1, 1, 1, 4)
    # The only voxel of the third structure doesn't count.
    is_valid = (classes != 3).float()
    is_labelled = torch.tensor([[True, True, True], [True, False, True]])
    with_softmax = CategoricalBatch(is_valid, ClassLabels(classes, is_valid, is_labelled))
    target = (classes == torch.arange(1, 4).reshape(1, 3, 1, 1, 1)).float()
    with_sigmoids = SegmentationBatch(
        is_valid, target, is_valid * is_labelled[..., None, None, None]
    )
    for batch in (with_softmax, with_sigmoids):
        is_present, is_counted = batch.presence()
        assert is_present.tolist() == [[0, 1, 0], [1, 0, 0]]
        assert is_counted.equal(is_labelled.float())

    right_where_labelled = torch.tensor([[-30.0, 30, -30], [30, 30, -30]])
    assert presence_loss(right_where_labelled, *with_softmax.presence()) == pytest.approx(
        0, abs=1e-6
    )
    assert presence_loss(-right_where_labelled, *with_softmax.presence()) == pytest.approx(30)
