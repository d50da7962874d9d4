"""nnU-Net's runs in the store, beside those of `quorum.learning.training.saved_models`.

saved_models/<variant>-<digest>/fold0_seed0/
    predictions.h5, record.json    the outputs of train_nnunet; the record has the `NnunetKey`
    results/                       nnU-Net's own folder, with its plans and its final checkpoint
    kept_for/<digest>              other code, for which the run has been kept
"""

import contextlib
import hashlib
import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from quorum import __version__
from quorum.config.evaluation import PredictionConfig
from quorum.config.nnunet import NNUNET_VARIANTS, NnUNetConfig
from quorum.config.types import Consensus, KeepModels
from quorum.core.errors import InputError
from quorum.core.files import sha256_file, sha256_text, write_text
from quorum.core.logs import LOG
from quorum.core.settings import Settings
from quorum.core.store import SAVED_MODELS, Entry, ResultStore
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import RunSamples, run_parts
from quorum.images.legend import Channel
from quorum.learning.baselines.nnunet_training import choose_samples
from quorum.learning.training.saved_models import (
    RECORD,
    REPLACING,
    SavedRuns,
    read_raw_record,
    record_text,
)
from quorum.learning.training.upgrades import NNUNET_FAULTS, describe_fault

_PREDICTIONS = "predictions.h5"


class NnunetKey(Settings):
    """What decides a run's model, and its predictions. An empty digest is unknown."""

    training: str = ""
    """A digest of the settings and the samples of its training."""
    prediction: str = ""
    """A digest of the settings of its prediction, and of the held-out samples."""
    code: str = ""
    """The digest of Quorum's code."""
    release: str = __version__
    """The release of Quorum that trained it."""

    @classmethod
    def of(
        cls,
        samples: SampleSet,
        chosen: RunSamples,
        *,
        variant: str,
        consensus: Consensus,
        nnunet: NnUNetConfig,
        prediction: PredictionConfig,
        crop_vox: Sequence[int] | None,
    ) -> NnunetKey:
        """Return the key of a run, without its `code`. No image is read."""
        _, schedule = NNUNET_VARIANTS[variant]
        budget = [nnunet.epochs, nnunet.iterations_per_epoch, nnunet.batch_size]
        training = [
            budget if schedule == "small" else None,
            _digest_samples(samples, chosen.train, consensus),
            _digest_samples(samples, chosen.validate, consensus),
        ]
        held_out = [
            [prediction.click_offsets_mm, prediction.flips, crop_vox, samples.structures],
            samples.sample_id[chosen.score].tolist(),
            _digest_samples(samples, chosen.score, consensus),
        ]
        return cls(
            training=sha256_text(json.dumps(training)), prediction=sha256_text(json.dumps(held_out))
        )


class SavedNnunet(NamedTuple):
    """One run in the store."""

    entry: Entry
    key: NnunetKey

    @property
    def results(self) -> Path:
        """The folder with its model. A run that `save_nnunets` has saved has none."""
        return self.entry.folder / "results"

    def suits_code(self, code: str) -> bool:
        """Return whether some code has trained it, or has kept it before."""
        return code == self.key.code or (self.entry.folder / "kept_for" / code).is_file()

    def keep_for(self, code: str) -> None:
        """Let it stand for other code too."""
        if not self.suits_code(code):
            write_text(self.entry.folder / "kept_for" / code, "")

    def restore(self, predictions: Path, record: Path) -> None:
        """Write the outputs of train_nnunet."""
        self.entry.restore({_PREDICTIONS: predictions, RECORD: record})


def find_nnunet(
    runs: SavedRuns, key: NnunetKey, channels: Sequence[Channel], *, keep_models: KeepModels
) -> SavedNnunet | None:
    """Return a saved run with these predictions, or else with this model. Warn if there is none."""
    reason = "its settings, its samples or Quorum's code have changed"
    if runs.store.is_forced(runs.job):
        reason = "its training was forced"
    for run in sorted(_list_saved(runs), key=lambda run: run.key.prediction != key.prediction):
        can_predict = run.key.prediction == key.prediction or run.results.is_dir()
        is_kept = run.suits_code(key.code) or runs.may_keep(run.entry, run.key.release, keep_models)
        if fault := describe_fault(NNUNET_FAULTS, run.key.release, channels):
            reason = fault
        elif run.key.training == key.training and can_predict and is_kept and run.entry.is_intact():
            return run
    if own := runs.own():
        old = own[0].folder.parent
        LOG.warning("%s of %s: %s. The old one is in %s", REPLACING, runs.experiment, reason, old)
    return None


