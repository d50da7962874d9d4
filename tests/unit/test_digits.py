"""Handwritten digits: their files, networks that learn without labels, and probes."""

import gzip
import itertools
import re

import freeze_plan
import learn_gates
import numpy as np
import pandas as pd
import pytest
import torch
import train_model
import write_report
import yaml
from model_factory import tiny_settings
from sample_steps import make_data_set, split
from score_experiment import main as score

from quorum.core.config import EXPERIMENTS, experiment_settings
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml, merge
from quorum.datasets import digits
from quorum.networks import build_network


def test_mnists_files_are_read_and_its_test_set_stays_apart(real_data, tmp_path):
    root = real_data / "mnist"
    listed = digits.list_samples({"root": str(root), "num_samples": None})
    assert listed["published_part"].value_counts().to_dict() == {"train": 60_000, "test": 10_000}
    assert listed["class"].iloc[:5].tolist() == ["5", "0", "4", "1", "9"]
    sample = digits.read_sample({"root": str(root)}, listed.iloc[0].to_dict())
    assert (sample.image.shape, sample.image.max()) == ((1, 1, 28, 28), 255)
    for path in root.iterdir():
        content = gzip.decompress(path.read_bytes())
        (tmp_path / path.stem).write_bytes(content[:-1] if "t10k-images" in path.name else content)
    with pytest.raises(InputError, match="t10k-images-idx3-ubyte is damaged"):
        digits.list_samples({"root": str(tmp_path), "num_samples": None})


def states_of(sizes) -> list:
    """Return all states of binary layers, as one tensor per layer."""
    rows = torch.tensor(list(itertools.product((0.0, 1.0), repeat=sum(sizes))))
    return list(rows.split(sizes, dim=1))


@pytest.mark.parametrize("sizes", [[4, 3], [4, 3, 2]])
def test_energies_and_conditionals_are_those_of_the_enumerated_machine(sizes):
    torch.manual_seed(0)
    keys = {"grid": 2, "dense": sizes[1:], "is_joint": len(sizes) > 2}
    machine = build_network({"name": "boltzmann", "dimensions": 2, **keys}, 1, 1).double()
    for parameter in machine.parameters():
        torch.nn.init.normal_(parameter)
    states = [state.double() for state in states_of(sizes)]
    logits = -machine.energy(states)
    share = (logits - logits.logsumexp(0)).exp()
    for layer in range(len(sizes)):
        # Each unit's probability, given the state that all other layers have in the first row.
        others = [k for k in range(len(sizes)) if k != layer]
        fits = torch.stack([(states[k] == states[k][5]).all(1) for k in others]).all(0)
        expected = (share[fits, None] * states[layer][fits]).sum(0) / share[fits].sum()
        found = machine.given([state[5:6] for state in states], layer)[0]
        torch.testing.assert_close(found, expected)
    pixels = states[0][5:6]
    if len(sizes) == 2:
        own = (states[0] == pixels).all(1)
        torch.testing.assert_close(machine.free_energy(pixels, 0)[0], -logits[own].logsumexp(0))


def test_each_pair_of_layers_of_a_deep_belief_network_is_a_restricted_machine():
    """By enumeration; and only the pair whose turn it is learns."""
    torch.manual_seed(0)
    machine = build_network(
        {"name": "boltzmann", "dimensions": 2, "grid": 2, "dense": [3, 2], "is_joint": False}, 1, 1
    )
    for parameter in machine.parameters():
        torch.nn.init.normal_(parameter)
    low, high = states_of([3, 2])
    pair = low @ machine.weights[1]
    energy = -(low @ machine.lower[1]) - high @ machine.upper[1] - (pair * high).sum(1)
    for values in low.unique(dim=0):
        own = (low == values).all(1)
        free = machine.free_energy(values[None], 1)[0]
        torch.testing.assert_close(free, -(-energy[own]).logsumexp(0))
    machine.own_loss(torch.rand(8, 1, 1, 2, 2), 0.9).backward()
    assert machine.down[0].weight.grad is None
    assert machine.down[1].weight.grad.any()


