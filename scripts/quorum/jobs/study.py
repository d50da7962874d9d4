"""A study as the workflow sees it: its settings, checked as a whole, and its experiments."""

import glob
import os
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

from quorum.config.experiment import Experiment, experiment_paths, replacing_files
from quorum.config.sweeps import SWEEP_SEPARATOR
from quorum.core.errors import InputError, check_name
from quorum.core.paths import find_config_file, find_own_files
from quorum.core.yaml_files import Block, merge
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.source import DATASETS
from quorum.jobs.config_files import (
    ANALYSIS_PLAN,
    planned_min_lesion,
    read_config_file,
    start_from_setting,
)
from quorum.jobs.earlier_study import EarlierStudy
from quorum.jobs.study_checks import StudyChecks, needed_experiments
from quorum.jobs.study_source import (
    MissingFilesError,
    among_other_studies,
    as_folder,
    keeps_own_split,
    require_manual_files,
    shared_mirror,
)
from quorum.results.papers.paper import find_paper, paper_paths
from quorum.study_config import PathVariables, StudyConfig

_EXPERIMENT_OF_TARGET = re.compile(r"/([^/]+)(?:/fold\d+_seed\d+|\.yaml$)")
_DEFAULT_SOURCE = {"source": {"kind": "phantom"}}
# Up to the first study's length. On a server's two cores, its 500 steps take 18 s with one thread,
# and 33 s with two.
_FEW_STEPS = 500


@dataclass(frozen=True)
class PaperStudies:
    """The studies that the selected papers name, by paper.

    Attributes:
        ready: Those that can run.
        left_out: For the others, which files are missing. `papers: all` skips them.
    """

    ready: dict[str, Study]
    left_out: dict[str, str]


