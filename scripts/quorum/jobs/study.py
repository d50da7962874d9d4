"""A study as the workflow sees it: its settings, checked as a whole, and its experiments."""

import functools
import glob
import os
import re
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

import yaml

from quorum.config.experiment import Experiment, experiment_paths, replacing_files
from quorum.config.sweeps import SWEEP_SEPARATOR
from quorum.config.training import MIN_FOLDS_WITH_VALIDATION, TrainingConfig
from quorum.core.errors import InputError, check_name, errors_of, raise_together, reading
from quorum.core.paths import CONFIG, find_config_file, find_own_files
from quorum.core.saved_listings import saved_for_jobs
from quorum.core.yaml_files import Block, load_yaml, merge
from quorum.data.datasets.folder import FolderSource
from quorum.data.download.catalog import ManualCollection, catalog_entry
from quorum.data.samples.fields import COMMON_FIELDS
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.images.settings import MIN_LESION_MM, MinLesionSize
from quorum.jobs.earlier_study import EarlierStudy
from quorum.jobs.results_folder import earlier_split_settings, ignores_found_splits
from quorum.learning.training.strategy import strategy_of
from quorum.results.papers.paper import find_paper, paper_paths
from quorum.study_config import PathVariables, StudyConfig

ANALYSIS_PLAN = "config/analysis_plan.yaml"

_EXPERIMENT_OF_TARGET = re.compile(r"/([^/]+)(?:/fold\d+_seed\d+|\.yaml$)")
_DEFAULT_SOURCE = {"source": {"kind": "phantom"}}
# Up to the first study's length. On a server's two cores, its 500 steps took 18 s with one thread,
# and 33 s with two.
_FEW_STEPS = 500


class MissingFilesError(InputError):
    """A study's data set can't be downloaded, and the user hasn't put it in place."""


