"""Compute a run's key, and restore a saved model with that key instead of training."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
import yaml

from quorum.config.experiment import Experiment
from quorum.config.types import KeepModels
from quorum.core import advice
from quorum.core.arrays import FloatArray
from quorum.core.code_digest import code_digest
from quorum.core.errors import InputError
from quorum.core.files import sha256_file, sha256_text, write_text
from quorum.core.logs import LOG
from quorum.core.store import Entry
from quorum.core.tables import read_table, write_table
from quorum.core.user_code import read_user_code
from quorum.learning.training.fit import TrainingData
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import ModelKey, RunDigests, load_record
from quorum.learning.training.saved_models import (
    RECORD,
    REPLACING,
    RunFiles,
    SavedRuns,
    read_raw_record,
    read_release,
    record_text,
)
from quorum.learning.training.store import StreamedStore, store_digest
from quorum.learning.training.task import AnyTask
from quorum.learning.training.transfer import find_start
from quorum.learning.training.upgrades import NETWORK_FAULTS, describe_fault

# Features that another processor has computed differ by rounding.
_FEATURE_TOLERANCE = 1e-3
# In an entry, the further keys that it stands for, such as that of a later release.
_KEPT_FOR = "kept_for"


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
    runs: SavedRuns, key: ModelKey, probe: ProbeInputs | None, *, keep_models: KeepModels
) -> Entry | None:
    """Return a model with a key; or else one that other code has trained, if it may be kept.

    Another experiment's or study's model comes last, and only if it was trained with this key.
    """
    keys = {model: _read_keys(model) for model in runs.candidates()}
    own = [model for model in runs.own() if model in keys]
    matches = [model for model in own if _has_key(keys[model], key)]
    matches += [
        model
        for model in own
        if model not in matches and runs.may_keep(model, read_release(model), keep_models)
        if _can_keep(keys[model], key) or (probe and _is_same_probe(model, key, probe))
    ]
    matches += [model for model in keys if model not in own and _has_key(keys[model][:1], key)]
    return next((model for model in matches if not _fault(model, key) and _is_usable(model)), None)


def restore(
    saved: Entry, runs: SavedRuns, key: ModelKey, outputs: RunFiles, study_digest: str
) -> None:
    """Write a saved model to a run's outputs. Its record still names the code that trained it."""
    saved.restore(outputs.by_name(like=saved))
    if saved not in runs.own():
        _rename(outputs, key.run.experiment)
    # The model suits the study's present samples and split.
    record = read_raw_record(outputs.record) | {"study_digest": study_digest}
    write_text(outputs.record, record_text(record))
    current = runs.save(outputs.by_name(), outputs.record)
    if not _has_key(_read_keys(current), key):
        text = yaml.safe_dump(key.to_dict())
        write_text(current.folder / _KEPT_FOR / f"{sha256_text(text)[:16]}.yaml", text)
    LOG.info("restored %s; to train anew, use --forcerun train_model", saved.folder)


def announce_replacement(runs: SavedRuns, key: ModelKey | None, restored: Entry | None) -> None:
    """Warn if a job replaces a run's model. Its other folds and seeds log the same line.

    Args:
        runs: The run's saved models.
        key: The job's; None if it fits a baseline.
        restored: The model that it restores, if any.
    """
    old = runs.latest()
    if old is None or old == restored:
        return
    old_keys = _read_keys(old)
    can_keep = False
    if key is None:
        reason = "it is now a baseline"
    elif runs.store.is_forced(runs.job):
        reason = "its training was forced"
    elif fault := _fault(old, key):
        reason = fault
    elif not old_keys and key.run.settings.is_linear_probe:
        reason = "its settings, its samples or their features have changed"
    elif old_keys and not _has_key(old_keys, key):
        closest = min(old_keys, key=lambda each: len(each.differences(key)))
        reason = closest.describe_changes(key)
        can_keep = _can_keep(old_keys, key)
    else:
        reason = "its files can't be used"
    line = f"{REPLACING} of {runs.experiment}: {reason}. The old one is in {old.folder.parent}"
    if restored:
        line += f", and the one in {restored.folder.parent} is restored"
    elif can_keep and _is_usable(old):
        line += f". To keep it, stop and run again with {advice.flags('--config keep_models=true')}"
    LOG.warning("%s", line)


def _read_keys(model: Entry) -> list[ModelKey]:
    """Return the key of a model's training, then those it was kept for; none if it's unreadable."""
    try:
        kept_for = map(ModelKey.read, sorted(model.folder.glob(f"{_KEPT_FOR}/*.yaml")))
        key = load_record(model.folder / RECORD).key
        return [key, *kept_for] if key else list(kept_for)
    except InputError:
        return []


def _has_key(keys: list[ModelKey], key: ModelKey) -> bool:
    return any(not each.differences(key) for each in keys)


def _can_keep(keys: list[ModelKey], key: ModelKey) -> bool:
    return bool(keys) and keys[0].differs_only_in_code(key)


def _is_same_probe(model: Entry, key: ModelKey, inputs: ProbeInputs) -> bool:
    try:
        record = load_record(model.folder / RECORD)
        if record.key or record.study_digest != inputs.study_digest:
            return False
        if not key.replace(run=record.run).differs_only_in_code(key):
            return False
        center = load_model(model.folder / "model.pt").weights["center"].numpy().ravel()
    except InputError:
        return False
    if center.shape != inputs.feature_mean.shape:
        return False
    return np.allclose(center, inputs.feature_mean, atol=_FEATURE_TOLERANCE)


def _fault(model: Entry, key: ModelKey) -> str:
    return describe_fault(NETWORK_FAULTS, read_release(model), key.run)


def _is_usable(model: Entry) -> bool:
    if not model.is_intact():
        return False
    try:
        load_model(model.folder / "model.pt").load_network()
    except InputError as error:
        LOG.warning(
            "warning: the earlier model in %s can't be restored and reused: %s",
            model.folder,
            error.what,
        )
        return False
    return True


def _rename(files: RunFiles, experiment: Experiment) -> None:
    """Give a run's files the name of its own experiment, which has the same settings."""
    model = load_model(files.model)
    renamed = model.run.experiment.replace(name=experiment.name, changes=experiment.changes)
    run = model.run.replace(experiment=renamed)
    history = read_table(files.history, "history")
    write_table(history.assign(experiment=experiment.name), files.history, "history")
    load_record(files.record).replace(run=run).save(files.record)
    replace(model, run=run).save(files.model)
