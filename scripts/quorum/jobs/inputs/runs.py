"""Inputs and params of the rules that train, apply and score models."""

import functools
import os
from collections.abc import Iterable
from pathlib import Path

from snakemake.iocontainers import Wildcards

from quorum.cases.settings import read_settings
from quorum.config.nnunet import NNUNET_VARIANTS
from quorum.config.training import NAMED_FILES, TrainingConfig
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError, one_line_errors
from quorum.core.extensions import find_script
from quorum.core.files import sha256_file
from quorum.core.saved_listings import saved_for_jobs
from quorum.data.datasets.folder import FolderSource
from quorum.jobs.inputs.paths import Paths, existing_files, expand_paths, optional_path
from quorum.jobs.params import format_flags, module_code, project_file
from quorum.jobs.study import Study

_RANKED_TASKS = ("classification", "rating", "detection")
"""Besides those that predict masks."""


class RunInputs:
    """A study's runs, each of one experiment, fold and seed. In rules, this is `RUNS`.

    Attributes:
        experiments: All that are trained.
        scored: Those that hold out a fold.
        segmentations: Those of `scored` that predict masks.
        linear_probes: Those of `experiments` that are fitted to frozen features.
    """

    def __init__(self, study: Study) -> None:
        self._study = study
        self._config = study.config
        self._is_cut_out = study.config.make_samples.shape_vox is not None
        self._seeds_of = functools.cache(study.config.seeds_of)
        self._sha256_file = functools.cache(sha256_file)
        self._digests_at_start = functools.cache(self._watched_digests)
        self.experiments = study.config.experiment_names()
        self.scored = [
            name for name in self.experiments if study.folds_of(name)[0] in study.all_folds
        ]
        self.linear_probes = [
            name for name in self.experiments if self.settings_of(name).is_linear_probe
        ]
        self.segmentations = [
            name for name in self.scored if self.settings_of(name).task.predicts_masks
        ]

    def settings_of(self, experiment: str) -> TrainingConfig:
        """Return an experiment's full settings."""
        return self._study.experiment(experiment).settings

    def all_runs(self, pattern: str, experiments: Iterable[str] | None = None) -> list[str]:
        """Return one path per experiment, fold and seed, with `{run}` filled in.

        By default, the experiments are those that predict masks.
        """
        if experiments is None:
            experiments = self.segmentations
        runs = [
            f"{experiment}/fold{fold}_seed{seed}"
            for experiment in experiments
            for fold in self._study.folds_of(experiment)
            for seed in self._seeds_of(experiment)
        ]
        return expand_paths(pattern, run=runs)

    def final_probes(self) -> list[str]:
        """Return the record of each cross-validated linear probe's run on all patients.

        A lone fold is never trained on, and the runs that a test set has judged aren't replaced.
        """
        folds = self._study.all_folds
        if len(folds) == 1 or self._config.judge_fifth_reader.opens_test_set:
            return []
        return [
            f"<results>/train_model/{name}/fold{len(folds)}_seed{self._seeds_of(name)[0]}/record.json"
            for name in self.linear_probes
            if set(self._study.folds_of(name)) == set(folds)
        ]

    def features(self, wildcards: Wildcards) -> Paths:
        """Return the samples' frozen features, if an experiment is a linear probe."""
        if not self.settings_of(wildcards.experiment).is_linear_probe:
            return []
        return f"<results>/extract_features/{wildcards.experiment}.h5"

    def nnunet_runs(self, pattern: str) -> list[str]:
        """Return one path per enabled variant of nnU-Net and fold."""
        variants = self._config.train_nnunet.variants()
        runs = expand_paths(
            "{variant}/fold{fold}_seed0", variant=variants, fold=self._config.run_folds
        )
        return expand_paths(pattern, run=runs)

    def external_runs(self, pattern: str) -> list[str]:
        """Return one path per external model and fold. A model file has the single run `all`."""
        runs = expand_paths(
            "{name}/fold{fold}_seed0",
            name=self._config.imported_models,
            fold=self._config.run_folds,
        )
        runs += [f"{name}/all" for name in self._config.tested_models]
        return expand_paths(pattern, run=runs)

    def scored_runs(self, pattern: str) -> list[str]:
        """Return one path per run that predicts masks, including nnU-Net's and external ones."""
        return self.all_runs(pattern) + self.nnunet_runs(pattern) + self.external_runs(pattern)

    def test_runs(self, pattern: str) -> list[str]:
        """Return one path per model whose masks of the test set are scored, if that is open."""
        if not self._config.judge_fifth_reader.opens_test_set:
            return []
        names = self.segmentations + self._config.imported_models
        return expand_paths(pattern, run=[f"{name}/ensemble" for name in names])

    def explanations(self, suffix: str) -> list[str]:
        """Return the explain_predictions file with this suffix for each run that gets heat maps."""
        if not self._config.explain_predictions.methods:
            return []
        # A segmentation's heat maps are of crops, not of whole images.
        explains_segmenters = self._is_cut_out and self._config.explain_predictions.is_requested
        experiments = list(self.segmentations) if explains_segmenters else []
        experiments += [name for name in self.scored if self.settings_of(name).task.is_explainable]
        networks = [name for name in experiments if self.settings_of(name).method == "network"]
        paths = []
        for name in networks:
            runs = self.all_runs(f"<results>/explain_predictions/{{run}}.{suffix}", [name])
            # The runs of a linear probe differ only in their last layer.
            paths += runs[:1] if name in self.linear_probes else runs
        return paths

    def previewed_models(self) -> list[str]:
        """Return the models of the last network that segments, whose masks preview_masks shows."""
        return self.all_runs("<results>/train_model/{run}/model.pt", self._segmenters()[-1:])

    def training_fits(self, suffix: str) -> list[str]:
        """Return the measure_fit file with this suffix for each run that segments whole images."""
        experiments = [] if self._is_cut_out else self._segmenters()
        return self.all_runs(f"<results>/measure_fit/{{run}}.{suffix}", experiments)

    def ranked_experiments(self) -> list[str]:
        """Return the networks that score_ranking can judge: several runs predict the test set."""
        if not self._config.judge_fifth_reader.opens_test_set:
            return []
        return [
            name
            for name in self.experiments
            if name in self.segmentations or self.settings_of(name).task.family in _RANKED_TASKS
            if self.settings_of(name).method == "network"
            if len(self.all_runs("{run}", [name])) > 1
        ]

    def test_scores(self, wildcards: Wildcards) -> str:
        """Return an experiment's scores on the opened test set."""
        if wildcards.experiment in self.segmentations:
            return f"<results>/score_segmentations/{wildcards.experiment}/ensemble.csv"
        return f"<results>/score_other_tasks/{wildcards.experiment}"

    def test_masks(self, wildcards: Wildcards) -> Paths:
        """Return an ensemble's masks of the test set, or no input if its task predicts none."""
        if wildcards.experiment in self.segmentations:
            return f"<results>/predict_samples/{wildcards.experiment}/ensemble.h5"
        return []

    def experiment_flag(self, wildcards: Wildcards) -> str:
        """Return an experiment as one JSON flag. Settings that are `auto` are left unresolved."""
        experiment = self._study.experiment(wildcards.experiment)
        content = experiment.to_dict() | {"settings": experiment.settings.as_written()}
        return format_flags(experiment=content)

    def plugins_code(self, wildcards: Wildcards) -> str:
        """Return the digest of the code of an experiment's plugins.

        As a param, it reruns the experiment when one of them changes, but not for other plugins.
        """
        modules = self.settings_of(wildcards.experiment).plugin_modules()
        return module_code(*modules) + self.user_code(wildcards)

    def user_code(self, wildcards: Wildcards) -> str:
        """Return the digest of the user's own modules and files in an experiment; "" for none."""
        name = wildcards.experiment
        with one_line_errors():
            files_digest = self._digests_at_start(name)[NAMED_FILES]
            return self.settings_of(name).user_code().digest + files_digest

    def code_flag(self, wildcards: Wildcards) -> str:
        """Return the digests of the code and the user's files that a training is to run with."""
        digests = {"start_from.weights": self.local_weights_digest(wildcards) or ""}
        with one_line_errors():
            digests |= self._digests_at_start(wildcards.experiment)
        return format_flags(expected_digests=digests)

    def training_flags(self, wildcards: Wildcards) -> str:
        """Return the study's settings that train_model needs besides its experiment's."""
        source = self._config.source
        missing: str | None = "absent"
        if isinstance(source, FolderSource):
            missing = saved_for_jobs(
                f"missing {source!r}", lambda: read_settings(source.require_root(), source).missing
            )
        return format_flags(
            num_folds=self._config.split_patients.num_folds,
            states_absence=missing == "absent",
            has_new_patients=self._config.has_new_patients,
            keep_models=self._config.keep_models,
        )

    def fingerprint(self, wildcards: Wildcards) -> Paths:
        """Return the samples' fingerprint, if settings are planned, or checked against it."""
        experiment = self._study.experiment(wildcards.experiment)
        is_planned = experiment.settings.auto or experiment.recipe
        is_checked = experiment.settings.class_paths() or experiment.has_unchosen_window
        return "<results>/check_samples/fingerprint.yaml" if is_planned or is_checked else []

    def has_transforms(self, wildcards: Wildcards) -> bool:
        """Return whether an experiment has a user's transforms, which its plan tries on crops."""
        return bool(self.settings_of(wildcards.experiment).transforms)

    def plan_of_recipe(self, wildcards: Wildcards) -> Paths:
        """Return the plan of the experiment that `recipe_of` names, if any."""
        recipe = self._study.experiment(wildcards.experiment).recipe
        return f"<results>/plan_experiment/{recipe.experiment}.yaml" if recipe else []

    def plan_of_weights(self, wildcards: Wildcards) -> Paths:
        """Return an experiment's plan, if that chooses the weights to start from."""
        is_planned = "start_from.weights" in self.settings_of(wildcards.experiment).auto
        return f"<results>/plan_experiment/{wildcards.experiment}.yaml" if is_planned else []

    def position_slices(self, wildcards: Wildcards) -> Paths:
        """Return the table of slices, if the crop's position is an input of the network."""
        uses_position = self.settings_of(wildcards.experiment).inputs == "position"
        return "<results>/list_series/slices.parquet" if uses_position else []

    def starting_model(self, wildcards: Wildcards) -> Paths:
        """Return what a run starts from: a download, or a model of the same fold and seed."""
        start_from = self.settings_of(wildcards.experiment).start_from
        if start_from.is_published or self.plan_of_weights(wildcards):
            return f"<results>/download_weights/{wildcards.experiment}.weights"
        experiment = start_from.experiment
        if experiment is None:
            # A user's file is no input, since `local_weights_digest` tracks its content.
            existing_files([start_from.local_file])
            return []
        return (
            f"<results>/train_model/{experiment}/fold{wildcards.fold}_seed{wildcards.seed}/model.pt"
        )

    def published_weights_flags(self, wildcards: Wildcards) -> str:
        """Return the flags of download_weights."""
        start_from = self.settings_of(wildcards.experiment).start_from
        return format_flags(weights=start_from.weights, sha256=start_from.sha256)

    def local_weights_digest(self, wildcards: Wildcards) -> str | None:
        """Return the SHA-256 of the user's file that an experiment starts from, or None.

        An unreadable file is reported by the script of train_model.
        """
        weights = self.settings_of(wildcards.experiment).start_from.local_file
        if not weights or not os.path.isfile(weights):
            return None
        try:
            return self._sha256_file(weights)
        except OSError:
            return None

    def models_of(self, wildcards: Wildcards) -> Paths:
        """Return a run's model; for an ensemble or a whole experiment, all its models."""
        if wildcards.get("run", "ensemble") == "ensemble":
            return self.all_runs("<results>/train_model/{run}/model.pt", [wildcards.experiment])
        return "<results>/train_model/{experiment}/{run}/model.pt"

    def predictions_of(self, wildcards: Wildcards) -> str:
        """Return the file of a run's predictions."""
        return self.prediction_file(f"{wildcards.experiment}/{wildcards.run}")

    def prediction_file(self, run: str) -> str:
        """Return the predictions of a run such as `unet/fold0_seed0`, whichever rule makes them."""
        rule_of = (
            dict.fromkeys(NNUNET_VARIANTS, "train_nnunet")
            | dict.fromkeys(self._config.imported_models, "import_masks")
            | dict.fromkeys(self._config.tested_models, "predict_external")
        )
        return f"<results>/{rule_of.get(run.partition('/')[0], 'predict_samples')}/{run}.h5"

    def masks_of_run(self, wildcards: Wildcards) -> Paths:
        """Return the file of a run's predicted masks, or no input if its task predicts none."""
        if not self.settings_of(wildcards.experiment).task.predicts_masks:
            return []
        return "<results>/predict_samples/{experiment}/fold{fold}_seed{seed}.h5"

    def masks_for_scoring(self, wildcards: Wildcards) -> Paths:
        """Return the masks of another experiment that a task is also scored on, if any."""
        experiment = self.settings_of(wildcards.experiment).task.mask_experiment()
        if experiment and self._config.judge_fifth_reader.opens_test_set:
            return f"<results>/predict_samples/{experiment}/ensemble.h5"
        return (
            self.all_runs("<results>/predict_samples/{run}.h5", [experiment]) if experiment else []
        )

    def judge_models(self, wildcards: Wildcards) -> Paths:
        """Return the models of the experiment that judges a task's outputs, if any."""
        experiment = self.settings_of(wildcards.experiment).task.judge_experiment()
        return (
            self.all_runs("<results>/train_model/{run}/model.pt", [experiment])
            if experiment
            else []
        )

    def rater_model(self, wildcards: Wildcards) -> Paths:
        """Return another study's model that rates nodules, if the task names one."""
        model = self.settings_of(wildcards.experiment).task.rater_model()
        return existing_files([model])

    def is_native(self, wildcards: Wildcards) -> bool:
        """Return whether nnU-Net trains on the native images instead of our cubes."""
        inputs, _ = NNUNET_VARIANTS[wildcards.nnunet]
        return inputs == "native"

    def nnunet_flags(self, wildcards: Wildcards) -> str:
        """Return the settings that train_nnunet needs, as flags."""
        return format_flags(
            nnunet=self._config.train_nnunet,
            prediction=self._config.predict_samples,
            root=optional_path(self._config.source.root, "source.root"),
            num_folds=self._config.split_patients.num_folds,
            has_validation_fold=self._config.train_model.has_validation_fold,
            consensus=self._config.consensus,
            crop_vox=self._config.train_model.crop_vox if self._is_cut_out else None,
            keep_models=self._config.keep_models,
            python=project_file(".venv-nnunet/bin/python"),
        )

    def external_model_files(self, wildcards: Wildcards) -> list[str]:
        """Return the files of one of the `external_models`."""
        with one_line_errors():
            return self._study.external_model_files(wildcards.model)

    def mask_folder(self, wildcards: Wildcards) -> Path:
        """Return the folder with an external model's masks of a fold, or of the test set."""
        part = "test" if wildcards.run == "ensemble" else wildcards.run.removesuffix("_seed0")
        root = os.path.expandvars(self._config.external_models[wildcards.model])
        folder = Path(os.path.expanduser(root), part)
        of_nnunet = folder.with_name(part.replace("fold", "fold_")) / "validation"
        if os.path.isdir(of_nnunet) and not os.path.isdir(folder):
            return of_nnunet
        with one_line_errors():
            if not os.path.isdir(folder):
                raise InputError(
                    f"the external model {wildcards.model} has no folder {folder} with its "
                    "predicted masks",
                    "a subfolder of masks (fold0, fold1 and so on) for each fold in the setting "
                    "run_folds, and a subfolder test if the test set is evaluated",
                    "save the model's masks there, or edit your config file: correct the model's "
                    "path under external_models, or remove that fold from run_folds",
                )
        return folder

    def masks_digest(self, wildcards: Wildcards) -> str:
        """Return a digest of a `mask_folder`."""
        return content_digest([self.mask_folder(wildcards)])

    def frozen_plan(self, wildcards: Wildcards) -> Paths:
        """Return the frozen analysis plan if the run is "ensemble", which sees the test set."""
        return "<results>/freeze_plan/plan.json" if wildcards.run == "ensemble" else []

    def test_set_decision(self, wildcards: Wildcards) -> str:
        """Return the flag that lets an ensemble be scored without a verdict; none for a fold."""
        if wildcards.run != "ensemble":
            return ""
        return format_flags(without_verdict=self._config.judge_fifth_reader.without_verdict)

    def frozen_plan_if_opened(self, wildcards: Wildcards) -> Paths:
        """Return the frozen plan if a task other than segmentation is scored on the test set."""
        if self._config.judge_fifth_reader.opens_test_set:
            return "<results>/freeze_plan/plan.json"
        return []

    def scores_of_planned_network(self, wildcards: Wildcards) -> Paths:
        """Return the test scores of the network that the analysis plan names, as an input.

        So every other experiment's scoring on the test set waits until that network is scored.
        The rule for tasks other than segmentation has no wildcard `run`.
        """
        if wildcards.get("run"):
            is_on_test_set = wildcards.run == "ensemble"
        else:
            is_on_test_set = bool(self.frozen_plan_if_opened(wildcards))
        if not is_on_test_set:
            return []
        planned = self._study.planned_network()
        has_masks = planned in self.segmentations + self._config.imported_models
        if not has_masks or planned == wildcards.experiment:
            return []
        return f"<results>/score_segmentations/{planned}/ensemble.csv"

    def _watched_digests(self, experiment: str) -> dict[str, str]:
        return saved_for_jobs(
            f"code {self._config.results} {experiment}",
            lambda: self.settings_of(experiment).watched_digests(find_script("train_model")),
        )

    def _segmenters(self) -> list[str]:
        """Return the experiments whose networks predict masks, whether they are scored or not."""
        return [
            name
            for name in self.experiments
            if self.settings_of(name).task.predicts_masks
            if self.settings_of(name).method == "network"
        ]
