"""The losses of structures that exclude each other, against PyTorch's and against one-hot masks."""

import pytest
import torch
from loss_values import softmax_loss, total_loss
from torch.nn import functional

from quorum.config.losses import parse_losses
from quorum.learning.tasks.segmentation import softmax
from quorum.learning.tasks.segmentation import task as segmentation
from quorum.learning.tasks.segmentation.batch import CategoricalBatch
from quorum.learning.tasks.segmentation.softmax import ClassLabels, softmax_probabilities
from quorum.learning.training.store import LabelCrops

RANDOM = torch.Generator().manual_seed(0)
LOGITS = 2 * torch.randn(2, 3, 4, 6, 6, generator=RANDOM)
WITH_BACKGROUND = torch.cat([torch.zeros(2, 1, 4, 6, 6), LOGITS], 1)
VALUES = torch.randint(4, (2, 4, 6, 6), generator=RANDOM)
IS_VALID = torch.rand(VALUES.shape, generator=RANDOM) < 0.8
CROSS_ENTROPY = {"cross_entropy": 1.0}
# Each class's share in each value of the label map: (value, class).
ONE_READER = torch.eye(4)
FOUR_READERS = torch.tensor([[4, 0, 0, 0], [1, 3, 0, 0], [1, 1, 2, 0], [0, 0, 0, 4]]) / 4


def labels_of(*heads, values=VALUES, has_reader=(1, 1, 1)):
    targets = torch.stack([shares.T[1:] for shares in heads], 1).expand(2, -1, -1, -1)
    has_reader = torch.tensor(has_reader)[:, None].expand(2, -1, len(heads))
    return ClassLabels.of(LabelCrops(values, None), targets, has_reader, IS_VALID)


def test_the_background_has_the_logit_zero():
    expected = WITH_BACKGROUND.softmax(1)[:, 1:]
    torch.testing.assert_close(softmax_probabilities(LOGITS.clone(), 3), expected)


@pytest.mark.parametrize(("shares", "num_labels"), [(ONE_READER, 1), (FOUR_READERS, 3)])
def test_the_cross_entropy_ends_as_pytorchs_categorical_one(shares, num_labels):
    labels = labels_of(shares)
    assert labels.classes.shape[1] == num_labels
    target = shares[VALUES].movedim(-1, 1)
    expected = functional.cross_entropy(WITH_BACKGROUND, target, reduction="none")[IS_VALID].mean()
    torch.testing.assert_close(softmax_loss(CROSS_ENTROPY, LOGITS, labels, 1), expected)


@pytest.mark.parametrize("name", ["dice", "batch_dice", "residual_moment"])
def test_other_terms_equal_those_of_one_hot_masks_and_skip_uncounted_voxels(name):
    log_odds = WITH_BACKGROUND.softmax(1)[:, 1:].logit()
    target = FOUR_READERS[VALUES].movedim(-1, 1)[:, 1:]
    expected = total_loss({name: 1}, log_odds, target, IS_VALID[:, None].expand_as(target).float())
    logits = LOGITS.clone().requires_grad_()
    loss = softmax_loss({name: 1}, logits, labels_of(FOUR_READERS), 1)
    torch.testing.assert_close(loss, expected)
    loss.backward()
    assert logits.grad.any()
    assert not logits.grad.any(1)[~IS_VALID].any()


def test_missing_a_small_structure_costs_more_early_in_training():
    values = torch.zeros_like(VALUES)
    values[0, 0, 0] = 1
    labels = labels_of(ONE_READER, values=values)
    only_background = torch.full_like(LOGITS, -9)
    early, late = (softmax_loss(CROSS_ENTROPY, only_background, labels, done) for done in (0, 1))
    assert early > 1.5 * late


def test_a_structure_that_nobody_looked_for_may_be_predicted_in_the_background():
    perfect = 40.0 * ONE_READER[VALUES].movedim(-1, 1)[:, 1:] - 20
    weights = CROSS_ENTROPY | {"batch_dice": 1.0}
    unlabelled = labels_of(ONE_READER, values=VALUES % 3, has_reader=(1, 1, 0))
    assert softmax_loss(weights, perfect, unlabelled, 1) < 1e-4
    absent = labels_of(ONE_READER, values=VALUES % 3)
    assert softmax_loss(weights, perfect, absent, 1) > 1

    shared, total = CategoricalBatch(LOGITS, absent).dice_counts(perfect)
    assert (2 * shared / total).tolist() == [1, 1, 0]


def test_each_head_has_its_own_softmax_at_each_level_of_deep_supervision():
    def loss(logits, *heads):
        levels = [logits, logits[..., ::2, ::2, ::2]]
        return softmax_loss(CROSS_ENTROPY, levels, labels_of(*heads), 1)

    both = loss(torch.stack([LOGITS, -LOGITS], 2).flatten(1, 2), ONE_READER, FOUR_READERS)
    torch.testing.assert_close(both, (loss(LOGITS, ONE_READER) + loss(-LOGITS, FOUR_READERS)) / 2)


@pytest.mark.parametrize("has_reader", [(1, 1, 1), (1, 0, 1)])
def test_slabs_change_neither_the_loss_nor_its_gradient(monkeypatch, has_reader):
    batch = CategoricalBatch(LOGITS, labels_of(FOUR_READERS, has_reader=has_reader))

    def results():
        logits = LOGITS.clone().requires_grad_()
        loss = batch.loss(parse_losses(CROSS_ENTROPY | {"dice": 1}), [logits], progress=0.2).total
        return loss, torch.autograd.grad(loss, logits), batch.dice_counts(LOGITS)

    whole = results()
    monkeypatch.setattr(softmax, "_MAX_WHOLE_VALUES", 0)
    torch.testing.assert_close(results(), whole, rtol=1e-5, atol=1e-8)


@pytest.mark.slow
def test_the_loss_compiles_to_one_graph_with_the_same_value_and_gradient():
    # This backend traces as the usual one does, but needs no compiler.
    compiled = torch.compile(segmentation._measure, fullgraph=True, backend="aot_eager")
    classes = torch.randint(3, (2, 1, 2, 4, 4))
    is_labelled = torch.tensor([[True, True, False], [True] * 3])
    labels = ClassLabels(classes, torch.ones(classes.shape), is_labelled)
    logits = torch.randn(2, 3, 2, 4, 4, requires_grad=True)

    def results(measure):
        losses = parse_losses(CROSS_ENTROPY | {"batch_dice": 1})
        batch = CategoricalBatch(logits, labels)
        levels = [logits, logits[..., ::2, ::2]]
        loss, counts = measure(batch, losses, levels, torch.tensor(0.2), (), counts_dice=True)
        return loss.total, torch.autograd.grad(loss.total, logits), counts

    torch.testing.assert_close(results(compiled), results(segmentation._measure))
