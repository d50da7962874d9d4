"""A copy of each finished run of nnU-Net, beside those of `quorum.learning.training.saved_models`.

saved_models/<variant>-<digest>/fold0_seed0/
    predictions.h5, record.json    the outputs of train_nnunet; the record has the `NnunetKey`
    results/                       nnU-Net's own folder, with its plans and its final checkpoint
    kept_for/<digest>              other code, for which the run has been kept
"""

import contextlib
import hashlib
import json
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from quorum import __version__
from quorum.config.evaluation import PredictionConfig
from quorum.config.nnunet import NNUNET_VARIANTS, NnUNetConfig
from quorum.config.types import Consensus, KeepModels
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file, read_text, sha256_file, sha256_text, write_text
from quorum.core.logs import LOG
from quorum.core.output_folders import MANIFEST_NAME, Manifest, atomic_folder, file_digests
from quorum.core.settings import Settings
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import RunSamples, run_parts
from quorum.images.legend import Channel
from quorum.learning.baselines.nnunet_training import choose_samples
from quorum.learning.training.saved_models import REPLACING, SAVED_MODELS, ModelStore
from quorum.learning.training.upgrades import NNUNET_FAULTS, describe_fault, may_keep

_MAX_RECORD_MB = 100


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


class NnunetFiles(NamedTuple):
    """The outputs of train_nnunet."""

    predictions: Path
    record: Path

    @classmethod
    def in_folder(cls, folder: Path) -> NnunetFiles:
        """Return them as a saved run names them."""
        return cls(folder / "predictions.h5", folder / "record.json")

    def read_record(self) -> dict[str, Any]:
        """Return the record's content, or raise an `InputError` if it is damaged."""
        with reading(self.record, "the record of a run of nnU-Net", "train it again"):
            return dict(json.loads(read_text(self.record, _MAX_RECORD_MB)))

    def write_record(self, record: dict[str, Any]) -> None:
        """Write the record."""
        write_text(self.record, json.dumps(record, indent=1, sort_keys=True) + "\n")

    def copy_to(self, other: NnunetFiles) -> None:
        """Copy both."""
        for source, target in zip(self, other, strict=True):
            with atomic_file(target) as temporary:
                shutil.copyfile(source, temporary)


@dataclass(frozen=True)
class SavedNnunet:
    """The copy of one run."""

    folder: Path
    key: NnunetKey

    @property
    def files(self) -> NnunetFiles:
        """Its outputs."""
        return NnunetFiles.in_folder(self.folder)

    @property
    def results(self) -> Path:
        """The folder with its model. A run that `save_nnunet_outputs` has saved has none."""
        return self.folder / "results"

    def suits_code(self, code: str) -> bool:
        """Return whether some code has trained it, or has kept it before."""
        return code == self.key.code or (self.folder / "kept_for" / code).is_file()

    def keep_for(self, code: str) -> None:
        """Let it stand for other code too."""
        if not self.suits_code(code):
            write_text(self.folder / "kept_for" / code, "")

    def is_intact(self) -> bool:
        """Return whether none of its files has changed since it was saved."""
        saved = Manifest.read(self.folder / MANIFEST_NAME).digests
        return bool(saved) and saved.items() <= file_digests(self.folder).items()


def find_nnunet(
    store: ModelStore, key: NnunetKey, channels: Sequence[Channel], *, keep_models: KeepModels
) -> SavedNnunet | None:
    """Return a saved run with these predictions, or else with this model. Warn if there is none."""
    runs = _list_saved(store)
    reason = "its settings, its samples or Quorum's code have changed"
    if store.is_forced:
        reason = "its training was forced"
    else:
        for run in sorted(runs, key=lambda run: run.key.prediction != key.prediction):
            if fault := describe_fault(NNUNET_FAULTS, run.key.release, channels):
                reason = fault
            elif _can_reuse(run, key, store, keep_models):
                run.keep_for(key.code)
                return run
    if runs:
        old = runs[0].folder.parent
        LOG.warning("%s of %s: %s. The old one is in %s", REPLACING, store.experiment, reason, old)
    return None


def save_nnunet(
    store: ModelStore, files: NnunetFiles, key: NnunetKey, results: Path | None = None
) -> SavedNnunet:
    """Copy a run's outputs and, if it is given, nnU-Net's folder of results."""
    saved = SavedNnunet(_folder_of_copy(store, files), key)
    with atomic_folder(saved.folder) as staging:
        copy = SavedNnunet(staging, key)
        files.copy_to(copy.files)
        copy.files.write_record(files.read_record() | {"key": key.to_dict()})
        if results:
            unused = shutil.ignore_patterns("checkpoint_best.pth", "checkpoint_latest.pth")
            shutil.copytree(results, copy.results, ignore=unused)
    return saved


def save_nnunet_outputs(results: Path) -> None:
    """Save a study's runs that have no copy, before a run of the workflow remakes their samples."""
    for record in sorted(results.glob("train_nnunet/*/fold*.json")):
        files = NnunetFiles(record.with_suffix(".h5"), record)
        store = ModelStore(results / SAVED_MODELS, record.parent.name, record.stem)
        with contextlib.suppress(InputError, OSError, LookupError):
            if not _folder_of_copy(store, files).exists():
                save_nnunet(store, files, _key_of_outputs(files.read_record(), results))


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


def _list_saved(store: ModelStore) -> list[SavedNnunet]:
    """Return the saved runs of a variant and fold, newest first."""
    records = store.root.glob(f"{store.experiment}-*/{store.run}/record.json")
    runs = []
    for path in sorted(records, key=lambda path: -path.stat().st_mtime):
        with contextlib.suppress(InputError):
            key = NnunetFiles.in_folder(path.parent).read_record().get("key")
            runs.append(SavedNnunet(path.parent, NnunetKey.parse(key, str(path))))
    return runs


def _can_reuse(
    run: SavedNnunet, key: NnunetKey, store: ModelStore, keep_models: KeepModels
) -> bool:
    can_predict = run.key.prediction == key.prediction or run.results.is_dir()
    if run.key.training != key.training or not can_predict:
        return False
    is_kept = run.suits_code(key.code) or may_keep(run.key.release, store.root, keep_models)
    return is_kept and run.is_intact()


def _folder_of_copy(store: ModelStore, files: NnunetFiles) -> Path:
    """Return a folder that is named after a run's record, whether that has its key or not."""
    record = files.read_record() | {"key": None}
    digest = sha256_text(json.dumps(record, sort_keys=True))[:8]
    return store.root / f"{store.experiment}-{digest}" / store.run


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
