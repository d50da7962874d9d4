"""Compute a run's key, and restore a saved model with that key instead of training."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.config.experiment import Experiment
from quorum.config.types import KeepModels
from quorum.core import advice
from quorum.core.arrays import FloatArray
from quorum.core.code_digest import code_digest
from quorum.core.errors import InputError
from quorum.core.files import sha256_file, sha256_text
from quorum.core.logs import LOG
from quorum.core.tables import read_table, write_table
from quorum.core.user_code import read_user_code
from quorum.learning.training.fit import TrainingData
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import ModelKey, RunDigests, load_record
from quorum.learning.training.saved_models import REPLACING, ModelStore, RunFiles, SavedModel
from quorum.learning.training.store import StreamedStore, store_digest
from quorum.learning.training.task import AnyTask
from quorum.learning.training.transfer import find_start
from quorum.learning.training.upgrades import NETWORK_FAULTS, describe_fault, may_keep

# Features that another processor has computed differ by rounding.
_FEATURE_TOLERANCE = 1e-3


class ProbeInputs(NamedTuple):
    """What identifies a linear probe of version 3.1 or earlier, which has no key."""

    study_digest: str
    """From `digest_study`, `as_in_3_1`."""
    feature_mean: FloatArray
    """The mean over its training samples, which a probe stores as its `center`."""


def compute_digests(
    task: AnyTask, data: TrainingData, script: Path, num_processes: int
) -> RunDigests:
    """Return what decides a run's model besides `task.run`. No image is read.

    Args:
        task: From `prepare_run`.
        data: From there too.
        script: The script that trains. All code that it uses counts.
        num_processes: How many train together.
    """
    settings = task.settings
    samples = data.samples
    stores = [
        StreamedStore(samples, indices, columns=task.columns)
        for indices in (data.parts.train, data.parts.validate)
    ]
    used = data.parts.train + data.parts.validate
    sources = [*samples.patient_id[used], *map(samples.native_digest, used)]
    if settings.strategy and "site" in samples.columns:
        sources += samples.columns["site"][used].tolist()

    plugins = settings.plugin_modules()
    if task.run.encoder:
        plugins += task.run.encoder.code_modules()
    return RunDigests(
        data=store_digest(*stores),
        sources=sha256_text(" ".join(sources)),
        start=sha256_file(find_start(settings)) if settings.start_from.weights else "",
        code=code_digest(script, *plugins),
        own_code=read_user_code((*settings.class_paths(), *plugins), Path.cwd()).digest,
        named_files=settings.named_files_digest(),
        processes=num_processes,
    )


def find_saved(
    store: ModelStore, key: ModelKey, probe: ProbeInputs | None, *, keep_models: KeepModels
) -> SavedModel | None:
    """Return a model with a key; or else one that other code has trained, if it may be kept.

    Another experiment's model comes last, and only if it was trained with this key. A forced
    run finds none.
    """
    if store.is_forced:
        return None
    models = store.models()
    own = [model for model in models if model.experiment == store.experiment]
    matches = [model for model in own if _has_key(model, key)]
    matches += [
        model
        for model in own
        if model not in matches and may_keep(model.read_release(), store.root, keep_models)
        if _can_keep(model, key) or (probe and _is_same_probe(model, key, probe))
    ]
    matches += [model for model in models if model not in own and _was_trained_with(model, key)]
    return next((model for model in matches if not _fault(model, key) and _is_usable(model)), None)


def restore(saved: SavedModel, store: ModelStore, key: ModelKey, outputs: RunFiles) -> None:
    """Copy a saved model to a run's outputs. Its record still names the code that trained it."""
    saved.files.copy_to(outputs)
    if saved.experiment != store.experiment:
        _rename(outputs, key.run.experiment)
    current = store.save(outputs)
    if not _has_key(current, key):
        current.keep_for(key)
    LOG.info("restored %s; to train anew, use --forcerun train_model", saved.folder)


def announce_replacement(
    store: ModelStore, key: ModelKey | None, restored: SavedModel | None = None
) -> None:
    """Warn if a job replaces a run's model. Its other folds and seeds log the same line.

    Args:
        store: The run's saved models.
        key: The job's; None if it fits a baseline.
        restored: The model that it restores, if any.
    """
    old = store.latest()
    if old is None or old == restored:
        return
    old_keys = old.read_keys()
    if key is None:
        reason = "it is now a baseline"
    elif store.is_forced:
        reason = "its training was forced"
    elif fault := _fault(old, key):
        reason = fault
    elif not old_keys and key.run.settings.is_linear_probe:
        reason = "its settings, its samples or their features have changed"
    elif old_keys and not _has_key(old, key):
        closest = min(old_keys, key=lambda each: len(each.differences(key)))
        reason = closest.describe_changes(key)
    else:
        reason = "its files can't be used"
    line = f"{REPLACING} of {store.experiment}: {reason}. The old one is in {old.folder.parent}"
    if restored:
        line += f", and the one in {restored.folder.parent} is restored"
    elif (
        key
        and not (store.is_forced or _fault(old, key))
        and _can_keep(old, key)
        and _is_usable(old)
    ):
        line += f". To keep it, stop and run again with {advice.flags('--config keep_models=true')}"
    LOG.warning("%s", line)


def _has_key(model: SavedModel, key: ModelKey) -> bool:
    return any(not each.differences(key) for each in model.read_keys())


def _was_trained_with(model: SavedModel, key: ModelKey) -> bool:
    keys = model.read_keys()
    return bool(keys) and not keys[0].differences(key)


def _can_keep(model: SavedModel, key: ModelKey) -> bool:
    keys = model.read_keys()
    return bool(keys) and keys[0].differs_only_in_code(key)


def _is_same_probe(model: SavedModel, key: ModelKey, inputs: ProbeInputs) -> bool:
    try:
        record = load_record(model.files.record)
        if record.key or record.study_digest != inputs.study_digest:
            return False
        if not key.replace(run=record.run).differs_only_in_code(key):
            return False
        center = load_model(model.files.model).weights["center"].numpy().ravel()
    except InputError:
        return False
    if center.shape != inputs.feature_mean.shape:
        return False
    return np.allclose(center, inputs.feature_mean, atol=_FEATURE_TOLERANCE)


def _fault(model: SavedModel, key: ModelKey) -> str:
    return describe_fault(NETWORK_FAULTS, model.read_release(), key.run)


def _is_usable(model: SavedModel) -> bool:
    if not model.is_intact():
        LOG.warning(
            "warning: the earlier model in %s can't be restored and reused: its files are damaged",
            model.folder,
        )
        return False
    try:
        load_model(model.files.model).load_network()
    except InputError as error:
        LOG.warning(
            "warning: the earlier model in %s can't be restored and reused: %s",
            model.folder,
            error.what,
        )
        return False
    return True


def _rename(files: RunFiles, experiment: Experiment) -> None:
    """Give a run's files the name of another experiment with the same settings."""
    model = load_model(files.model)
    renamed = model.run.experiment.replace(name=experiment.name, changes=experiment.changes)
    run = model.run.replace(experiment=renamed)
    history = read_table(files.history, "history")
    write_table(history.assign(experiment=experiment.name), files.history, "history")
    load_record(files.record).replace(run=run).save(files.record)
    replace(model, run=run).save(files.model)