@pytest.mark.parametrize("dense", [[4], [4, 2]])
def test_training_raises_the_likelihood_of_the_data(dense):
    """Of two patterns among sixteen; from log(1 / 16) towards log(1 / 2)."""
    torch.manual_seed(0)
    keys = {"grid": 2, "dense": dense, "is_joint": len(dense) > 1}
    machine = build_network({"name": "boltzmann", "dimensions": 2, **keys}, 1, 1)
    patterns, states = torch.tensor([[1.0, 1, 0, 0], [0, 0, 1, 1]]), states_of([4, *dense])

    def likelihood() -> float:
        logits = -machine.energy(states)
        of_each = [logits[(states[0] == one).all(1)].logsumexp(0) for one in patterns]
        return float((torch.stack(of_each) - logits.logsumexp(0)).mean())

    images = (patterns * 2 - 1).reshape(2, 1, 1, 2, 2).repeat(16, 1, 1, 1, 1)
    optimizer = torch.optim.Adam(machine.parameters(), 0.03)
    with torch.no_grad():
        assert likelihood() == pytest.approx(np.log(1 / 16), abs=0.05)
    for step in range(400):
        machine.own_loss(images, step / 400).backward()
        optimizer.step()
        optimizer.zero_grad()
    with torch.no_grad():
        assert likelihood() > -1.6
        code, pixels = machine(images)
        drawn = machine.draw_images(200).round()
    assert code.shape == (32, dense[-1])
    assert ((pixels > 0.5) == (patterns.repeat(16, 1) > 0.5)).all()
    is_known = (drawn[:, None] == patterns).all(2).any(1)
    assert is_known.float().mean() > 0.6, "an eighth of all images of noise"


@pytest.mark.parametrize("dense", [[4], [4, 2]])
def test_the_gradient_points_where_that_of_the_enumerated_likelihood_does(dense):
    torch.manual_seed(0)
    keys = {"grid": 2, "dense": dense, "is_joint": len(dense) > 1, "num_sweeps": 30}
    machine = build_network({"name": "boltzmann", "dimensions": 2, **keys}, 1, 1)
    for parameter in machine.parameters():
        torch.nn.init.normal_(parameter, std=0.3)
    patterns, states = torch.tensor([[1.0, 1, 0, 0], [0, 0, 1, 1]]), states_of([4, *dense])
    logits = -machine.energy(states)
    of_each = [logits[(states[0] == one).all(1)].logsumexp(0) for one in patterns]
    weights = [layer.weight for layer in machine.down]
    exact = torch.autograd.grad(logits.logsumexp(0) - torch.stack(of_each).mean(), weights)
    images = (patterns * 2 - 1).reshape(2, 1, 1, 2, 2).repeat(5000, 1, 1, 1, 1)
    found = torch.autograd.grad(machine.own_loss(images, 0.999), weights)
    pair = [torch.cat([one.flatten() for one in part]) for part in (exact, found)]
    assert torch.cosine_similarity(*pair, dim=0) > 0.95


@pytest.mark.slow
def test_perceptrons_learn_the_gates_that_a_line_separates(tmp_path):
    parts = [load_yaml(EXPERIMENTS.parent / name) for name in ("config.yaml", "digits.yaml")]
    settings = experiment_settings(merge(*parts), "gates")
    plan = tmp_path / "plan.yaml"
    plan.write_text(yaml.safe_dump({"name": "a", "consensus": "majority", "settings": settings}))
    learn_gates.main(["--plan", str(plan), "--out-gates", str(tmp_path / "gates.csv")])
    found = read_table(tmp_path / "gates.csv", "gates").set_index("gate")
    assert found["num_right"].drop("XOR").tolist() == [4, 4, 4]
    assert found.loc["XOR", "num_right"] < 4
    weights = found.loc["AND", ["first_weight", "second_weight", "bias"]].astype(float)
    assert weights["first_weight"] + weights["second_weight"] + weights["bias"] > 0
    assert max(weights["first_weight"], weights["second_weight"]) + weights["bias"] <= 0


