r"""Score an experiment's runs on their held-out folds or the test set, as its task defines it.

Example:
    python scripts/evaluate/score_other_tasks.py \
        --experiment results/plan_experiment/suspicion.yaml \
        --models results/train_model/suspicion/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-tables out/tables
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from quorum.core.command_line import run_step

import pandas as pd
import torch

from quorum.config.evaluation import BootstrapConfig
from quorum.config.experiment import Experiment
from quorum.core.logs import log_counts, progress
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shard_writer import MAX_SINGLE_CHUNK_VOX
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import TEST_PART, fold_name, samples_of
from quorum.inference.heat_map_scores import with_fixed_point
from quorum.inference.heat_maps import describe_withheld_maps
from quorum.learning.networks.dinov2_probe import has_lesion_map
from quorum.learning.tasks.classification.feature_files import add_features_for
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.tasks.rating.task import PREDICTED_MASKS
from quorum.learning.training.ablation import leave_inputs_out
from quorum.learning.training.added_inputs import add_positions
from quorum.learning.training.model_files import TrainedModel, load_models
from quorum.learning.training.store import Device, Store, StreamedStore, have_one_size, load_store
from quorum.learning.training.task import AnyTask
from quorum.results.evaluation.analysis_plan import (
    log_test_set_access,
    read_frozen_plan,
    read_test_set_accesses,
)
from quorum.results.prediction.describing import describe_classifier
from quorum.results.prediction.explanations.held_out_maps import HeldOutMaps
from quorum.results.prediction.explanations.weight_images import weight_image_tables
from quorum.results.prediction.judge import UsesJudges
from quorum.results.prediction.loading import load_predictor_for
from quorum.results.prediction.prediction_files import ENSEMBLE, read_fold_masks

_MAX_LOADED_VOX = 1 << 27


@step
def score_other_tasks(
    *,
    experiment: Path,
    models: list[Path],
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    slices: Path | None = None,
    features: Path | None = None,
    masks: Sequence[Path] = (),
    judges: Sequence[Path] = (),
    rater: Path | None = None,
    frozen_plan: Path | None = None,
    access_log: Path | None = None,
    out_tables: Path,
    config: BootstrapConfig,
    threads: int = 1,
) -> None:
    """Score an experiment's runs on their held-out folds or the test set, as its task defines it.

    This is for all tasks except segmentation, which has predict_samples and score_segmentations. If
    clinical data are inputs, the table `left_out` has the task's measures without each of them. If
    whole images have masks, the table `heat_map_scores` compares a classifier's maps with them.

    Source: the intervals are by bootstrap over patients (Efron and Tibshirani 1993); the task's
    module names the sources of its measures.

    Args:
        experiment: The file of plan_experiment.
        models: The `model.pt` of each of its runs.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        consensus_files: Their consensus, from build_consensus.
        slices: Table `slices`; only needed if the position is an input.
        features: For a linear probe, the file of extract_features.
        masks: The predictions of the segmentation experiment in `task.masks_from`, if any.
        judges: The models of the experiment in `task.judge`, if any.
        rater: The rating model in `task.rater`, if any.
        frozen_plan: The analysis plan of freeze_plan. With it, the test set is scored.
        access_log: The folder in which each access to the test set is logged.
        out_tables: Folder to write, with one CSV per table of the task, named after its schema.
        config: The bootstrap.
        threads: Number of threads.

    Raises:
        InputError: If the models aren't different runs of the experiment on this kind of images.
    """
    torch.set_num_threads(threads)
    planned = Experiment.read(experiment)
    samples = open_shards(shards, consensus_files)
    trained = load_models(models, planned, samples.data_kind, planned.settings.task.name)
    add_positions(samples, planned.settings, slices)
    is_test = frozen_plan is not None
    scorer = _Scorer(samples, read_table(splits, "splits"), is_test, features, masks, judges, rater)
    if is_test:
        frozen = read_frozen_plan(frozen_plan)
        log_test_set_access(access_log, planned.name, predictions=models, frozen=frozen)

    with atomic_folder(out_tables) as folder:
        runs = [scorer.score(model) for model in progress(trained, "runs")]
        scores = pd.concat([run.scores for run in runs], ignore_index=True)
        task = trained[0].create_task()
        tables = task.summarize(scores, resamples=config.bootstrap_resamples, seed=0)
        if planned.settings.clinical:
            tables["left_out"] = pd.concat([run.left_out for run in runs])
        if heat_maps := [row for run in runs for row in run.heat_maps]:
            tables["heat_map_scores"] = with_fixed_point(pd.DataFrame(heat_maps))
        if withheld := [row for model in trained for row in _withheld_maps(model)]:
            tables["withheld_maps"] = pd.DataFrame(withheld).assign(data_kind=samples.data_kind)
        if is_test:
            tables["test_set_accesses"] = read_test_set_accesses(access_log)
        for name, table in (tables | weight_image_tables(trained[0])).items():
            write_table(table, folder / f"{name}.csv", name)

    num_scored = scores["sample_id"].nunique()
    dropped = {"not scored by the task, or in another part": len(samples) - num_scored}
    log_counts("samples", came_in=len(samples), dropped=dropped, went_out=num_scored)


def _withheld_maps(model: TrainedModel) -> list[Row]:
    if not has_lesion_map(model.settings.network):
        return []
    reasons = describe_withheld_maps(describe_classifier([model]))
    return [model.run.id_columns | {"reason": reason} for reason in reasons]


class _RunScores(NamedTuple):
    scores: pd.DataFrame
    """The rows of `Task.score`, with the run and each sample's patient."""
    left_out: pd.DataFrame
    """The run's rows of the table `left_out`; empty without clinical data."""
    heat_maps: list[Row]
    """A classifier's rows of `score_heat_map`."""