@dataclass(frozen=True)
class PaperStudies:
    """The studies that the selected papers name, by paper.

    Attributes:
        ready: Those that can run.
        left_out: For the others, which files are missing. `papers: all` skips them.
    """

    ready: dict[str, "Study"]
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
    def from_config(cls, content: Block, *, name: str = "") -> "Study":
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
        _require_manual_files(source)
        if source.root or source.series_rule == "find_images":
            source.require_root()
        defaults = source.study_defaults()
        if isinstance(source, FolderSource):
            defaults = _among_other_studies(defaults, content, source, name)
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
        if _ignores_found_splits(config):
            return cls.from_config(merge(given, {"source": {"splits": None}}), name=name)
        study = cls(config, _load_paper_studies(config), content, earlier)
        are_probes = [experiment.settings.is_linear_probe for experiment in study.experiments()]
        if config.cross_validates_probes and are_probes and all(are_probes):
            study = replace(study, config=config.replace(run_folds=study.all_folds))
        study_checks = (
            study._check_earlier_study,
            study._check_folds,
            study._check_native_images,
            study._check_plain_masks,
            study._check_planned_network,
        )
        raise_together(
            config.conflicts() + errors_of(*study_checks) + study._experiment_conflicts()
        )
        return study

    def experiment(self, name: str) -> Experiment:
        """Return an experiment with its full settings. It needn't be one that the study lists."""
        if name not in self._experiments:
            experiment = self.config.experiment(name)
            if self.earlier and experiment.settings.method == "network":
                experiment = self.earlier.inherit_settings(experiment, self._content["train_model"])
            if experiment.settings.task.predicts_masks and not self.config.make_samples.shape_vox:
                experiment = experiment.replace(min_lesion=_planned_min_lesion())
            self._experiments[name] = experiment
        return self._experiments[name]

    def experiments(self) -> list[Experiment]:
        """Return the experiments that the study runs."""
        return [self.experiment(name) for name in self.config.experiment_names()]

    @property
    def all_folds(self) -> tuple[int, ...]:
        """The numbers of the split's folds."""
        return tuple(range(self.config.split_patients.num_folds))

    def folds_of(self, name: str) -> tuple[int, ...]:
        """Return an experiment's `trained_folds`. A linear probe may have more than the others."""
        if self.config.cross_validates_probes and self.experiment(name).settings.is_linear_probe:
            return self.all_folds
        return self.config.trained_folds

    def with_paper_studies(self) -> list["Study"]:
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
                needed = set(_needed_experiments(experiment.settings))
                if experiment.recipe:
                    # What is inherited only counts if the file that names it does.
                    base = self.config.experiment(experiment.recipe.experiment)
                    own_classes -= set(base.settings.class_paths())
                    needed -= set(_needed_experiments(base.settings))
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

    def with_folders(self, folders: PathVariables, relocate: Callable[[str], str]) -> "Study":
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

    def _check_earlier_study(self) -> None:
        """Check that a study to start from is named for all experiments, and isn't overwritten."""
        if self.earlier and self.earlier.results.resolve() == self.config.results.resolve():
            raise InputError(
                f"this run would overwrite {self.config.results}, which holds the earlier model "
                "that you want to fine-tune (train_model.start_from.study)",
                "a separate results folder for the fine-tuned model",
                "add --config 'pathvars={results: results/studies/tuned}' to your command",
            )
        for experiment in self.experiments():
            if experiment.settings.start_from.study != self.config.train_model.start_from.study:
                raise InputError(
                    f"the experiment {experiment.name} sets start_from.study (the earlier results "
                    "to fine-tune) in its own file",
                    "this setting only in the main config file, because it decides how the images "
                    "are preprocessed for all experiments",
                    "remove start_from.study from the experiment's YAML file, and put it under "
                    "train_model in the main config file",
                )

    def _experiment_conflicts(self) -> list[InputError]:
        """Return the conflicts of all experiments that would be trained, each only once."""
        names = [*self.config.experiment_names(), *self.config.final_models]
        names_by_conflict: dict[tuple[str, ...], list[str]] = defaultdict(list)
        for name in dict.fromkeys(names):
            for error in errors_of(functools.partial(self._check_experiment, name)):
                names_by_conflict[error.args].append(name)
        return [
            InputError(f"in {', '.join(names)}, {what}", expected, fix)
            for (what, expected, fix), names in names_by_conflict.items()
        ]

    def _check_experiment(self, name: str) -> None:
        settings = self.experiment(name).settings
        strategy = strategy_of(settings)
        errors = errors_of(
            lambda: self._check_fields(settings),
            lambda: self._check_crops(settings),
            lambda: self._check_objects(self.experiment(name)),
            lambda: _check_network_kind(settings),
            lambda: strategy.check(settings) if strategy else None,
            settings.check,
            *(functools.partial(self.experiment, other) for other in _needed_experiments(settings)),
        )
        raise_together(errors)

    def _check_fields(self, settings: TrainingConfig) -> None:
        """Check that the data set has all that an experiment reads besides images and masks."""
        source, task = self.config.source, settings.task
        missing = set(task.required_fields())
        if settings.inputs == "position":
            missing.add("center_lps_mm")
        # A folder's fields are the columns of its tables, which are only known once it is listed.
        if not isinstance(source, FolderSource):
            missing.update(task.label_columns(), settings.clinical)
            if missing:
                missing -= {field.name for field in (*COMMON_FIELDS, *source.sample_fields())}
        if missing:
            raise InputError(
                f"the task {task.name} needs {', '.join(map(repr, sorted(missing)))} for each "
                f"sample, which the source {source.kind} doesn't supply",
                "a data set (the setting `source`) that has these labels or values for every image",
                "remove that experiment from the list `experiments` in your config file, or train "
                "on a data set that has them",
            )

    def _check_crops(self, settings: TrainingConfig) -> None:
        """Check that the crops fit into the samples' cubes, unless they are `auto`."""
        cube_vox = self.config.make_samples.fixed_shape_vox
        crops = {"crop_vox": settings.crop_vox, "training_crop_vox": settings.training_crop_vox}
        too_large = {
            key: crop_vox
            for key, crop_vox in crops.items()
            if cube_vox and crop_vox and key not in settings.auto
            if any(crop > cube for crop, cube in zip(crop_vox, cube_vox, strict=True))
        }
        if cube_vox and too_large:
            sizes = " and ".join(f"{key} is {list(crop)}" for key, crop in too_large.items())
            raise InputError(
                f"{sizes}, but a cube is only {list(cube_vox)} (z, y, x). A cube is the volume "
                "that is cut out around each lesion, and the network's input is cropped from it",
                "a crop that is no larger than the cube along any axis",
                f"reduce {' and '.join(too_large)} under train_model in your config file or in "
                "the experiment's file, or increase the cube's size, make_samples.shape_vox",
            )

    def _check_objects(self, experiment: Experiment) -> None:
        conflicts = errors_of(experiment.check_objects)
        # The folder is only listed if its labels matter.
        if conflicts and experiment.settings.task.predicts_masks and self._has_objects():
            raise_together(conflicts)

    def _check_plain_masks(self) -> None:
        if self.config.train_nnunet.schedules and self._has_objects():
            raise InputError(
                "your config asks for an nnU-Net baseline (train_nnunet.schedules is set), but "
                "the labels are instances or boxes",
                "plain masks, since nnU-Net doesn't tell objects apart",
                "remove train_nnunet.schedules from your config file",
            )
        if self.config.imported_models and self._has_objects():
            what = (
                "your config asks for a comparison with models that were trained elsewhere "
                "(external_models is set), but the labels are instances or boxes"
            )
            raise InputError(
                what,
                "ordinary segmentation masks, the only kind of label for which that setting works",
                "remove external_models from your config file, and compare the models' "
                "predictions with `quorum compare` instead",
            )

    def _has_objects(self) -> bool:
        return isinstance(self.config.source, FolderSource) and self.config.source.has_objects()

    def _check_folds(self) -> None:
        """Check that a fold is left to train on, beside those for scoring and for validation."""
        num_folds = self.config.split_patients.num_folds
        if num_folds >= MIN_FOLDS_WITH_VALIDATION or not self.config.run_folds:
            return
        for experiment in self.experiments():
            if experiment.settings.has_validation_fold:
                raise InputError(
                    f"split_patients.num_folds is {num_folds}, but the experiment "
                    f"{experiment.name!r} needs different folds for training, validation and "
                    "scoring",
                    f"at least {MIN_FOLDS_WITH_VALIDATION} folds",
                    "in your config file, raise num_folds to at least "
                    f"{MIN_FOLDS_WITH_VALIDATION}, or set train_model.has_validation_fold: false "
                    "to train without a validation fold",
                )

    def _check_native_images(self) -> None:
        """Check that the original images are kept, if nnU-Net is to train on their own grid."""
        nnunet = self.config.train_nnunet
        source = self.config.source
        if not nnunet.schedules or "native" not in nnunet.inputs:
            return
        if source.series_rule is None:
            raise InputError(
                "train_nnunet.inputs includes native, which trains nnU-Net on the original scans, "
                f"but your data set (source.kind: {source.kind}) has no series of original DICOM "
                "scans",
                "LIDC-IDRI's full CT scans as the data set (source.kind: idc or local)",
                "set `inputs: [cubes]` under train_nnunet in your config file, to train nnU-Net "
                "on the preprocessed images instead",
            )
        are_images_kept = source.series_rule == "find_images" or source.keep_dicom
        if not are_images_kept:
            raise InputError(
                "train_nnunet.inputs includes native, which trains nnU-Net on the original scans, "
                "but the downloaded images are deleted once the crops around their nodules "
                "(cubes) are made",
                "the original DICOM files to stay on the disk",
                "in your config file, set source.keep_dicom: true, or set `inputs: [cubes]` under "
                "train_nnunet to train nnU-Net on the crops",
            )

    def _check_planned_network(self) -> None:
        """Check that a study which opens the nodules' test set can get the plan's verdict."""
        network = self.planned_network()
        if not (
            self.config.judge_fifth_reader.opens_test_set and self.config.source.is_lidc_nodules
        ):
            return
        names = [
            experiment.name
            for experiment in self.experiments()
            if experiment.settings.task.predicts_masks
        ]
        names += self.config.imported_models
        if names and network not in names:
            raise InputError(
                f"the analysis plan names {network} as the network to be judged on the test set, "
                "but your config doesn't train or import a model of that name",
                f"one of the models in your config: {', '.join(names)}",
                f"set `network` in the analysis plan, {ANALYSIS_PLAN}, to one of these names "
                "before you evaluate on the test set",
            )
        is_simulated = self.config.source.series_rule == "simulate_images"
        if names and not is_simulated and not self.config.judge_fifth_reader.without_verdict:
            # This imports pandas, which most runs of the Snakefile don't need.
            from quorum.results.evaluation.analysis_plan import AnalysisPlan

            plan = AnalysisPlan.read(find_config_file(ANALYSIS_PLAN)).replace(network=network)
            if plan.network not in self.config.imported_models:
                plan.require_possible_verdict(plan.network, len(self.config.seeds_of(plan.network)))


