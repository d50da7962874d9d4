"""Find the conflicts between a study's settings, before its first job."""

import functools
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from quorum.config.experiment import Experiment
from quorum.config.training import MIN_FOLDS_WITH_VALIDATION, TrainingConfig
from quorum.core.errors import InputError, errors_of, raise_together
from quorum.core.paths import find_config_file
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.fields import COMMON_FIELDS
from quorum.jobs.config_files import (
    ANALYSIS_PLAN,
)
from quorum.jobs.earlier_study import EarlierStudy
from quorum.learning.training.strategy import strategy_of
from quorum.study_config import StudyConfig


@dataclass(frozen=True)
class StudyChecks:
    """The checks of a study's settings against each other.

    Attributes:
        config: Its settings.
        earlier: The study whose models it fine-tunes, if any.
        experiment: Returns any experiment by its name.
        experiments: Those that the study trains.
        planned_network: Returns who gets the verdict.
    """

    config: StudyConfig
    earlier: EarlierStudy | None
    experiment: Callable[[str], Experiment]
    experiments: Sequence[Experiment]
    planned_network: Callable[[], str]

    def run(self) -> None:
        """Raise an `InputError` with all conflicts, if there are any."""
        errors = errors_of(
            self._check_earlier_study,
            self._check_folds,
            self._check_native_images,
            self._check_plain_masks,
            self._check_planned_network,
        )
        raise_together(self.config.conflicts() + errors + self._experiment_conflicts())

    def _check_earlier_study(self) -> None:
        """Check that a study to start from is named for all experiments, and isn't overwritten."""
        if self.earlier and self.earlier.results.resolve() == self.config.results.resolve():
            raise InputError(
                f"this run would overwrite {self.config.results}, which holds the earlier model "
                "that you want to fine-tune (train_model.start_from.study)",
                "a separate results folder for the fine-tuned model",
                "add --config 'pathvars={results: results/studies/tuned}' to your command",
            )
        for experiment in self.experiments:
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
            *(functools.partial(self.experiment, other) for other in needed_experiments(settings)),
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
        for experiment in self.experiments:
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
            for experiment in self.experiments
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


def needed_experiments(settings: TrainingConfig) -> list[str]:
    """Return the other experiments whose models or masks a training needs."""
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
