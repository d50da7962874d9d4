r"""Segment a run's held-out fold, or the test set with the ensemble of an experiment's runs.

Example:
    python scripts/evaluate/predict_samples.py \
        --experiment results/plan_experiment/unet.yaml \
        --models results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --out-predictions out/predictions.h5
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import pandas as pd
import torch

from quorum.config.evaluation import PredictionConfig
from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import TEST_PART, fold_name, samples_of
from quorum.learning.training.ablation import leave_inputs_out
from quorum.learning.training.added_inputs import add_positions
from quorum.learning.training.model_files import TrainedModel, load_models
from quorum.learning.training.store import StreamedStore
from quorum.results.evaluation.analysis_plan import FrozenPlan, read_frozen_plan
from quorum.results.prediction.ensembles import without_flips
from quorum.results.prediction.loading import load_predictor_for
from quorum.results.prediction.predict import (
    MaskSampler,
    NoduleSegmenter,
    WholeImageSegmenter,
    num_sampled_masks,
)
from quorum.results.prediction.prediction_files import (
    ENSEMBLE,
    NO_CLICKS,
    PredictionAttributes,
    PredictionsWriter,
    can_store_probabilities,
)


@step
def predict_samples(
    *,
    experiment: Path,
    models: list[Path],
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    slices: Path | None = None,
    frozen_plan: Path | None = None,
    out_predictions: Path,
    out_left_out: Path | None = None,
    config: PredictionConfig,
    threads: int = 1,
) -> None:
    """Segment a run's held-out fold, or the test set with the ensemble of an experiment's runs.

    Nodules are segmented from a click: the centre of one reader's mask, shifted by each offset in
    a random direction. A network sees the crop around the click, kept within the stored cube. Its
    logits are divided by the temperature. The probabilities are averaged over the flips of
    training, if that helped on the validation fold. Their mask is post-processed as chosen there,
    and both are stored. A baseline has only a mask.

    In whole images, a network sees overlapping crops, and each structure has its own threshold.
    After a softmax, each voxel goes to the most probable structure instead. As in `quorum predict`,
    the probabilities are first interpolated to the grid of the image's files. For 2D images and
    objects, they are the mean with those of one flipped copy.

    An ensemble averages the probabilities and the thresholds of its runs. It applies a step of
    post-processing if more than half of the runs chose it.

    Source: test-time flips, Krizhevsky 2012 (doi 10.1145/3065386); ensembles, Lakshminarayanan 2017
    (arXiv 1612.01474).

    Args:
        experiment: The file of plan_experiment.
        models: The `model.pt` of one of its runs; for the test set, of all of them.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        consensus_files: Their consensus, from build_consensus.
        slices: Table `slices`; only needed if the position is an input.
        frozen_plan: The analysis plan of freeze_plan. With it, the test set is predicted.
        out_predictions: HDF5 file to write; `prediction.prediction_files` has its layout.
        out_left_out: Table `left_out` to write: the held-out Dice without each input. It is
            empty without clinical data, and for the test set.
        config: The clicks and flips.
        threads: Number of threads.

    Raises:
        InputError: If the models aren't different runs of the experiment on this kind of images,
            or if several are given without a frozen plan.
    """
    torch.set_num_threads(threads)
    frozen = read_frozen_plan(frozen_plan) if frozen_plan else None
    if len(models) > 1 and not frozen:
        raise InputError(
            f"{len(models)} runs (trained models) were given to predict one cross-validation "
            "fold, but some of them may have been trained on that fold",
            "one model, which predicts the fold that was held out from its training",
            "pass only one file as --models; or, to predict the test set with all of them, add "
            "--frozen-plan with the plan.json that freeze_plan.py writes",
        )
    planned = Experiment.read(experiment)
    samples = open_shards(shards, consensus_files)
    trained = load_models(models, planned, samples.data_kind, "segmentation")
    add_positions(samples, planned.settings, slices)

    first_model = trained[0]
    part = TEST_PART if frozen else fold_name(first_model.run.fold)
    in_part = samples_of(samples, read_table(splits, "splits"), [part])
    indices = first_model.create_task().select(samples, in_part, part)

    kind: _Cubes | _WholeImages
    if samples.is_whole:
        applied = trained if config.flips else list(map(without_flips, trained))
        kind = _WholeImages(applied, samples)
    else:
        kind = _Cubes(trained, samples, config, is_test_set=bool(frozen))
    segmenter = kind.segmenter
    attributes = _file_attributes(trained, segmenter, samples.data_kind, part, frozen)
    LOG.info("%s: threshold %s, postprocess %s", part, segmenter.threshold, segmenter.postprocess)
    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, samples, indices, kind.offsets_mm) as writer,
    ):
        for row, index in enumerate(progress(indices, "samples")):
            kind.predict(index, writer, row)

    if out_left_out:
        is_ablated = planned.settings.clinical and not (frozen or first_model.is_baseline)
        has_dice = not samples.legend.object_kind
        rows = _ablate_inputs(first_model, samples, indices) if is_ablated and has_dice else []
        write_table(rows, out_left_out, "left_out")
    dropped = {"without masks, or in another part": len(samples) - len(indices)}
    log_counts("samples", came_in=len(samples), dropped=dropped, went_out=len(indices))


class _Cubes:
    """A nodule gets a mask for each click."""

    def __init__(
        self,
        models: Sequence[TrainedModel],
        samples: SampleSet,
        config: PredictionConfig,
        *,
        is_test_set: bool,
    ) -> None:
        self.segmenter = NoduleSegmenter(models, samples, config)
        self.offsets_mm = config.click_offsets_mm
        # A probabilistic network also samples several masks, for the first click.
        samples_masks = num_sampled_masks(models[0]) and not is_test_set
        self._sampler = MaskSampler(models[0], samples, seed=0) if samples_masks else None

    def predict(self, index: int, writer: PredictionsWriter, row: int) -> None:
        by_click = list(self.segmenter.segment(index))
        writer.put_cube(row, by_click)
        if self._sampler:
            box = by_click[0].box
            writer.put_samples(row, box, self._sampler.sample(index, box))


class _WholeImages:
    """An image gets a mask for each structure, and a list of any lesions, instances or boxes."""

    offsets_mm = NO_CLICKS

    def __init__(self, models: Sequence[TrainedModel], samples: SampleSet) -> None:
        self.segmenter = WholeImageSegmenter(models, samples)
        self._samples = samples
        self._has_objects = bool(models[0].run.legend.lesions)
        self._keeps_probabilities = can_store_probabilities(samples)

    def predict(self, index: int, writer: PredictionsWriter, row: int) -> None:
        predicted = self.segmenter.segment(
            index, self._samples.native_masks(index), keeps_probabilities=self._keeps_probabilities
        )
        writer.put_image(row, predicted.masks, predicted.probabilities)
        writer.put_agreements(row, predicted.agreements)
        if self._has_objects:
            writer.put_objects(row, predicted.objects)


def _ablate_inputs(model: TrainedModel, samples: SampleSet, indices: list[int]) -> pd.DataFrame:
    """Return the table `left_out` of a model with clinical data."""
    task = model.create_task()
    predict, device = load_predictor_for(model, samples)
    store = StreamedStore(samples, indices, arrays=task.arrays, columns=task.columns, device=device)
    return leave_inputs_out(task, predict, store).assign(
        **model.run.id_columns, data_kind=samples.data_kind, num_samples=len(store)
    )


def _file_attributes(
    models: Sequence[TrainedModel],
    segmenter: NoduleSegmenter | WholeImageSegmenter,
    data_kind: str,
    part: str,
    frozen: FrozenPlan | None,
) -> PredictionAttributes:
    """Return the attributes of the predictions' HDF5 file, which say how they were made.

    With a frozen plan they describe the ensemble of all models, and otherwise the only model's run.
    """
    run = models[0].run
    attributes = PredictionAttributes(
        experiment=run.experiment.name,
        fold=ENSEMBLE if frozen else run.fold,
        seed=ENSEMBLE if frozen else run.seed,
        part=part,
        data_kind=data_kind,
        method=run.settings.method,
        made_by=current_provenance(),
        threshold=segmenter.threshold,
        postprocess=segmenter.postprocess,
    )
    if frozen:
        attributes["num_members"] = len(models)
        attributes["seeds"] = np.array(sorted({model.run.seed for model in models}), np.int64)
        attributes["analysis_plan_sha256"] = frozen.plan_sha256
    return attributes


if __name__ == "__main__":
    run_step(predict_samples)