def read_config_file(path: Path) -> Block:
    """Return the content of a configuration file, not yet validated.

    Raises:
        InputError: If it is missing, or isn't a mapping in YAML.
    """
    errors = (OSError, TypeError, ValueError, yaml.YAMLError)
    remedy = (
        "correct it"
        if path.exists()
        else "check the file's path, or choose a ready-made config with --study"
    )
    with reading(
        f"the configuration {path}",
        "a YAML file of settings, with lines such as `key: value`",
        remedy,
        errors,
    ):
        return dict(load_yaml(path) or {})


def start_from_setting(content: Block, setting: str) -> str | None:
    """Return a setting in `train_model.start_from` of a configuration that isn't validated yet."""
    value: object = content
    for key in ("train_model", "start_from", setting):
        value = value.get(key) if isinstance(value, dict) else None
    return None if value in (None, "null") else str(value)


def _planned_min_lesion() -> MinLesionSize:
    # `AnalysisPlan` imports more than the Snakefile may. The steps validate the rest of the file.
    path = find_config_file(ANALYSIS_PLAN)
    plan = read_config_file(path)
    expected = (
        "a number for `min_lesion_mm`, the diameter in mm below which a component isn't counted "
        "as a lesion, which can't be negative"
    )
    with reading(
        path, expected, "write a line such as `min_lesion_mm: 2` into that file", InputError
    ):
        return MinLesionSize(diameter_mm=plan.get("min_lesion_mm", MIN_LESION_MM))


