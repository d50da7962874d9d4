"""Boltzmann machines that are small enough to enumerate all their states."""

import itertools

import numpy as np
import pytest
import torch
from network_factory import build

NUM_PIXELS = 4
PATTERNS = torch.tensor([[1.0, 1, 0, 0], [0, 0, 1, 1]])


def make_machine(dense, weight_std=None, **settings):
    """Return a machine on 2 x 2 pixels; by default, several hidden layers are trained jointly."""
    torch.manual_seed(0)
    settings = {"is_joint": len(dense) > 1} | settings
    machine = build("boltzmann", dimensions=2, grid=2, dense=dense, **settings)
    if weight_std is not None:
        for parameter in machine.parameters():
            torch.nn.init.normal_(parameter, std=weight_std)
    return machine


def all_states(sizes):
    """Return all combinations of binary layers of these sizes: for each, (combination, unit)."""
    rows = torch.tensor(list(itertools.product((0.0, 1.0), repeat=sum(sizes))))
    return list(rows.split(sizes, dim=1))


def pattern_images(repeats):
    """Return the two `PATTERNS` as images from -1 to 1, in turn: (2 * repeats, 1, 1, 2, 2)."""
    return (PATTERNS * 2 - 1).reshape(2, 1, 1, 2, 2).repeat(repeats, 1, 1, 1, 1)


def log_likelihood(machine, dense):
    """Return the exact mean log likelihood of the two patterns."""
    states = all_states([NUM_PIXELS, *dense])
    logits = -machine.energy(states)
    by_pattern = [logits[(states[0] == pattern).all(1)].logsumexp(0) for pattern in PATTERNS]
    return torch.stack(by_pattern).mean() - logits.logsumexp(0)


@pytest.mark.parametrize("dense", [[3], [3, 2]])
def test_energies_and_conditionals_are_those_of_the_enumerated_machine(dense):
    machine = make_machine(dense, weight_std=1.0).double()
    states = [state.double() for state in all_states([NUM_PIXELS, *dense])]
    logits = -machine.energy(states)
    probabilities = logits.softmax(0)
    fixed_states = [state[5:6] for state in states]  # any one combination
    is_as_given = [(state == row).all(1) for state, row in zip(states, fixed_states, strict=True)]

    for layer, state in enumerate(states):
        # By definition: the layer's mean over the combinations whose other layers are as given.
        others_match = torch.stack(is_as_given[:layer] + is_as_given[layer + 1 :]).all(0)
        weights = probabilities[others_match]
        expected = weights @ state[others_match] / weights.sum()
        torch.testing.assert_close(machine.conditional(fixed_states, layer)[0], expected)
    # Only a machine with one hidden layer has a free energy in closed form.
    if len(dense) == 1:
        expected = -logits[is_as_given[0]].logsumexp(0)
        torch.testing.assert_close(machine.free_energy(fixed_states[0], 0)[0], expected)


def test_each_pair_of_layers_of_a_deep_belief_network_is_a_restricted_machine():
    """The free energy of the upper pair matches the one found by enumeration."""
    machine = make_machine([3, 2], weight_std=1.0, is_joint=False)
    lower, upper = all_states([3, 2])
    coupling = (lower @ machine.weights[1] * upper).sum(1)
    energy = -(lower @ machine.lower[1]) - upper @ machine.upper[1] - coupling
    for state in lower.unique(dim=0):
        # By definition: -log of the sum of exp(-energy) over all states of the upper layer.
        expected = -(-energy[(lower == state).all(1)]).logsumexp(0)
        torch.testing.assert_close(machine.free_energy(state[None], 1)[0], expected)


def test_late_in_training_only_the_upper_pair_of_a_deep_belief_network_learns():
    machine = make_machine([3, 2], weight_std=1.0, is_joint=False)
    progress = 0.9
    machine.self_supervised_loss(torch.rand(8, 1, 1, 2, 2), progress).backward()
    assert machine.down[0].weight.grad is None
    assert machine.down[1].weight.grad.any()


@pytest.mark.parametrize("dense", [[4], [4, 2]])
def test_a_trained_machine_makes_the_patterns_likely_and_reconstructs_and_generates_them(dense):
    """The data are two of sixteen patterns, so the log likelihood can reach log(1 / 2)."""
    machine = make_machine(dense)
    assert log_likelihood(machine, dense).item() == pytest.approx(np.log(1 / 16), abs=0.05)
    images = pattern_images(16)
    optimizer = torch.optim.Adam(machine.parameters(), 0.03)
    for step in range(400):
        machine.self_supervised_loss(images, step / 400).backward()
        optimizer.step()
        optimizer.zero_grad()
    # On their geometric mean, the patterns now have a probability above 0.2, up from 1 / 16.
    assert log_likelihood(machine, dense) > -1.6

    with torch.no_grad():
        code, pixels = machine(images)
        generated = machine.generate_images(200).round()
    assert code.shape == (32, dense[-1])
    assert ((pixels > 0.5) == (PATTERNS.repeat(16, 1) > 0.5)).all()
    is_pattern = (generated[:, None] == PATTERNS).all(2).any(1)
    assert is_pattern.float().mean() > 0.6, "of images of noise, an eighth are"


@pytest.mark.parametrize("dense", [[4], [4, 2]])
def test_the_sampled_gradient_is_aligned_with_the_exact_one(dense):
    machine = make_machine(dense, weight_std=0.3, num_sweeps=30)
    weights = [layer.weight for layer in machine.down]

    def gradient(loss):
        return torch.cat([part.flatten() for part in torch.autograd.grad(loss, weights)])

    exact = gradient(-log_likelihood(machine, dense))
    progress = 0.999  # the end of the training
    sampled = gradient(machine.self_supervised_loss(pattern_images(5000), progress))
    assert torch.cosine_similarity(exact, sampled, dim=0) > 0.95
