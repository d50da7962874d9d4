r"""Train one run of an experiment: a network, a linear probe, or a baseline.

Example:
    python scripts/train/train_model.py \
        --experiment results/plan_experiment/unet.yaml \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --fold 0 \
        --num-folds 5 \
        --seed 0 \
        --out-model out/model.pt \
        --out-history out/history.csv \
        --out-record out/record.json
"""

import json
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

import numpy as np
import torch
from pydantic import TypeAdapter

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.config.types import KeepModels
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.store import ResultStore
from quorum.core.user_code import find_changed
from quorum.data.samples.shards import digest_study, open_shards
from quorum.data.splits.leaks import read_run_splits
from quorum.jobs.allocations import is_first_process, requeueing_at_time_limit
from quorum.learning.baselines.rules import fit_baseline, load_cases
from quorum.learning.tasks.classification.feature_files import FEATURES, add_features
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
from quorum.learning.training.records import ModelKey, TrainingStatistics
from quorum.learning.training.restoring import (
    ProbeInputs,
    announce_replacement,
    compute_digests,
    find_saved,
    restore,
)
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.runs import prepare_run, write_run
from quorum.learning.training.saved_models import RunFiles, SavedRuns
from quorum.learning.training.strategy import strategy_of
from quorum.learning.training.task import AnyTask
from quorum.learning.training.transfer import with_start_file
from quorum.results.export.results_folder import run_name
from quorum.results.prediction.postprocessing_choice import with_chosen_postprocessing

_DIGESTS = TypeAdapter(dict[str, str])


@step
def train_model(
    *,
    experiment: Path,
    splits: Path,
    duplicates: Path | None = None,
    names: Path | None = None,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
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
    states_absence: bool = False,
    has_new_patients: bool = False,
    checkpoints: Path | None = None,
    resume: Path | None = None,
    saved_models: Path | None = None,
    keep_models: KeepModels = "auto",
    expected_digests: Annotated[dict[str, str] | None, json_flag(_DIGESTS.validate_python)] = None,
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
        duplicates: Table `duplicates`. Those of held-out images aren't trained on.
        names: Table `names`, unless the data set is public. The model then lists its patients by
            keyed hashes, from which their IDs can't be guessed.
        shards: The samples, from make_samples.
        consensus_files: Their consensus, from build_consensus.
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
        states_absence: Whether the data set says that a structure without a label is absent. If
            not, fine-tuning asks about a structure that the earlier study's cases lack.
        has_new_patients: Whether you know that the starting weights saw no held-out patient.
        checkpoints: Folder for the checkpoints, which are deleted once the run succeeds.
        resume: A folder of this run's checkpoints that is elsewhere.
        saved_models: The store's folder of models. If one has this run's settings, data, starting
            weights and code, it is restored instead of training, unless the job is forced.
        keep_models: Whether to restore this experiment's model if only Quorum's code differs;
            `auto` does so after an upgrade.
        expected_digests: Those of the code and its files when the workflow started. If one differs
            now, the job stops, so that all folds and seeds have the same network.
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
        _import_unchanged(planned.settings, expected_digests or {})
        samples = open_shards(shards, consensus_files)
        study_digest = digest_study(samples, splits)
        digest_in_3_1 = digest_study(samples, splits, as_in_3_1=True)
        add_features(samples, features)
        split_table = read_run_splits(splits, duplicates, fold)
        task, data = prepare_run(
            with_start_file(planned, start),
            samples,
            split_table,
            fold=fold,
            num_folds=num_folds,
            seed=seed,
            slices=slices,
            names=names,
            starts_from_same_fold=planned.settings.start_from.experiment is not None,
            states_absence=states_absence,
            has_new_patients=has_new_patients,
        )
        if find_batch_size:
            largest_batch_size(task, data, hardware)
            return
        if out_tensorboard:
            # Only a network's own loop writes there, but the rule always expects the folder.
            out_tensorboard.mkdir(parents=True, exist_ok=True)

        outputs = RunFiles(out_model, out_history, out_record, out_tensorboard)
        key = _model_key(planned, task, data, hardware)
        runs = saved_models and SavedRuns(
            ResultStore(saved_models), planned.name, run_name(fold, seed)
        )
        if runs:
            probe = _probe_inputs(data, digest_in_3_1)
            saved = find_saved(runs, key, probe, keep_models=keep_models) if key else None
            if is_first_process():
                announce_replacement(runs, key, saved)
                if key and saved:
                    restore(saved, runs, key, outputs, study_digest)
            if saved:
                return

        if key is None:
            result: TrainingResult | None = _fit_baseline(task.run, data)
        elif isinstance(task, ClassificationTask) and task.settings.is_linear_probe:
            result = fit_linear_probe(task, data, split_table, features)
        else:
            folders = RunFolders(checkpoints, resume, out_tensorboard, key.entries())
            result = _train_network(task, data, hardware, folders)
        if result is None:
            LOG.info("nothing to write")
            return
        parts = data.parts.for_calibration(task.settings)
        model = with_chosen_postprocessing(result.model, data.samples, parts)
        write_run(
            replace(result, model=model),
            data,
            experiment=planned,
            duration_s=time.monotonic() - started_s,
            outputs=outputs,
            names=names,
            digests=key.digests if key else None,
            study_digest=study_digest,
        )
        if runs:
            _save(runs, key, outputs)
    if result.checkpoint_folder:
        remove_folder(result.checkpoint_folder)


def _import_unchanged(settings: TrainingConfig, expected_digests: dict[str, str]) -> None:
    """Check the code, and import the user's classes at once, so that a later edit has no effect."""
    if changed := find_changed(expected_digests, settings.watched_digests(Path(__file__))):
        raise InputError(
            f"{', '.join(changed)} changed while the workflow was running",
            "all folds and seeds of a model to be trained with the same code",
            "repeat your command to train with the new code; or, to keep the models that have "
            "already finished, undo the edit first",
        )
    for user_class in settings.user_classes():
        user_class.load_class()


def _model_key(
    planned: Experiment, task: AnyTask, data: TrainingData, hardware: Hardware
) -> ModelKey | None:
    """Return a model's key; None for a baseline, which is quick to fit."""
    if task.settings.method != "network":
        return None
    digests = compute_digests(task, data, Path(__file__), hardware.num_processes)
    return ModelKey(run=task.run.replace(experiment=planned), digests=digests)


def _probe_inputs(data: TrainingData, digest_in_3_1: str) -> ProbeInputs | None:
    if FEATURES not in data.samples.columns:
        return None
    features = data.samples.columns[FEATURES][data.parts.train]
    return ProbeInputs(digest_in_3_1, features.mean(0, dtype=float).ravel())


def _save(runs: SavedRuns, key: ModelKey | None, outputs: RunFiles) -> None:
    if key:
        runs.save(outputs.by_name(), outputs.record)
    else:
        runs.forget_latest()
    runs.store.set_forced(runs.job, False)


def _train_network(
    task: AnyTask, data: TrainingData, hardware: Hardware, folders: RunFolders
) -> TrainingResult | None:
    """Train by the experiment's strategy, if any. All processes but the first get None."""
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


if __name__ == "__main__":
    run_step(train_model)