@dataclass(frozen=True)
class _Scorer:
    """What all runs of an experiment are scored with; the fields are the step's arguments."""

    samples: SampleSet
    splits: pd.DataFrame
    is_test: bool
    features: Path | None
    predicted_masks: Sequence[Path]
    judges: Sequence[Path]
    rater: Path | None

    def score(self, model: TrainedModel) -> _RunScores:
        """Return a run's scores on its held-out fold, or on the test set."""
        task = model.create_task()
        part = TEST_PART if self.is_test else fold_name(model.run.fold)
        held_out = samples_of(self.samples, self.splits, [part])
        if self.features:
            add_features_for(model.load_network(), self.samples, held_out, self.features)
        indices = task.select(self.samples, held_out, part)
        predict, device = load_predictor_for(model, self.samples)
        store = self._open_store(task, indices, device)
        if isinstance(task, UsesJudges):
            task.load_judges(self.samples, self.judges, self.rater)

        left_out = pd.DataFrame()
        with torch.inference_mode():
            scores = task.score(predict, store, model.calibration)
            if model.settings.clinical:
                left_out = leave_inputs_out(task, predict, store).assign(num_samples=len(store))

        run_columns = model.run.id_columns | {"data_kind": self.samples.data_kind}
        patients = [str(self.samples.patient_id[index]) for index in indices]
        patient_of = dict(zip(store.sample_id, patients, strict=True))
        scores = scores.assign(**run_columns, patient_id=scores["sample_id"].map(patient_of))
        heat_maps = []
        if isinstance(task, ClassificationTask) and self.samples.is_whole:
            rows = HeldOutMaps(model, task, self.samples, self.features).score(scores)
            heat_maps = [row | run_columns for row in rows]
        return _RunScores(scores, left_out.assign(**run_columns), heat_maps)

    def _open_store(self, task: AnyTask, indices: list[int], device: Device) -> Store:
        """Return some samples as the task needs them, with a segmenter's masks if there are any."""
        # Large images, and large sets of them, are read batch by batch.
        sample_vox = math.prod(self.samples.shape_vox)
        is_large = sample_vox > MAX_SINGLE_CHUNK_VOX or len(indices) * sample_vox > _MAX_LOADED_VOX
        is_stacked = not is_large and have_one_size(self.samples, indices)
        open_store = load_store if is_stacked else StreamedStore
        store = open_store(
            self.samples, indices, arrays=task.arrays, columns=task.columns, device=device
        )
        if self.predicted_masks:
            fold = ENSEMBLE if self.is_test else task.run.fold
            masks = read_fold_masks(self.predicted_masks, fold, store.sample_id)
            store.arrays[PREDICTED_MASKS] = torch.from_numpy(masks).to(device)
        return store


if __name__ == "__main__":
    run_step(score_other_tasks)
