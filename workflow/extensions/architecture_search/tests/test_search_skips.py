"""search_skips: the candidates, the choice, and an experiment that can be trained."""

import numpy as np
import pytest
import torch
import yaml
from model_factory import NUM_FOLDS, make_cohort, tiny_experiment, tiny_run_spec

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum_architecture_search.evolution import SearchTrial, choose_trial, evolve
from quorum_architecture_search.networks.bixnas.skips import Skip
from quorum_architecture_search.settings import SearchSkipsConfig
from quorum_architecture_search.supernet import SupernetTask, preferred_skips
from scripts.search_skips import choose_nodules, search_skips

NETWORK = {"name": "bixnas", "block_channels": 4, "full_size_channels": 4}


def run_search(cohort, experiment, folder):
    """Run a tiny search; return the paths of the architecture and of the table."""
    architecture = folder / "architecture.yaml"
    tried = folder / "tried.csv"
    search_skips(
        experiment=experiment,
        splits=cohort.splits,
        shards=cohort.shards,
        out_architecture=architecture,
        out_tried=tried,
        fold=0,
        num_folds=NUM_FOLDS,
        seed=0,
        config=SearchSkipsConfig(num_steps=2, population=3, generations=2, num_scored_nodules=2),
    )
    return architecture, tried


def test_closed_gates_give_the_network_without_those_skips():
    run = tiny_run_spec(network=NETWORK)
    task = SupernetTask(run, run.settings.network)
    supernet = task.build_network(seed=0).train()
    task.narrow()
    optional = task.optional[::2]
    small = run.settings.network.replace(skips=(*task.favourites, *optional)).build(1, 1)
    small.load_state_dict({name: supernet.state_dict()[name] for name in small.state_dict()})

    task.open_only(supernet, optional)
    image = torch.randn(2, 1, 8, 32, 32)
    with torch.no_grad():
        torch.testing.assert_close(supernet(image), small(image))
        supernet.gates = {}  # opens all gates again
        assert not torch.allclose(supernet(image), small(image), atol=0.01)


def test_the_first_phase_keeps_the_three_best_of_each_block():
    second, worst, best, third = (Skip(f"E1/{stride}", "D1/16") for stride in (2, 4, 8, 16))
    alone = Skip("stem", "E1/2")
    preferences = {second: 0.1, worst: -1.0, best: 2.0, third: 0.0, alone: 0.0}
    assert preferred_skips(preferences) == [[best, second, third], [alone]]


def test_of_architectures_with_nearly_the_best_dice_the_one_with_fewest_skips_is_chosen():
    large = SearchTrial(generation=0, dice=0.8, skips=frozenset({1, 2}))
    small = SearchTrial(generation=0, dice=0.7995, skips=frozenset({1}))
    poor = SearchTrial(generation=0, dice=0.7, skips=frozenset())
    assert choose_trial([large, small, poor]) == small
    assert choose_trial([large, small._replace(dice=0.79)]) == large


def test_evolution_finds_what_is_rewarded_and_keeps_to_the_candidates():
    candidates = list(range(12))
    rewarded = set(candidates[::2])

    def score(skips):
        assert skips <= set(candidates)
        # The share of the skips that are rightly in or rightly out.
        return 1 - len(skips ^ rewarded) / len(candidates)

    trials = evolve(score, candidates, population=12, generations=12, rng=np.random.default_rng(0))
    assert len(trials) == 12 * 12
    best_at_first = max(trial.dice for trial in trials if trial.generation == 0)
    assert max(trial.dice for trial in trials) > best_at_first
    assert trials[0].skips == set(candidates)


@pytest.mark.keep_in_ci
def test_the_search_writes_an_experiment_that_can_be_planned(tmp_path):
    cohort = make_cohort(tmp_path)
    experiment = cohort.write_experiment("bixnas", network=NETWORK)
    architecture, tried = run_search(cohort, experiment, tmp_path)

    # The numbers in the header are the settings in `run_search`.
    header = [line for line in architecture.read_text().splitlines() if line.startswith("# ")]
    assert "on phantom nodules" in header[0]
    assert "2 for validation (fold 0 of" in header[1]
    assert "2 steps of 2 crops per phase, population 3" in header[2]
    assert "2 generations, seed 0" in header[3]

    network = yaml.safe_load(architecture.read_text())["network"]
    planned = tiny_experiment(network=network).settings.network
    assert planned.to_dict() == {"dimensions": 3, **network}

    table = read_table(tried, "tried_skips")
    # Two generations of three.
    assert len(table) == 6
    assert [">".join(skip) for skip in network["skips"]] in table["skips"].tolist()


def test_the_search_refuses_another_network(tmp_path):
    cohort = make_cohort(tmp_path)
    with pytest.raises(InputError, match="only works for the network bixnas"):
        run_search(cohort, cohort.write_experiment("tiny"), tmp_path)


def test_nodules_for_scoring_are_sampled_by_seed_without_replacement():
    assert choose_nodules([5, 6, 7], count=9, seed=0) == [5, 6, 7]
    nodules = list(range(50))
    sampled = choose_nodules(nodules, count=8, seed=0)
    assert len(set(sampled)) == 8
    assert sampled == choose_nodules(nodules, count=8, seed=0)
    assert sampled != choose_nodules(nodules, count=8, seed=1)
