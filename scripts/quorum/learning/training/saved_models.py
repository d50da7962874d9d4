"""Networks, linear probes and nnU-Net's models in the store (`quorum.core.store`).

    saved_models/<experiment>-<digest>/fold0_seed0/   a run's files; one ensemble shares a digest
    saved_models/latest/<experiment>/fold0_seed0      names the entry that was last in the outputs

The Snakefile imports this module, so it imports no torch.
"""

import contextlib
import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from packaging.version import Version

from quorum.config.types import KeepModels
from quorum.core.errors import InputError, reading
from quorum.core.files import read_text, write_text
from quorum.core.store import SAVED_MODELS, Entry, ResultStore

REPLACING = "warning: replacing a model"
"""How a job starts the line that says so. The console shows every such line."""
RECORD = "record.json"
"""The file that says what made an entry."""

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
        names = ("model.pt", "history.csv", RECORD, "tensorboard")
        return cls(*(folder / name for name in names))

    def by_name(self, like: Entry | None = None) -> dict[str, Path]:
        """Return them by their names in the store, with an entry's TensorBoard files or these."""
        files = {"history.csv": self.history, RECORD: self.record, "model.pt": self.model}
        if self.tensorboard:
            events = (like.folder / "tensorboard" if like else self.tensorboard).glob("events.*")
            files |= {f"tensorboard/{each.name}": self.tensorboard / each.name for each in events}
        return files


@dataclass(frozen=True)
class SavedRuns:
    """The saved models, as one run sees them.

    Attributes:
        store: The study's `SAVED_MODELS`.
        experiment: The name of the run's experiment.
        run: Such as `fold0_seed0`.
    """

    store: ResultStore
    experiment: str
    run: str

    @property
    def job(self) -> str:
        """The run's name for `ResultStore.is_forced`."""
        return f"{self.experiment}/{self.run}"

    def own(self) -> list[Entry]:
        """Return the run's own models: the `latest`, and then from the newest."""
        name = read_text(self._latest_file, 1) if self._latest_file.is_file() else None
        entries = [entry for entry in self.store.own(self.run) if entry.label == self.experiment]
        return sorted(entries, key=lambda entry: entry.folder.parent.name != name)

    def candidates(self) -> list[Entry]:
        """Return its `own`, then those of other experiments and studies; none if it is forced."""
        if self.store.is_forced(self.job):
            return []
        return list(dict.fromkeys(self.own() + self.store.find(self.run)))

    def latest(self) -> Entry | None:
        """Return the model that the run's outputs held last, if any."""
        return next(iter(self.own()), None) if self._latest_file.is_file() else None

    def may_keep(self, entry: Entry, release: str, keep_models: KeepModels) -> bool:
        """Return whether a release's model is kept although Quorum's code has changed since.

        With `auto`, an upgrade keeps it, but an edit doesn't: its author wants to see the effect.
        """
        if entry not in self.own():
            return False
        return self.store.is_upgraded_from(release) if keep_models == "auto" else bool(keep_models)

    def entry_of(self, record: Path) -> Entry | None:
        """Return the run's `own` entry of the training that a record describes, if any."""
        return next((entry for entry in self.own() if _holds(entry, record)), None)

    def save(self, files: Mapping[str, Path | str], record: Path) -> Entry:
        """Store a run's files, unless its `record` shows that they are; make them the `latest`."""
        entry = self.entry_of(record)
        entry = entry or self.store.put(self.experiment, _ensemble_key(record), self.run, files)
        if entry != self.latest():
            write_text(self._latest_file, entry.folder.parent.name)
        return entry

    def forget_latest(self) -> None:
        """Note that the run's outputs hold none of the saved models."""
        self._latest_file.unlink(missing_ok=True)

    @property
    def _latest_file(self) -> Path:
        return self.store.root / "latest" / self.job


def read_raw_record(path: Path) -> dict[str, Any]:
    """Return a record unvalidated: it may be nnU-Net's, or name an extension that is missing.

    Raises:
        InputError: If it is damaged.
    """
    errors = (OSError, TypeError, ValueError)
    with reading(path, "the record of a training", "train it again", errors):
        return dict(json.loads(read_text(path, _MAX_RECORD_MB)))


def record_text(record: Mapping[str, object]) -> str:
    """Return a record as its file has it."""
    return json.dumps(record, indent=1, sort_keys=True) + "\n"


def read_release(entry: Entry) -> str:
    """Return the release of Quorum that trained a model; "0" if its record doesn't say."""
    try:
        return str(Version(read_raw_record(entry.folder / RECORD)["made_by"]["versions"]["quorum"]))
    except InputError, ValueError, LookupError, TypeError:
        return "0"


def output_record(entry: Entry) -> Path:
    """Return where the rule that made a model writes the record of that run."""
    results, run = entry.folder.parents[2], entry.folder.name
    if "model.pt" in entry.files:
        return results / "train_model" / entry.label / run / RECORD
    return results / "train_nnunet" / entry.label / f"{run}.json"


def list_earlier(store: ResultStore) -> list[Entry]:
    """Return a study's saved models that are no longer among its outputs; newest first."""
    return [entry for entry in store.own() if not _holds(entry, output_record(entry))]


def save_models(results: Path) -> None:
    """Store a study's networks and linear probes whose entry was deleted or never made."""
    store = ResultStore(results / SAVED_MODELS)
    for model in sorted(results.glob("train_model/*/*/model.pt")):
        files = RunFiles.in_folder(model.parent)
        with contextlib.suppress(OSError, LookupError, TypeError):
            if _training(files.record)["run"]["experiment"]["settings"]["method"] == "network":
                runs = SavedRuns(store, *model.parts[-3:-1])
                runs.save(files.by_name(), files.record)


def find_model_files(folder: Path) -> list[Path]:
    """Return each `model.pt` below a folder, without those in its studies' stores."""
    paths = sorted(folder.rglob("model.pt"))
    return [path for path in paths if SAVED_MODELS not in path.relative_to(folder).parts[-4:-3]]


def _holds(entry: Entry, record: Path) -> bool:
    """Return whether a record is of an entry's training."""
    training = _training(record)
    return bool(training) and training == _training(entry.folder / RECORD)


def _training(record: Path) -> dict[str, Any]:
    """Return a record without what is added to it after the training; nothing if it is damaged."""
    try:
        content = read_raw_record(record)
    except InputError:
        return {}
    return {name: content[name] for name in content.keys() - {"study_digest", "key"}}


def _ensemble_key(path: Path) -> list[object]:
    """Return what the records of all folds and seeds of a study share."""
    record = read_raw_record(path)
    inputs = record["made_by"]["input_sha256"]
    shared = [inputs[name] for name in sorted(inputs) if not name.startswith("start:")]
    shared.append(record.get("study_digest"))
    digests = record.get("digests") or {}
    shared += [digests.get("code"), digests.get("own_code"), digests.get("named_files")]
    # Only another experiment's weights differ from run to run.
    start = digests and record["run"]["experiment"]["settings"]["start_from"]["weights"]
    if not str(start).startswith("experiment:"):
        shared.append(digests.get("start"))
    return shared
