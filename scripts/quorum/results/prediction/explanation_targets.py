"""Choose the held-out predictions that get heat maps."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch

from quorum.config.evaluation import ExplanationConfig
from quorum.core.arrays import BoolArray, IntArray
from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet
from quorum.data.splits.split import fold_name, samples_of
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import ClassificationTask, large_images
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import StreamedStore
from quorum.learning.training.task import AnyTask
from quorum.results.prediction.loading import load_predictor_for
from quorum.results.prediction.prediction_files import Predictions

# ASSUME: after shifts by up to a quarter of the crop, most nodules are still inside (choice).
_MAX_SHIFT_DIVISOR = 4


class Target(NamedTuple):
    """A prediction to explain."""

    sample_id: str
    start: IntArray
    """The crop's first voxel, (z, y, x)."""
    mask: BoolArray
    """The voxels of the network's input over which the logit is averaged."""
    output: int | None = None
    """The index of the classifier's output to explain; None for a segmenter."""


def segmented_nodules(
    predictions: Predictions, model: TrainedModel, config: ExplanationConfig
) -> tuple[list[Target], int]:
    """Choose nodules at random, and return a segmenter's predictions of them as targets.

    Those with an empty predicted mask are left out; their number is returned too.
    """
    run = model.run
    predicted_by = _run_label(predictions.experiment, predictions.fold, predictions.seed)
    model_label = _run_label(run.experiment.name, run.fold, run.seed)
    if predicted_by != model_label:
        raise InputError(
            f"heat maps need a model together with its own predictions, but {predictions.path} "
            f"belongs to {predicted_by}",
            f"predictions of {model_label}",
            "pass --model and --predictions of the same experiment, fold and seed",
        )
    central_click = predictions.central[0]
    chosen_ids = _choose_nodules(predictions.sample_id, config)
    targets = []
    for sample_id in chosen_ids:
        box = predictions.read("inside_crop", sample_id, central_click).astype(int)
        start, stop = box.reshape(2, 3)  # each is (z, y, x)
        mask = predictions.masks(sample_id, central_click)[*map(slice, start, stop)]
        if mask.any():
            targets.append(Target(sample_id, start, mask))
    return targets, len(chosen_ids) - len(targets)


def positive_nodules(
    model: TrainedModel,
    task: AnyTask,
    samples: SampleSet,
    splits: pd.DataFrame,
    config: ExplanationConfig,
) -> tuple[list[Target], int]:
    """Return targets for some held-out nodules that a classifier predicts as positive.

    Each crop is shifted from the centre at random. Of a whole image that is larger than the crop,
    it is the window with the highest logit. The number of the fold's nodules that are predicted as
    negative, or whose lesion map has found nothing, is returned too.
    """
    part = fold_name(model.run.fold)
    indices = task.select(samples, samples_of(samples, splits, [part]), part)
    predict, device = load_predictor_for(model, samples)
    store = StreamedStore(samples, indices, arrays=task.arrays, columns=task.columns, device=device)
    with torch.inference_mode():
        output_by_sample_id = task.outputs_to_explain(task.score(predict, store, model.calibration))
    if isinstance(model.calibration, ClassificationCalibration) and model.calibration.map_verdicts:
        verdicts = model.calibration.map_verdicts
        output_by_sample_id = {
            name: output
            for name, output in output_by_sample_id.items()
            if verdicts[output].is_shown
        }

    crop_vox = np.array(model.settings.crop_vox)
    generator = np.random.default_rng(0)
    everywhere = np.ones(model.settings.task.input_vox(model.settings.crop_vox), bool)
    large = large_images(store, model.settings.crop_vox) if samples.is_whole else {}
    targets = []
    positives = [str(name) for name in samples.sample_id[indices] if name in output_by_sample_id]
    for sample_id in _choose_nodules(positives, config):
        central_start = (samples.size_vox[samples.index_of[sample_id]] - crop_vox) // 2
        # A crop moves by at most a fraction of its size, and never beyond the sample's cube.
        max_shift = np.clip(central_start, 0, crop_vox // _MAX_SHIFT_DIVISOR)
        start = central_start + generator.integers(-max_shift, max_shift + 1)
        output = output_by_sample_id[sample_id]
        row = store.sample_id.index(sample_id)
        if row in large and isinstance(task, ClassificationTask):
            with torch.inference_mode():
                logits = task.window_logits(predict, store, row, large[row])
            start = large[row][int(logits[:, output].argmax())]
        targets.append(Target(sample_id, start, everywhere, output))
    return targets, len(indices) - len(output_by_sample_id)


def _choose_nodules(sample_ids: Sequence[str], config: ExplanationConfig) -> list[str]:
    """Return at most `config.num_samples` of the samples, chosen at random."""
    order = np.random.default_rng(0).permutation(len(sample_ids))
    return [sample_ids[index] for index in order[: config.num_samples].tolist()]


def _run_label(experiment: str, fold: int, seed: int) -> str:
    return f"{experiment}, fold {fold}, seed {seed}"