@dataclass(frozen=True)
class Study:
    """A valid study.

    Attributes:
        config: Its settings.
        paper_studies: The studies that its `papers` name. The Snakefile includes their rules.
        earlier: The study whose models it fine-tunes, if any.
    """

    config: StudyConfig
    paper_studies: PaperStudies
    _content: Block = field(repr=False)
    earlier: EarlierStudy | None = None
    _experiments: dict[str, Experiment] = field(default_factory=dict, repr=False)

    @classmethod
    def from_config(cls, content: Block, *, name: str = "") -> Study:
        """Validate Snakemake's `config`, with all its experiments and its papers' studies.

        Args:
            content: The merged configuration files and `--config` values. They win over the
                defaults of the data set, and of a study to start from.
            name: See `study_name`. It is appended to a folder's default results folder.

        Raises:
            InputError: If a setting is wrong, or with all conflicts between settings.
        """
        content = merge(_DEFAULT_SOURCE, content)
        source = DATASETS.parse(content["source"])
        require_manual_files(source)
        if source.root or source.series_rule == "find_images":
            source.require_root()
        if folder := as_folder(source):
            return cls.from_config(merge(content, {"source": folder}), name=name)
        defaults = source.study_defaults()
        if isinstance(source, FolderSource):
            defaults = among_other_studies(defaults, content, source, name)
        earlier = None
        if path := start_from_setting(content, "study"):
            earlier = EarlierStudy.read(path, start_from_setting(content, "weights"))
            defaults = merge(defaults, earlier.study_defaults(source))
        given = content
        if defaults:
            if "run_folds" in content:
                defaults["cross_validates_probes"] = False
            content = merge(defaults, content)
        config = StudyConfig.parse(content, origin="the configuration")
        if keeps_own_split(config):
            return cls.from_config(merge(given, {"source": {"splits": None}}), name=name)
        study = cls(config, _load_paper_studies(config), content, earlier)
        are_probes = [experiment.settings.is_linear_probe for experiment in study.experiments()]
        if config.cross_validates_probes and are_probes and all(are_probes):
            study = replace(study, config=config.replace(run_folds=study.all_folds))
        study._checks().run()
        return study

    def experiment(self, name: str) -> Experiment:
        """Return an experiment with its full settings. It needn't be one that the study lists."""
        if name not in self._experiments:
            experiment = self.config.experiment(name)
            if self.earlier and experiment.settings.method == "network":
                experiment = self.earlier.inherit_settings(experiment, self._content["train_model"])
            if experiment.settings.task.predicts_masks and not self.config.make_samples.shape_vox:
                experiment = experiment.replace(min_lesion=planned_min_lesion())
            self._experiments[name] = experiment
        return self._experiments[name]

    def experiments(self) -> list[Experiment]:
        """Return the experiments that the study runs."""
        return [self.experiment(name) for name in self.config.experiment_names()]

    @property
    def all_folds(self) -> tuple[int, ...]:
        """The numbers of the split's folds."""
        return tuple(range(self.config.split_patients.num_folds))

    @property
    def holds_out_only_earlier(self) -> bool:
        """Whether the patients whom the earlier study's model held out may be its only fold."""
        needs_other_folds = self.config.train_nnunet.schedules or any(
            experiment.settings.has_validation_fold for experiment in self.experiments()
        )
        if not self.earlier or self.config.run_folds != (0,) or needs_other_folds:
            return False
        if self.earlier.has_only_own_to_hold_out(self.config.source):
            return True
        has_one_fold = all(self.folds_of(name) == (0,) for name in self.config.experiment_names())
        return has_one_fold and self.earlier.may_have_renamed_held_out(self.config.source)

    def folds_of(self, name: str) -> tuple[int, ...]:
        """Return an experiment's `trained_folds`. A linear probe may have more than the others."""
        if self.config.cross_validates_probes and self.experiment(name).settings.is_linear_probe:
            return self.all_folds
        return self.config.trained_folds

    def with_paper_studies(self) -> list[Study]:
        """Return this study, followed by those of its papers."""
        return [self, *self.paper_studies.ready.values()]

    def num_threads(self, name: str) -> int:
        """Return the number of threads for an experiment's jobs.

        Baselines and tiny images gain little from a second thread. Short runs (of a sweep, or few
        steps on cubes) finish sooner if more of them run at once, with one thread each.
        """
        experiment = self.experiment(name)
        is_light = experiment.settings.method != "network" or self.config.source.is_tiny
        is_on_cubes = self.config.make_samples.shape_vox is not None
        has_few_steps = is_on_cubes and experiment.settings.max_steps <= _FEW_STEPS
        return 1 if is_light or has_few_steps or experiment.is_sweep_point else 2

    def extension_packages(self) -> list[str]:
        """Return the optional packages that its data set, networks and strategies need."""
        packages = set(self.config.source.extension_packages)
        for name in [*self.config.experiment_names(), *self.config.final_models]:
            settings = self.experiment(name).settings
            packages.update(settings.network.extension_packages)
            if settings.strategy:
                packages.update(settings.strategy.extension_packages)
        return sorted(packages)

    def named_classes(self, targets: Iterable[str] = ()) -> set[str]:
        """Return the classes of the experiments that the user asks for, by name or by a target.

        What a study to start from records doesn't count. Nor does a file that replaces a bundled
        experiment: it is read without being asked for, and the working directory may be a download.
        """
        pending = {*self.config.experiment_names(), *self.config.final_models}
        for target in targets:
            pending.update(_EXPERIMENT_OF_TARGET.findall(target))
        replaced = {path.stem for path in replacing_files()}
        trusted = experiment_paths().keys() - replaced
        classes = set(self.config.train_model.class_paths())
        seen = set()
        while pending:
            name = pending.pop()
            if name not in seen and name.partition(SWEEP_SEPARATOR)[0] in trusted:
                seen.add(name)
                experiment = self.config.experiment(name)
                own_classes = set(experiment.settings.class_paths())
                needed = set(needed_experiments(experiment.settings))
                if experiment.recipe:
                    # What is inherited only counts if the file that names it does.
                    base = self.config.experiment(experiment.recipe.experiment)
                    own_classes -= set(base.settings.class_paths())
                    needed -= set(needed_experiments(base.settings))
                    needed.add(base.name)
                classes |= own_classes
                pending |= needed
        return classes

    def final_models(self) -> list[str]:
        """Return the paths of the final models, which are trained on all folds.

        Such a run has the fold number `num_folds`, one past the last, so that it holds none out.
        """
        run = f"fold{self.config.split_patients.num_folds}_seed{self.config.seeds[0]}"
        folder = self.config.results / "train_model"
        return [str(folder / name / run / "model.pt") for name in self.config.final_models]

    def external_model_files(self, name: str) -> list[str]:
        """Return the files that match the pattern of one of the `external_models`.

        They are looked for in the working directory first, and then in Quorum's folder.

        Raises:
            InputError: If there is none.
        """
        check_name(
            name,
            self.config.external_models,
            "external model",
            "add the model's name and path under external_models in your config file",
        )
        pattern = os.path.expanduser(self.config.external_models[name])
        if files := glob.glob(pattern) or find_own_files(pattern):
            return sorted(map(str, files))
        raise InputError(
            f"the setting external_models.{name} is {pattern}, which matches no file",
            "the path of a trained model's model.pt, with a * if there are several",
            "correct that path in your config file or, if the model doesn't exist yet, train it "
            "first",
        )

    @property
    def shards_on_disk(self) -> int:
        """How many shards' images may be on the disk at a time: all, unless they are streamed."""
        source = self.config.source
        return (
            source.concurrent_shards if source.is_streamed else self.config.plan_shards.num_shards
        )

    @property
    def simulated_cube_mm(self) -> tuple[float, ...] | None:
        """How much around each nodule must be simulated, (z, y, x) [mm]; None for whole images."""
        samples = self.config.make_samples
        if self.config.source.keep_dicom or not (samples.fixed_shape_vox and samples.spacing_mm):
            return None
        sides = zip(samples.fixed_shape_vox, samples.spacing_mm, strict=True)
        return tuple(side_vox * spacing_mm for side_vox, spacing_mm in sides)

    def with_folders(self, folders: PathVariables, relocate: Callable[[str], str]) -> Study:
        """Return the study with other output folders. `relocate` moves them, and its papers'."""
        moved = {name: relocate(folders.resolve(path)) for name, path in folders}
        papers = {
            name: study.with_folders(study.config.pathvars, relocate)
            for name, study in self.paper_studies.ready.items()
        }
        return replace(
            self,
            config=self.config.replace(pathvars=moved),
            paper_studies=replace(self.paper_studies, ready=papers),
        )

    def as_module_config(self) -> Block:
        """Return the `config` of a Snakemake module that runs this study in its own folders."""
        return self._content | {"pathvars": self.config.pathvars.to_dict()}

    def planned_network(self) -> str:
        """Return who gets the verdict: the analysis plan's `network`, or else the first experiment.

        A baseline must be named, so that the test set's one verdict isn't spent on it by accident.
        """
        plan = read_config_file(find_config_file(ANALYSIS_PLAN))
        named = str(plan.get("network"))
        segmenters = [each for each in self.experiments() if each.settings.task.predicts_masks]
        names = [each.name for each in segmenters]
        names += [*self.config.train_nnunet.variants(), *self.config.external_models]
        if named in names or not names:
            return named
        is_baseline_first = segmenters and segmenters[0].settings.method != "network"
        return named if is_baseline_first else names[0]

    def shareable_config(self) -> Block:
        """Return the settings for pages that quote them: without the folders of this machine."""
        content = self.config.to_dict()
        del content["pathvars"], content["keep_models"]
        content["experiments"] = self.config.experiment_names()
        return {key: _without_folders(value) for key, value in content.items()}

    def _checks(self) -> StudyChecks:
        return StudyChecks(
            self.config, self.earlier, self.experiment, self.experiments(), self.planned_network
        )


