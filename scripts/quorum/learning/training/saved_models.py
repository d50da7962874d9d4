"""A copy of each finished training, because Snakemake deletes a job's outputs to repeat the job.

    saved_models/<experiment>-<digest>/fold0_seed0/   a run's files; one ensemble shares a digest
    saved_models/latest/<experiment>/fold0_seed0      names the copy that was last in train_model
    saved_models/forced/<experiment>/fold0_seed0      exists until a forced training has finished
    saved_models/releases/3.1.0                       see `quorum.learning.training.upgrades`

The Snakefile imports this module, so it imports no torch.
"""

import contextlib
import itertools
import json
import shutil
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import yaml
from packaging.version import Version

from quorum.core.errors import InputError
from quorum.core.files import atomic_file, read_text, sha256_text, write_text
from quorum.core.output_folders import MANIFEST_NAME, Manifest, atomic_folder, file_digests
from quorum.learning.training.records import ModelKey, load_record
from quorum.learning.training.upgrades import note_release

SAVED_MODELS = "saved_models"
"""The folder's name in a study's results."""
REPLACING = "warning: replacing a model"
"""How a job starts the line that says so. The console shows every such line."""

_KEPT_FOR = "kept_for"
_MAX_RECORD_MB = 100


class RunFiles(NamedTuple):
    """The outputs of train_model."""

    model: Path
    history: Path
    record: Path
    tensorboard: Path | None

    @classmethod
    def in_folder(cls, folder: Path) -> RunFiles:
        """Return them as the rule names them."""
        names = ("model.pt", "history.csv", "record.json", "tensorboard")
        return cls(*(folder / name for name in names))

    def copy_to(self, other: RunFiles) -> None:
        """Copy those that exist. With hard links, overwriting one file would destroy both."""
        targets = {
            self.history: other.history,
            Path(f"{self.history}-metadata.json"): Path(f"{other.history}-metadata.json"),
        }
        if self.tensorboard and other.tensorboard:
            targets |= {
                path: other.tensorboard / path.name for path in self.tensorboard.glob("events.*")
            }
        targets |= {self.record: other.record, self.model: other.model}
        for source in filter(Path.is_file, targets):
            with atomic_file(targets[source]) as temporary:
                shutil.copyfile(source, temporary)

    def renew_study_digest(self, study_digest: str) -> None:
        """Record that a restored model suits the study's present samples and split."""
        write_text(self.record, _record_text(self.record, study_digest))


@dataclass(frozen=True)
class SavedModel:
    """The copy of one run."""

    folder: Path

    @property
    def files(self) -> RunFiles:
        """Its files."""
        return RunFiles.in_folder(self.folder)

    @property
    def experiment(self) -> str:
        """The name of its experiment."""
        return self.folder.parent.name.rpartition("-")[0]

    @property
    def outputs(self) -> RunFiles:
        """Where train_model writes this run."""
        results = self.folder.parents[2]
        return RunFiles.in_folder(results / "train_model" / self.experiment / self.folder.name)

    @property
    def is_latest(self) -> bool:
        """Whether it is the last model that its run has trained or restored."""
        store = ModelStore(self.folder.parents[1], self.experiment, self.folder.name)
        return self == store.models()[0]

    def read_release(self) -> str:
        """Return the release of Quorum that trained it; "0" if its record doesn't say."""
        try:
            record = json.loads(read_text(self.files.record, _MAX_RECORD_MB))
            return str(Version(record["made_by"]["versions"]["quorum"]))
        except OSError, ValueError, LookupError, TypeError:
            return "0"

    def read_keys(self) -> list[ModelKey]:
        """Return the key of its training, then those it was kept for; none if it is unreadable."""
        try:
            kept_for = map(ModelKey.read, sorted(self.folder.glob(f"{_KEPT_FOR}/*.yaml")))
            key = load_record(self.files.record).key
            return [key, *kept_for] if key else list(kept_for)
        except InputError:
            return []

    def keep_for(self, key: ModelKey) -> None:
        """Let it stand for another key too, such as that of a later release."""
        text = yaml.safe_dump(key.to_dict())
        write_text(self.folder / _KEPT_FOR / f"{sha256_text(text)[:16]}.yaml", text)

    def is_copy_of(self, files: RunFiles) -> bool:
        """Return whether some files are of the same training, whatever their study digests."""
        try:
            has_same_size = self.files.model.stat().st_size == files.model.stat().st_size
            return has_same_size and _record_text(self.files.record) == _record_text(files.record)
        except FileNotFoundError, InputError, TypeError, ValueError:
            return False

    def is_intact(self) -> bool:
        """Return whether it has all outputs, and none has changed since it was saved."""
        saved = Manifest.read(self.folder / MANIFEST_NAME).digests
        return self.files.history.is_file() and saved.items() <= file_digests(self.folder).items()

    def delete(self) -> None:
        """Delete its own files, and the folders that this empties."""
        names = [*Manifest.read(self.folder / MANIFEST_NAME).digests, MANIFEST_NAME]
        own = {*(self.folder / name for name in names), *self.folder.glob(f"{_KEPT_FOR}/*.yaml")}
        # Unlike the names in an untrusted manifest, `rglob` follows no link out of the folder.
        for path in own.intersection(self.folder.rglob("*")):
            path.unlink()
        for folder in (*self.folder.iterdir(), self.folder, self.folder.parent):
            with contextlib.suppress(OSError):
                folder.rmdir()