def _among_other_studies(defaults: Block, content: Block, source: FolderSource, name: str) -> Block:
    """Return a folder's defaults with the study's own results folder, and the earlier split."""
    if name:
        defaults["pathvars"]["results"] += f"_{name}"
    folders = PathVariables.parse(merge(defaults, content)["pathvars"], origin="pathvars")
    results = Path(folders.resolve("<results>"))
    split = saved_for_jobs(
        f"split {results} {source!r}", lambda: earlier_split_settings(results, source)
    )
    # The folds of a splits_final.json come first.
    if "num_folds" in defaults["split_patients"]:
        split.pop("num_folds", None)
    return merge(defaults, {"split_patients": split})


def _ignores_found_splits(config: StudyConfig) -> bool:
    source = config.source
    return isinstance(source, FolderSource) and saved_for_jobs(
        f"found splits {config.results} {source!r}",
        lambda: ignores_found_splits(config.results, source, config.split_patients.from_file),
    )


def _needed_experiments(settings: TrainingConfig) -> list[str]:
    task = settings.task
    names = (settings.start_from.experiment, task.mask_experiment(), task.judge_experiment())
    return [name for name in names if name]


def _check_network_kind(settings: TrainingConfig) -> None:
    task, network = settings.task, settings.network
    is_chosen = settings.method == "network" and "network" not in settings.auto
    if is_chosen and task.network_kind not in (None, network.kind):
        raise InputError(
            f"the network {network.name} is a {network.kind}, which doesn't suit the task "
            f"{task.name}",
            f"a {task.network_kind}",
            "in your config file or the experiment's YAML file, set `network` to a "
            f"{task.network_kind}, or change `task`",
        )


def _require_manual_files(source: SourceConfig) -> None:
    """Raise a MissingFilesError if a data set that users must get themselves isn't in place."""
    if source.manual_collection is None:
        return
    if source.root and Path(os.path.expandvars(source.root)).expanduser().exists():
        return
    entry = catalog_entry(CONFIG / "datasets.yaml", source.manual_collection)
    assert isinstance(entry, ManualCollection)
    raise MissingFilesError(
        f"{entry.title} isn't in {source.root or 'source.root'}, and can't be downloaded by Quorum",
        "the data set's unpacked files in that folder",
        f"get the files at {entry.ask_at} ({entry.licence}) and unpack them there or, if you "
        "already have a copy, set source.root in your config to its folder",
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
    mirror = _shared_mirror(config.source, DATASETS.parse(content["source"]))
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


def _shared_mirror(ours: SourceConfig, theirs: SourceConfig) -> Block:
    """Return our settings for downloads, as far as they are set, if they serve another source."""
    if ours.endpoint and ours.download_url and ours.kind == theirs.kind:
        return {"endpoint": ours.endpoint}
    # Their `endpoint` is another kind of server than a bucket of the Imaging Data Commons.
    if any(source.kind == "tcia" or source.download_url for source in (ours, theirs)):
        return {}
    if theirs.series_rule != "download_images":
        return {}
    mirror = {
        "endpoint": ours.endpoint,
        "index": ours.index,
        "concurrent_shards": ours.concurrent_shards,
    }
    return {key: value for key, value in mirror.items() if value}


def _without_folders(value: object, name: str = "") -> object:
    """Return settings in which each absolute path, and any `root`, is reduced to its last part."""
    if isinstance(value, dict):
        return {key: _without_folders(item, key) for key, item in value.items()}
    if isinstance(value, list):
        return [_without_folders(item) for item in value]
    if isinstance(value, str) and (name == "root" or value.startswith(("/", "~"))):
        return Path(value).name or value
    return value