def save_nnunet(
    runs: SavedRuns, predictions: Path, record: Path, key: NnunetKey, results: Path | None = None
) -> SavedNnunet:
    """Store a run's outputs and, if it is given, nnU-Net's folder of results."""
    files: dict[str, Path | str] = {
        _PREDICTIONS: predictions,
        RECORD: record_text(read_raw_record(record) | {"key": key.to_dict()}),
    }
    if results:
        unused = ("checkpoint_best.pth", "checkpoint_latest.pth")
        paths = (path for path in results.rglob("*") if path.is_file() and path.name not in unused)
        files |= {f"results/{path.relative_to(results)}": path for path in paths}
    return SavedNnunet(runs.save(files, record), key)


def save_nnunets(results: Path) -> None:
    """Store a study's runs that have no entry, before the workflow remakes their samples."""
    for record in sorted(results.glob("train_nnunet/*/fold*.json")):
        runs = SavedRuns(ResultStore(results / SAVED_MODELS), record.parent.name, record.stem)
        with contextlib.suppress(InputError, OSError, LookupError):
            if not runs.entry_of(record):
                key = _key_of_outputs(read_raw_record(record), results)
                save_nnunet(runs, record.with_suffix(".h5"), record, key)


def _digest_samples(samples: SampleSet, indices: Sequence[int], consensus: Consensus) -> str:
    """Return a digest of some samples' images, voxel sizes and references, in any order."""
    units = [channel.unit for channel in samples.channels]
    digests = []
    for index in indices:
        reference = samples.consensus_map(index, consensus)
        # Other samples decide how many empty rows the table has.
        inside = [each.tolist() for each in reference.table.nonzero()]
        described = json.dumps([units, inside, list(samples.geometry(index).spacing_mm)])
        digest = hashlib.sha256(samples.columns["sha256"][index].tobytes() + described.encode())
        digest.update(reference.values.tobytes())
        digests.append(digest.hexdigest())
    return sha256_text(" ".join(sorted(digests)))


def _list_saved(runs: SavedRuns) -> list[SavedNnunet]:
    """Return the saved runs of a variant and fold that a job may use."""
    saved = []
    for entry in runs.candidates():
        if entry.label == runs.experiment:
            with contextlib.suppress(InputError):
                key = read_raw_record(entry.folder / RECORD).get("key")
                saved.append(SavedNnunet(entry, NnunetKey.parse(key, str(entry.folder))))
    return saved


def _key_of_outputs(record: dict[str, Any], results: Path) -> NnunetKey:
    """Return a record's key. One of version 3.1 or earlier has none, but names the run's inputs."""
    if "key" in record:
        return NnunetKey.parse(record["key"], "the record of nnU-Net")
    made_by = record["made_by"]
    flags, inputs = made_by["flags"], made_by["input_sha256"]
    release = made_by["versions"]["quorum"]
    names = [name.partition(":")[2] for name in inputs if name.startswith("consensus_files:")]
    names.sort(key=lambda name: (len(name), name))
    splits = results / "split_patients" / "splits.csv"
    consensus_files = {
        f"consensus_files:{name}": results / "build_consensus" / name for name in names
    }
    # A consensus file only opens with its own shard.
    for name, path in {"splits:splits.csv": splits, **consensus_files}.items():
        if not (names and path.is_file() and sha256_file(path) == inputs[name]):
            return NnunetKey(release=release)

    shards = [results / "make_samples" / name for name in names]
    samples = open_shards(shards, list(consensus_files.values()))
    parts = run_parts(
        flags["fold"], flags["num_folds"], has_validation=flags["has_validation_fold"]
    )
    key = NnunetKey.of(
        samples,
        choose_samples(samples, read_table(splits, "splits"), parts),
        variant=flags["experiment"],
        consensus=flags["consensus"],
        nnunet=NnUNetConfig.parse(flags["nnunet"], "the record of nnU-Net"),
        prediction=PredictionConfig.parse(flags["prediction"], "the record of nnU-Net"),
        crop_vox=flags["crop_vox"],
    )
    return key.replace(release=release)