@dataclass(frozen=True)
class ModelStore:
    """The saved models, as one run sees them.

    Attributes:
        root: The folder `SAVED_MODELS`.
        experiment: The name of the run's experiment.
        run: Such as `fold0_seed0`.
    """

    root: Path
    experiment: str
    run: str

    def models(self) -> list[SavedModel]:
        """Return those of its fold and seed: the `latest`, its experiment's, then the others."""
        latest = self.latest()
        models = list_saved(self.root, self.run)
        return sorted(models, key=lambda each: (each != latest, each.experiment != self.experiment))

    def latest(self) -> SavedModel | None:
        """Return the model that the run's outputs held last, if any."""
        name = read_text(self._latest_file, 1) if self._latest_file.is_file() else None
        models = list_saved(self.root, self.run)
        return next((model for model in models if model.folder.parent.name == name), None)

    def forget_latest(self) -> None:
        """Note that the run's outputs hold none of the saved models."""
        self._latest_file.unlink(missing_ok=True)

    def save(self, files: RunFiles) -> SavedModel:
        """Copy the run's outputs, unless they have a copy, and make that the `latest`."""
        own = (model for model in self.models() if model.experiment == self.experiment)
        saved = next((model for model in own if model.is_copy_of(files)), None)
        if saved is None:
            saved = SavedModel(next(path for path in self._folders(files) if not path.exists()))
            with atomic_folder(saved.folder) as staging:
                files.copy_to(RunFiles.in_folder(staging))
        if saved != self.latest():
            write_text(self._latest_file, saved.folder.parent.name)
        return saved

    @property
    def is_forced(self) -> bool:
        """Whether the run has to train, even if a saved model is equal."""
        return self._forced_file.is_file()

    def force(self) -> None:
        """Let the run restore nothing until `end_forcing`, so that a killed training resumes."""
        write_text(self._forced_file, "")

    def end_forcing(self) -> None:
        """Let the run restore an equal model again."""
        self._forced_file.unlink(missing_ok=True)

    @property
    def _forced_file(self) -> Path:
        return self.root / "forced" / self.experiment / self.run

    @property
    def _latest_file(self) -> Path:
        return self.root / "latest" / self.experiment / self.run

    def _folders(self, files: RunFiles) -> Iterator[Path]:
        """Yield folders for a copy, named after what all folds and seeds of a study share."""
        record = json.loads(read_text(files.record, _MAX_RECORD_MB))
        inputs = record["made_by"]["input_sha256"]
        shared = [inputs[name] for name in sorted(inputs) if not name.startswith("start:")]
        shared.append(record.get("study_digest"))
        digests = record.get("digests") or {}
        shared += [digests.get("code"), digests.get("own_code"), digests.get("named_files")]
        # Only another experiment's weights differ from run to run.
        start = record["run"]["experiment"]["settings"]["start_from"]["weights"]
        if not str(start).startswith("experiment:"):
            shared.append(digests.get("start"))
        for attempt in itertools.count():
            digest = sha256_text(f"{shared} {attempt}")[:8]
            yield self.root / f"{self.experiment}-{digest}" / self.run


def list_saved(root: Path, run: str = "fold*") -> list[SavedModel]:
    """Return the models in a folder `SAVED_MODELS`, or those of one fold and seed; newest first."""
    paths = sorted(root.glob(f"*/{run}/model.pt"), key=lambda path: -path.lstat().st_mtime)
    return [SavedModel(path.parent) for path in paths]


def list_earlier(root: Path) -> list[SavedModel]:
    """Return those of `list_saved` that are no longer among their study's outputs."""
    return [model for model in list_saved(root) if not model.is_copy_of(model.outputs)]


def save_outputs(results: Path) -> None:
    """Save a study's networks and linear probes whose copy was deleted or never made."""
    for model in sorted(results.glob("train_model/*/*/model.pt")):
        files = RunFiles.in_folder(model.parent)
        # The record isn't validated: it may name an extension that the user has just forgotten.
        with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
            run = json.loads(read_text(files.record, _MAX_RECORD_MB))["run"]
            if run["experiment"]["settings"]["method"] == "network":
                _store_of(model, results).save(files)
    if (results / SAVED_MODELS).is_dir():
        note_release(results / SAVED_MODELS)


def force_trainings(results: Path, forced: Collection[Path]) -> None:
    """Note which of a study's runs have to train anew, as a run of the workflow starts.

    A run that an interrupted workflow forced stays so only if its training had begun. Snakemake
    deletes a job's outputs as it starts the job, so a run that still has its model hadn't.

    Args:
        results: The study's folder.
        forced: The absolute paths of the outputs that the user forces.
    """
    results = results.absolute()
    for pattern in ("train_model/*/*/model.pt", "train_nnunet/*/*.h5"):
        for path in results.glob(pattern):
            _store_of(path, results).end_forcing()
        for path in forced:
            if path.match(pattern) and path.parents[pattern.count("/")] == results:
                _store_of(path, results).force()


def find_model_files(folder: Path) -> list[Path]:
    """Return each `model.pt` below a folder, without the copies that its studies have saved."""
    paths = sorted(folder.rglob("model.pt"))
    return [path for path in paths if SAVED_MODELS not in path.relative_to(folder).parts[-4:-3]]


def _store_of(output: Path, results: Path) -> ModelStore:
    _, experiment, run, *_ = output.relative_to(results).parts
    return ModelStore(results / SAVED_MODELS, experiment, Path(run).stem)


def _record_text(path: Path, study_digest: str | None = None) -> str:
    """Return a record with another study digest."""
    record = json.loads(read_text(path, _MAX_RECORD_MB)) | {"study_digest": study_digest}
    return json.dumps(record, indent=1, sort_keys=True) + "\n"
