"""The finished study that `start_from.study` names, and the settings that are inherited from it."""

import csv
import dataclasses
import functools
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from quorum.config.cohort import SplitConfig
from quorum.config.experiment import Experiment
from quorum.config.task import DownsamplingTaskConfig
from quorum.config.training import selects_other_plugin
from quorum.config.types import expand_path
from quorum.core.errors import InputError, reading
from quorum.core.logs import collecting_warnings
from quorum.core.pseudonyms import patient_digest
from quorum.core.saved_listings import saved_for_jobs
from quorum.core.yaml_files import Block, merge
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.source import SourceConfig
from quorum.learning.training.records import load_record
from quorum.learning.training.run_spec import RunSpec

_KEY = "train_model.start_from.study"
_EXPECTED = "the results folder of a finished training, such as results/studies/my_folder"


class _EarlierPatients(NamedTuple):
    """The `patient_digest` of those whom the models learned from, and whom they didn't."""

    learned: frozenset[str]
    locked: frozenset[str]
    held_out: frozenset[str]


@dataclass(frozen=True)
class EarlierStudy:
    """A finished study whose models are fine-tuned.

    Attributes:
        results: Its results folder.
        runs: One run of each of its networks, by the run's folder.
    """

    results: Path
    runs: dict[Path, RunSpec]

    @classmethod
    def read(cls, path: str, weights: str | None = None) -> EarlierStudy:
        """Read a study's records: those of the run that has the file `weights`, or the first.

        Raises:
            InputError: If the folder has no finished study, or that trained no network.
        """
        results = expand_path(path, _KEY)
        # Unlike the folder train_model, this table has no runs of earlier settings.
        table = results / "list_runs" / "runs.csv"
        folders: dict[str, Path] = {}
        errors = (OSError, KeyError, ValueError, csv.Error)
        with reading(
            table,
            _EXPECTED,
            f"set {_KEY} in your config to the results folder of the model that you want to "
            "fine-tune",
            errors,
        ):
            for row in csv.DictReader(table.read_text(encoding="utf-8").splitlines()):
                if row["method"] == "network":
                    run = f"{row['experiment']}/fold{row['fold']}_seed{row['seed']}"
                    folder = results / "train_model" / run
                    is_chosen = weights and Path(weights).resolve().parent == folder.resolve()
                    if is_chosen or row["experiment"] not in folders:
                        folders[row["experiment"]] = folder
        if not folders:
            raise InputError(
                f"you asked to fine-tune a model from {results}, but that folder has no trained "
                "network to start from",
                _EXPECTED,
                f"finish the training in that folder first, or set {_KEY} in your config to "
                "another results folder",
            )
        runs = {folder: load_record(folder / "record.json").run for folder in folders.values()}
        return cls(results, runs)

    @property
    def records(self) -> list[Path]:
        """The records of the `runs`, which list their patients."""
        return [folder / "record.json" for folder in self.runs]

    @property
    def assignments(self) -> Path | None:
        """The record of its split, unless that was removed."""
        path = self.results / "split_patients" / "assignments.json"
        return path if path.is_file() else None

    def study_defaults(self, source: SourceConfig) -> Block:
        """Return the settings that make a data set's samples like this study's.

        The patients whom its model held out stay held out. If a folder has none of them, and too
        few patients who are new to this study, no fold is held out.
        """
        run = next(iter(self.runs.values()))
        defaults: Block = {"make_samples": {"spacing_mm": list(run.spacing_zyx_mm)}}
        if isinstance(source, FolderSource):
            channels = [dataclasses.asdict(channel) for channel in run.legend.channels]
            defaults["source"] = {"inherited_channels": channels}
            learned, locked, held_out = self._patients_in(source)
            if self.has_only_own_to_hold_out(source):
                defaults |= {"run_folds": [0], "cross_validates_probes": False}
            elif source.has_too_few_new_patients(learned | locked | held_out):
                defaults |= {"run_folds": [], "cross_validates_probes": False}
            elif self._shares_held_out(source):
                # A linear probe would be trained on them for its other folds.
                fold = run.fold if run.fold < min(run.num_folds, SplitConfig().num_folds) else 0
                defaults |= {"run_folds": [fold], "cross_validates_probes": False}
        return defaults

    def has_only_own_to_hold_out(self, source: SourceConfig) -> bool:
        """Return whether a folder has its held-out patients, and too few new ones for folds."""
        if not (isinstance(source, FolderSource) and self._shares_held_out(source)):
            return False
        learned, locked, held_out = self._patients_in(source)
        return source.has_too_few_new_patients(learned | locked | held_out)

    def may_have_renamed_held_out(self, source: SourceConfig) -> bool:
        """Return whether only the split can tell if a folder has its held-out patients.

        That is so if it has many unknown names, whose images would take too long to read here.
        """
        learned, locked, held_out = self._patients
        if not (isinstance(source, FolderSource) and held_out):
            return False
        known = learned | locked | held_out
        return not (self._shares_held_out(source) or source.has_too_few_new_patients(known))

    def _shares_held_out(self, source: FolderSource) -> bool:
        """Return whether a folder has some of its held-out patients, and others to train on."""
        _, locked, held_out = self._patients_in(source)
        if not held_out:
            return False
        return 0 < source.count_new_patients(locked | held_out) < source.count_new_patients(locked)

    def _patients_in(self, source: FolderSource) -> _EarlierPatients:
        """Return its patients, with the new names that a small folder has for the held-out ones."""
        from quorum.data.datasets.folder.study import cached_for_folder

        learned, locked, held_out = patients = self._patients
        if not held_out or not source.has_too_few_new_patients(learned | locked | held_out):
            return patients
        if source.count_new_patients(locked | held_out) < source.count_new_patients(locked):
            return patients
        key = f"held out {self.results} {sorted(held_out)}"
        renamed = saved_for_jobs(
            f"{key} {source!r}",
            lambda: cached_for_folder(
                source.require_root(), source, key, lambda: self._recognise_held_out(source)
            ),
        )
        return patients._replace(held_out=held_out.union(renamed))

    def _recognise_held_out(self, source: FolderSource) -> list[str]:
        """Return the `patient_digest` of a folder's patients who have a held-out image."""
        from quorum.data.splits.known_images import NewImages, StudyImages, recognise_images

        known = StudyImages(self.results, self._patients.held_out)
        if not known.is_listed:
            return []
        try:
            with collecting_warnings():
                cases = {case.name: case for case in source.data_set.cases}
        except InputError:
            # The rule list_samples reports that, and asks its questions.
            return []
        originals = recognise_images(NewImages(cases, source.require_root()), known).originals
        return sorted({patient_digest(cases[name].patient) for name in originals})

    @functools.cached_property
    def _patients(self) -> _EarlierPatients:
        # These load pandas, which would slow every start of Snakemake.
        from quorum.data.splits.assignments import Assignments
        from quorum.data.splits.keyed_digests import restored_patients
        from quorum.data.splits.split import TEST_PART, fold_name

        def in_parts(records: Sequence[Assignments], parts: Collection[str]) -> frozenset[str]:
            return frozenset(
                patient_digest(patient)
                for record in records
                for patient, part in record.parts.items()
                if part in parts
            )

        learned = frozenset(
            digest
            for path in self.records
            for digest in restored_patients(load_record(path).patients, path)
        )
        lineage = Assignments.read(self.assignments).lineage if self.assignments else []
        folds = [fold_name(run.fold) for run in self.runs.values()]
        held_out = in_parts(lineage[:1], folds) - learned
        return _EarlierPatients(learned, in_parts(lineage, [TEST_PART]), held_out)

    def run_name_for(self, experiment: Experiment) -> str:
        """Return the run that an experiment starts from, such as `unet/fold0_seed0`."""
        folder, _ = self._run_for(experiment)
        return f"{folder.parent.name}/{folder.name}"

    def inherit_settings(self, experiment: Experiment, overrides: Block) -> Experiment:
        """Return an experiment with the weights, network and window of the same task's model.

        Args:
            experiment: One that trains a network.
            overrides: The study's block `train_model`. What it or the experiment sets is kept.

        Raises:
            InputError: If no model has learned the experiment's task.
        """
        folder, run = self._run_for(experiment)
        earlier = run.settings.to_dict()
        overrides = merge(overrides, experiment.changes)
        keys = ["intensity_window"]
        inherited: Block = {}
        changes = overrides.get("network", {})
        if isinstance(changes, dict) and not selects_other_plugin(changes, run.settings.network):
            inherited["network"] = merge(earlier["network"], changes)
        if not overrides.keys() & {"network", "crop_vox", "training_crop_vox"}:
            keys += ["crop_vox", "training_crop_vox"]
            if isinstance(run.settings.task, DownsamplingTaskConfig):
                downsampling = {"downsampling": earlier["task"]["downsampling"]}
                inherited["task"] = merge(downsampling, overrides.get("task", {}))
        inherited |= {key: earlier[key] for key in keys if key not in overrides}
        if not overrides["start_from"].get("weights"):
            inherited["start_from"] = {"weights": str(folder / "model.pt")}
        settings = experiment.settings.with_changes(inherited, str(self.results))
        if "intensity_window" not in inherited:
            return experiment.replace(settings=settings)
        return experiment.replace(
            settings=settings, has_inherited_window=True, inherited_channels=run.channels
        )

    def _run_for(self, experiment: Experiment) -> tuple[Path, RunSpec]:
        """Return the run of the experiment with the same name, or else the last one of the task."""
        task = experiment.settings.task.family
        runs = {
            folder: run for folder, run in self.runs.items() if run.settings.task.family == task
        }
        if not runs:
            raise InputError(
                f"you asked to fine-tune a model from {self.results}, but that folder has no "
                f"network for {task}, which is the task of your experiment {experiment.name}",
                "an earlier model of the same task",
                f"set {_KEY} in your config to the results folder of such a model, or remove "
                f"{experiment.name} from the list `experiments`",
            )
        same_name_runs = [
            path for path, run in runs.items() if run.experiment.name == experiment.name
        ]
        folder = (same_name_runs or list(runs))[-1]
        return folder, runs[folder]
