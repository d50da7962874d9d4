r"""Search BiX-Net's skip connections on the training folds, and write them as an experiment.

Example:
    PYTHONPATH=workflow/extensions/architecture_search \
    python workflow/extensions/architecture_search/scripts/search_skips.py \
        --experiment results/plan_experiment/bixnas.yaml \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --fold 0 \
        --num-folds 5 \
        --seed 0 \
        --out-architecture out/architecture.yaml \
        --out-tried out/tried.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd
import torch
import yaml

from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import run_parts, samples_of
from quorum.learning.training.crops import check_size
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Stores, load_store
from quorum_architecture_search.evolution import SearchTrial, choose_trial
from quorum_architecture_search.networks.bixnas import BiXNetConfig
from quorum_architecture_search.networks.bixnas.skips import live_skips
from quorum_architecture_search.settings import SearchSkipsConfig
from quorum_architecture_search.supernet import SupernetTask, search

# Tells the draw of validation nodules from the search's own random numbers.
_SCORED_NODULES_STREAM = 2
_DATA_NAMES = {
    "scan": "real scans",
    "cut_out": "real nodules",
    "pasted": "pasted nodules",
    "phantom": "phantom nodules",
}


@step
def search_skips(
    *,
    experiment: Path,
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    out_architecture: Path,
    out_tried: Path,
    fold: int,
    num_folds: int,
    seed: int,
    threads: int = 1,
    config: SearchSkipsConfig,
) -> None:
    """Search BiX-Net's skip connections on the training folds, and write them as an experiment.

    A supernet contains all candidates: each decoder block takes features from any encoder block,
    and in the next iteration each encoder block from any decoder block. First, its weights and a
    relaxed selection (Gumbel softmax) are learned together, and each block keeps its three best
    inputs. Then training continues on random subsets, and an evolutionary search scores subsets by
    Dice on validation nodules with the shared weights. Among those within 0.002 of the best, the
    one with the fewest skips wins. The held-out fold and the test set are never used.

    Source: simplified from Wang 2021, BiX-NAS (arXiv 2106.14033), which trains each candidate.

    Args:
        experiment: The file of plan_experiment, for the experiment `bixnas`.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        consensus_files: Their consensus, from build_consensus.
        out_architecture: YAML file of an experiment to write. Copy it to config/experiments to
            train it.
        out_tried: Table `tried_skips` to write, one row per architecture.
        fold: The held-out fold, from 0.
        num_folds: Number of folds in `splits`.
        seed: Seed of the weights, the batches and the search.
        threads: Number of threads that torch may use.
        config: The size of the search.

    Raises:
        InputError: If the experiment's network isn't `bixnas`.
    """
    torch.set_num_threads(threads)
    planned = Experiment.read(experiment)
    network = planned.settings.network
    if not isinstance(network, BiXNetConfig):
        raise InputError(
            "the search for skip connections only works for the network bixnas, but the "
            f"experiment {planned.name} has the network {network.name}",
            "an experiment whose network is bixnas",
            "pass plan_experiment/bixnas.yaml from the results folder as --experiment",
        )
    samples = open_shards(shards, consensus_files)
    if samples.data_kind == "empty":
        raise InputError(
            "the search for skip connections has no images: the preprocessed files (shards) hold "
            "no samples",
            "at least one usable image",
            "check that the block `source` in your config file points to your data",
        )
    check_size(planned.settings, samples)
    run = RunSpec(
        experiment=planned, fold=fold, num_folds=num_folds, seed=seed, data_kind=samples.data_kind
    )
    task = SupernetTask(run, network)
    stores = _load_stores(task, samples, read_table(splits, "splits"), config.num_scored_nodules)

    trials = search(task, stores, config)
    best = choose_trial(trials)
    chosen = network.replace(skips=live_skips(best.skips)).to_dict()
    del chosen["dimensions"]  # it follows from the crop
    text = yaml.safe_dump({"network": chosen}, sort_keys=False, default_flow_style=None)
    write_text(out_architecture, _header(run, stores, config, best) + text)
    write_table([_trial_row(trial, run) for trial in trials], out_tried, "tried_skips")
    LOG.info("chosen: %s", chosen)
    log_counts("architectures", came_in=len(trials), went_out=len(trials))


def choose_nodules(indices: list[int], count: int, *, seed: int) -> list[int]:
    """Return at most `count` of the nodules, sampled without replacement, in ascending order."""
    rng = np.random.default_rng([seed, _SCORED_NODULES_STREAM])
    return sorted(rng.choice(indices, min(count, len(indices)), replace=False).tolist())


def _load_stores(
    task: SupernetTask, samples: SampleSet, splits: pd.DataFrame, num_scored: int
) -> Stores:
    """Return the run's training nodules, and at most `num_scored` of its validation nodules."""
    parts = run_parts(task.run.fold, task.run.num_folds)
    training = samples_of(samples, splits, parts.train)
    validation = samples_of(samples, splits, parts.validate)
    scored = choose_nodules(validation, num_scored, seed=task.run.seed)
    return Stores(
        train=load_store(samples, training, arrays=task.arrays, columns=task.columns),
        validation=load_store(samples, scored, arrays=task.arrays, columns=task.columns),
    )


def _header(run: RunSpec, stores: Stores, config: SearchSkipsConfig, best: SearchTrial) -> str:
    """Return the comment that says how an architecture was found."""
    return (
        f"# BiX-Net with skip connections found by a search on {_DATA_NAMES[run.data_kind]} "
        "(simplified from Wang 2021, BiX-NAS).\n"
        f"# Made by search_skips: {len(stores.train)} nodules for training, "
        f"{len(stores.validation)} for validation (fold {run.fold} of\n"
        f"# {run.num_folds} never used), {config.num_steps} steps of {run.settings.batch_size} "
        f"crops per phase, population {config.population},\n"
        f"# {config.generations} generations, seed {run.seed}; "
        f"validation Dice {best.dice:.3f} with the shared weights.\n"
    )


def _trial_row(trial: SearchTrial, run: RunSpec) -> Row:
    return {
        "generation": trial.generation,
        "validation_dice": trial.dice,
        "num_skips": len(trial.skips),
        "skips": [f"{source}>{target}" for source, target in live_skips(trial.skips)],
        "data_kind": run.data_kind,
    }


if __name__ == "__main__":
    run_step(search_skips)