def check_the_test_set(folder, flags):
    """Check that a frozen plan opens it, and that its use is logged."""
    splits = pd.read_csv(folder / "splits.csv").replace({"part": {"fold1": "test"}})
    splits.to_csv(folder / "splits.csv", index=False)
    plan, looks, out = folder / "plan.json", folder / "looks", folder / "opened"
    analysis = EXPERIMENTS.parent / "analysis_plan.yaml"
    freeze_plan.main(["--plan", str(analysis), "--looks", str(looks), "--out-plan", str(plan)])
    flags = [*flags, "--frozen-plan", plan, "--looks", looks, "--out-tables", out]
    score([str(word) for word in flags])
    found = read_table(out / "probe_summary.csv", "probe_summary")
    assert found["num_samples"].unique() == (splits["part"] == "test").sum()
    assert len(list(looks.iterdir())) == 1
    tables = [str(out / f"{name}.csv") for name in ("probe_summary", "looks")]
    write_report.main(["--tables", *tables, "--out-report", str(folder / "opened_report")])
    page = (folder / "opened_report" / "index.html").read_text()
    assert "Exploratory: look 1 (a)." in page, "the analysis plan names another network"


@pytest.mark.slow
def test_features_are_learned_without_labels_and_probed_with_few(tmp_path):
    samples, _ = make_data_set(
        tmp_path, spacing_mm=(1, 1, 1), kind="digits", root=None, num_samples=400
    )
    split(tmp_path)
    study = load_yaml(EXPERIMENTS.parent / "digits.yaml")["train_model"]
    own = load_yaml(EXPERIMENTS / "autoencoder.yaml")
    changes = {"max_steps": 150, "validate_every_steps": 75, "schedule": {"warmup_steps": 5}}
    settings = merge(merge(tiny_settings(), study), {**own, **changes})
    network, task = own["network"] | {"grid": 8}, {"name": "features", "num_labels": [50, None]}
    settings |= {"crop_vox": [1, 8, 8], "network": network, "task": task}
    plan = tmp_path / "plan.yaml"
    plan.write_text(yaml.safe_dump({"name": "a", "consensus": "majority", "settings": settings}))
    shared = ["--plan", plan, "--splits", tmp_path / "splits.csv", "--shards", *samples.paths]
    outputs = [word for name in ("model.pt", "history.csv", "record.json")
               for word in (f"--out-{name.split('.')[0]}", tmp_path / name)]  # fmt: skip
    flags = ["--fold", 0, "--num-folds", 3, "--seed", 0, "--checkpoints", tmp_path / "checkpoints"]
    train_model.main([str(word) for word in (*shared, *flags, *outputs)])
    flags = ["--models", tmp_path / "model.pt", "--resamples", 50, "--seed", 0]
    score([str(word) for word in (*shared, *flags, "--out-tables", tmp_path / "tables")])
    check_the_test_set(tmp_path, [*shared, *flags])
    found = read_table(tmp_path / "tables" / "probe_summary.csv", "probe_summary")
    assert found["num_labels"].unique().tolist() == [50, 266]
    accuracy = found.set_index(["features", "num_labels"])["value"]
    assert accuracy["learned", 266] > 0.8
    assert accuracy["learned", 266] > accuracy["learned", 50] > 0.4
    tables = [tmp_path / "tables" / f"{name}.csv" for name in ("probe_summary", "first_layer")]
    write_report.main([*map(str, ("--tables", *tables, "--out-report", tmp_path / "report"))])
    page = (tmp_path / "report" / "models.html").read_text()
    assert re.search(r"With 50 labelled \w+, a linear model on the features of", page)
    assert page.count('class="sample"') == 1, "one picture of the first layer"
