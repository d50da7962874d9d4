"""The step of the rule train_model."""

import json
import time
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import torch

from quorum.config.experiment import Experiment
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.jobs import slurm
from quorum.jobs.allocations import mark_finished, requeueing_at_time_limit
from quorum.learning.baselines.rules import fit_baseline, load_cases
from quorum.learning.tasks.classification.feature_files import add_features
from quorum.learning.tasks.classification.linear_probe import fit_linear_probe
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.training.checkpoints import remove_folder
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.fit import (
    RunFolders,
    TrainingData,
    TrainingResult,
    largest_batch_size,
    train,
)
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.processes import preempted_by_sigterm
from quorum.learning.training.records import TrainingStatistics
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.runs import prepare_run, write_run
from quorum.learning.training.strategy import strategy_of
from quorum.learning.training.task import AnyTask
from quorum.learning.training.transfer import with_start_file
from quorum.results.prediction.confidence_choice import with_min_confidences
from quorum.results.prediction.postprocessing_choice import with_chosen_postprocessing


@step
def train_model(
    *,
    experiment: Path,
    splits: Path,
    shards: list[Path],
    slices: Path | None = None,
    features: Path | None = None,
    start: Path | None = None,
    out_model: Path,
    out_history: Path,
    out_record: Path,
    out_tensorboard: Path | None = None,
    fold: int,
    num_folds: int,
    seed: int,
    checkpoints: Path | None = None,
    resume: Path | None = None,
    find_batch_size: bool = False,
    hardware: Hardware = Hardware(),  # noqa: B008 (it is frozen)
) -> None:
    """Train one run of an experiment: a network, a linear probe, or a baseline.

    Run k is scored on fold k, validates on fold k + 1 (mod K) and trains on the other folds.
    Without `has_validation_fold` it trains on that one too. The test set is never used, and the
    scored fold chooses nothing.

    Samples are kept in memory (1.0 MB per nodule of 40 x 80 x 80 voxels) or, if they don't fit,
    worker processes read the crops of the next steps. Either way, batches depend only on seed, step
    and rank, so a killed run resumes exactly from its last checkpoint.

    Source of the defaults: a compact U-Net, Dice (Milletari 2016, arXiv 1606.04797) and
    cross-entropy, Muon (Liu 2025, arXiv 2502.16982).

    Args:
        experiment: The file of plan_experiment.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        slices: Table `slices`; only needed if the position is an input.
        features: For a linear probe, the file of extract_features.
        start: The file that `start_from.weights` stands for: another experiment's model, or that
            of download_weights.
        out_model: `model.pt` to write; `quorum.load_model` reads it.
        out_history: Table `history` to write, one row per step.
        out_record: `record.json` to write: settings, digests, versions, hardware and time.
        out_tensorboard: Folder for the history as TensorBoard files, written during training.
        fold: The held-out fold, from 0; `num_folds` for a final model that trains on all.
        num_folds: Number of folds in `splits`.
        seed: Seed of the weights and batches.
        checkpoints: Folder for the checkpoints, which are deleted once the run succeeds. Under
            SLURM, they stay until the whole workflow has succeeded.
        resume: A folder of this run's checkpoints that is elsewhere.
        find_batch_size: Only log the largest batch that fits into memory, and write nothing.
        hardware: What the job may use.

    Raises:
        Preempted: After SIGTERM; the script then exits with status 75.
        InputError: If the samples don't fit the experiment, memory runs out, or the loss explodes.
    """
    started_s = time.monotonic()
    # Before and after the loop, there is nothing to save: end at once, and let the job be retried.
    with preempted_by_sigterm(), requeueing_at_time_limit(checkpoints):
        torch.set_num_threads(hardware.threads)
        planned = complete_experiment(Experiment.read(experiment))
        samples = open_shards(shards)
        add_features(samples, features)
        split_table = read_table(splits, "splits")
        task, data = prepare_run(
            with_start_file(planned, start),
            samples,
            split_table,
            fold=fold,
            num_folds=num_folds,
            seed=seed,
            slices=slices,
            starts_from_same_fold=planned.settings.start_from.experiment is not None,
        )
        if find_batch_size:
            largest_batch_size(task, data, hardware)
            return
        if out_tensorboard:
            # Only a network's own loop writes there, but the rule always expects the folder.
            out_tensorboard.mkdir(parents=True, exist_ok=True)

        result = _fit(
            task, data, split_table, hardware, RunFolders(checkpoints, resume, out_tensorboard)
        )
        if result is None:
            LOG.info("nothing to write")
            return
        model = with_chosen_postprocessing(result.model, data.samples, data.parts)
        model = with_min_confidences(model, data.samples, data.parts)
        write_run(
            replace(result, model=model),
            data,
            experiment=planned,
            duration_s=time.monotonic() - started_s,
            out_model=out_model,
            out_record=out_record,
            out_history=out_history,
        )
    if result.checkpoint_folder is None:
        return
    if slurm.OWN_JOB_ID:
        # SLURM can requeue a job until its very end, and Snakemake then deletes the job's outputs.
        mark_finished(result.checkpoint_folder, out_record)
    else:
        remove_folder(result.checkpoint_folder)


def _fit(
    task: AnyTask, data: TrainingData, splits: pd.DataFrame, hardware: Hardware, folders: RunFolders
) -> TrainingResult | None:
    """Fit a baseline or a linear probe, or train a network, by the experiment's strategy if any.

    If several processes train together, all but the first get None.
    """
    if task.settings.method != "network":
        return _fit_baseline(task.run, data)
    if isinstance(task, ClassificationTask) and task.settings.is_linear_probe:
        return fit_linear_probe(task, data, splits)
    if strategy := strategy_of(task.settings):
        return strategy.train(task, data, hardware, folders)
    return train(task, data, hardware, folders)


def _fit_baseline(run: RunSpec, data: TrainingData) -> TrainingResult:
    """Fit a baseline's few parameters to the training samples."""
    cases = load_cases(data.samples, data.parts.train, seed=run.seed, consensus=run.consensus)
    numbers = fit_baseline(run.settings.method, cases)
    LOG.info("%s: %s", run.settings.method, json.dumps(numbers))
    # `numbers` holds the fitted parameters, and also the Dice that they reach in training.
    num_parameters = sum(
        np.size(value) for name, value in numbers.items() if name != "training_dice"
    )
    statistics = TrainingStatistics(num_parameters=num_parameters)
    return TrainingResult(TrainedModel(run, numbers=numbers), statistics)