def _load_paper_studies(config: StudyConfig) -> PaperStudies:
    """Load the studies of the papers that the setting `papers` selects.

    If a study's data set is missing, `papers: all` leaves that paper out; a list of names raises
    the MissingFilesError.
    """
    paper_names = paper_paths() if config.papers == "all" else config.papers
    copies = config.download_files.copies
    studies = PaperStudies(ready={}, left_out={})
    for name in paper_names:
        path = find_paper(name).study
        if path is None:
            continue
        copy: Block = {"root": copies[name]} if name in copies else {}
        try:
            studies.ready[name] = _load_paper_study(path, copy, config)
        except MissingFilesError as error:
            if config.papers != "all":
                raise
            studies.left_out[name] = str(error)
    return studies


def _load_paper_study(path: str, copy: Block, config: StudyConfig) -> Study:
    """Load a paper's study, with the mirror of the study `config` and the local `copy`, if any."""
    content = merge(_DEFAULT_SOURCE, read_config_file(find_config_file(path)))
    if content.get("papers"):
        raise InputError(
            f"{path} is the config file for reproducing one paper, but it lists papers of its own "
            "to reproduce",
            "a config file without the setting `papers`",
            "remove the setting `papers` from that file",
        )
    mirror = shared_mirror(config.source, DATASETS.parse(content["source"]))
    inherited = {"source": mirror | copy, "keep_models": config.keep_models}
    study = Study.from_config(merge(content, inherited))
    if study.config.results == config.results:
        raise InputError(
            f"your config and {path}, which reproduces a paper, both write to {config.results}",
            "a separate results folder for each config file",
            "add a line such as `pathvars: {results: results/studies/other}` to one of the two "
            "files",
        )
    return study


def _without_folders(value: object, name: str = "") -> object:
    """Return settings in which each absolute path, and any `root`, is reduced to its last part."""
    if isinstance(value, dict):
        return {key: _without_folders(item, key) for key, item in value.items()}
    if isinstance(value, list):
        return [_without_folders(item) for item in value]
    if isinstance(value, str) and (name == "root" or value.startswith(("/", "~"))):
        return Path(value).name or value
    return value
