"""Learn two or more exclusive classes, or several labels.

For nodules, the classes can be the radiologists' suspicion of malignancy, which is not a diagnosis.
The baseline is a logistic regression on the diameter, if samples have one; it is hard to beat.
"""

import functools
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from torch import Tensor
from torch.nn.functional import (
    avg_pool3d,
    binary_cross_entropy_with_logits,
    cross_entropy,
    softplus,
)

from quorum.config.task import ImageLevelTaskConfig
from quorum.config.types import Shape
from quorum.core.arrays import FloatArray, IntArray
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.data.samples.shards import SampleSet
from quorum.inference import diagnostic_measures
from quorum.inference.class_thresholds import predict_classes
from quorum.inference.class_windows import WindowPooling, window_starts
from quorum.learning.networks.dinov2_probe import has_lesion_map
from quorum.learning.tasks.classification import (
    MULTI_LABEL,
    ClassificationConfig,
    Cost,
    Label,
)
from quorum.learning.tasks.classification.calibration import (
    ClassificationCalibration,
    choose_threshold,
    fit_diameter,
    fixed_threshold,
)
from quorum.learning.tasks.classification.feature_files import FEATURES
from quorum.learning.tasks.classification.labels import read_findings, read_labels
from quorum.learning.training.batches import BatchSpec
from quorum.learning.training.copies import to_device
from quorum.learning.training.crops import EVALUATION_BATCH_SIZE, center_crops, crop_batch, crops_at
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, Metrics, Task, TrainingContext
from quorum.metrics.classification import weighted_auc
from quorum.names.classes import healthy_classes

# A class that all training samples have would get the weight 0, whose logarithm is infinite.
_MIN_CLASS_WEIGHT = 1e-3
_FOCAL_GAMMA = 2
_MIN_PROBABILITY = 1e-12
# Beyond this logit, the focal loss's correction is constant, and its formula would overflow.
_MAX_CORRECTED_LOGIT = 10


class ClassificationBatch(NamedTuple):
    """Crops with their targets, both float32."""

    inputs: Tensor
    """(batch, channels, z, y, x)."""
    target: Tensor
    """(batch, outputs): 0, 1, or nan for a label that is unknown."""


class SampleLogits(NamedTuple):
    """A network's float32 logits for a store, on the CPU."""

    central: Tensor
    """Of each sample's central crop: (n, outputs)."""
    by_window: dict[int, Tensor]
    """For the rows of `large_images`: (window, outputs)."""


class ClassificationTask(Task[ClassificationBatch, ClassificationCalibration]):
    """One logit per class, or a single one for two classes. Maps are averaged over the crop.

    A whole image that is larger than the crop is scored as a new image is, by pooling its windows.
    A cube around a lesion is scored by its centre.
    """

    arrays = ("image", "coverage")
    columns: tuple[str, ...] = ("target",)

    def __init__(
        self,
        run: RunSpec,
        label: Label,
        cost: Cost = "cross_entropy",
        positive_class: str | None = None,
    ) -> None:
        super().__init__(run)
        self.label = label
        self.cost = cost
        self.positive_class = positive_class
        self.negative_class: str | None = None
        self._has_whole_images = False

    @property
    def stated_positive_class(self) -> str | None:
        """The class that the user has named as the disease, if any."""
        in_folder = self.run.legend.positive_class if self.label == "class" else None
        return self.positive_class or in_folder

    @property
    def pooling(self) -> WindowPooling:
        """How the windows of a large image decide its classes. It is known after `select`."""
        return WindowPooling(
            self.run.classes, self.negative_class, self.is_exclusive, self.stated_positive_class
        )

    @property
    def has_several_labels(self) -> bool:
        """Whether a sample can have any number of the classes."""
        return not isinstance(self.label, str) or self.run.has_findings

    @property
    def is_exclusive(self) -> bool:
        """Whether there are three or more classes, of which each sample has exactly one.

        It is false for two classes, which share a single output.
        """
        return not self.has_several_labels and self.num_outputs() > 1

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the indices of the samples that have a label.

        It also adds the column `target` to `samples`, records the classes in `self.run`, and adds
        any extracted features to `self.columns`, and any diameter for the baseline.

        Raises:
            InputError: If the label is unknown, or the samples are all of one class.
        """
        findings = read_findings(samples, self.label)
        labels = findings or read_labels(samples, self.label, self.positive_class)
        samples.columns["target"] = labels.target
        self.run = self.run.replace(classes=labels.classes, has_findings=findings is not None)
        self.negative_class = labels.negative_class
        self._has_whole_images = samples.is_whole
        optional_columns = [name for name in ("diameter_mm", FEATURES) if name in samples.columns]
        self.columns = ("target", *optional_columns)
        # A linear probe's folds are scored together, so some may lack a rare class.
        return labels.select(indices, part_name, may_have_one_class=self.settings.is_linear_probe)

    def num_outputs(self) -> int:
        """Return the number of classes, or 1 for two classes."""
        return len(self.run.classes) or 1

    def make_batch(self, store: Store, spec: BatchSpec) -> ClassificationBatch:
        """Return the crops of a batch, with their labels."""
        inputs = crop_batch(store, spec, self.settings.train_crop_vox, self.settings).inputs
        target = to_device(store.columns["target"][spec.sample], inputs.device)
        return ClassificationBatch(self.downsample(inputs), target)

    def downsample(self, crops: Tensor) -> Tensor:
        """Return crops (batch, channel, z, y, x) as the network gets them."""
        config = self.settings.task
        if isinstance(config, ImageLevelTaskConfig) and max(config.downsampling) > 1:
            return avg_pool3d(crops, config.downsampling)
        return crops

    def loss(self, trainer: TrainingContext, batch: ClassificationBatch) -> Tensor:
        """Return the cost, with the classes balanced."""
        logits = pool_logits(trainer.predict(batch.inputs))
        return self.weighted_cost(logits, batch.target, self.class_weights(trainer.stores.train))

    def class_weights(self, store: Store) -> Tensor:
        """Return weights (outputs,) with which a store's rare classes count as much as others."""
        is_exclusive = self.is_exclusive and self.cost != "focal"
        return _balancing_weights(store.columns["target"], is_exclusive=is_exclusive)

    def weighted_cost(self, logits: Tensor, target: Tensor, class_weights: Tensor) -> Tensor:
        """Return the mean `cost` of logits and targets (n, outputs), with weights (outputs,).

        Unknown targets don't count.
        """
        if self.is_exclusive and self.cost == "cross_entropy":
            weights = to_device(
                class_weights.clamp(min=_MIN_CLASS_WEIGHT).to(logits.dtype), logits.device
            )
            return cross_entropy(logits, target, weight=weights)

        labels = target.nan_to_num()
        if self.cost == "squared":
            costs = (logits.sigmoid() - labels) ** 2
        else:
            costs = binary_cross_entropy_with_logits(logits, labels, reduction="none")
        if self.cost == "focal":
            costs = costs * (logits.sigmoid() - labels).abs() ** _FOCAL_GAMMA
        return balanced_mean(costs, target, class_weights)

    def probabilities(self, logits: Tensor, class_weights: Tensor) -> FloatArray:
        """Return `probability_tensor` as an array of float64."""
        return self.probability_tensor(logits, class_weights).numpy().astype(float)

    def probability_tensor(self, logits: Tensor, class_weights: Tensor) -> Tensor:
        """Return probabilities for logits (n, outputs), corrected for the loss's class weights.

        Training with a weight raises a class's logit by its logarithm, which is subtracted here.
        """
        if self.cost == "focal":
            logits = _focal_log_odds(logits)
        logits = logits - class_weights.clamp(min=_MIN_CLASS_WEIGHT).log()
        if self.is_exclusive and self.cost == "cross_entropy":
            return logits.softmax(1)
        # As in `weighted_cost`, the other costs take sigmoids even of exclusive classes.
        probabilities = logits.sigmoid().double()
        if self.is_exclusive:
            return probabilities / probabilities.sum(1, keepdim=True)
        return probabilities

    def window_inputs(self, store: Store, row: int, starts: IntArray) -> Iterator[Tensor]:
        """Yield batches of the network's inputs for one sample's windows (window, 3)."""
        # The slices of a volume are a batch already for a linear probe.
        size = 1 if self.settings.is_linear_probe else EVALUATION_BATCH_SIZE
        for first in range(0, len(starts), size):
            batch = starts[first : first + size]
            yield self.downsample(crops_at(store, [row] * len(batch), batch, self.settings).inputs)

    def window_logits(self, predict: Predict, store: Store, row: int, starts: IntArray) -> Tensor:
        """Return the logits of one sample's windows: float32 (window, outputs), on the CPU."""
        batches = self.window_inputs(store, row, starts)
        return torch.cat([pool_logits(predict(inputs)).cpu() for inputs in batches])

    def predict_logits(self, predict: Predict, store: Store) -> SampleLogits:
        """Return the logits of all samples' central crops, and of the large images' windows."""
        central = []
        for crops in center_crops(store, self.settings):
            inputs = [self.downsample(crops.inputs)]
            if FEATURES in store.columns:
                inputs.append(crops.part.columns[FEATURES].to(crops.inputs.device))
            central.append(pool_logits(predict(*inputs)).cpu())
        large = large_images(store, self.settings.crop_vox) if self._has_whole_images else {}
        by_window = {row: self.window_logits(predict, store, row, large[row]) for row in large}
        return SampleLogits(torch.cat(central), by_window)

    def predict_probabilities(
        self, predict: Predict, store: Store, class_weights: Tensor
    ) -> FloatArray:
        """Return the `probabilities` of all samples (n, outputs), with their windows pooled."""
        central, by_window = self.predict_logits(predict, store)
        probabilities = self.probabilities(central, class_weights)
        for row, logits in by_window.items():
            probabilities[row] = self.pooling.pool(self.probabilities(logits, class_weights))
        return probabilities

    def _pooled_logits(self, by_window: Tensor) -> Tensor:
        """Return the logits (outputs,) of an image's pooled windows (window, outputs)."""
        logits = by_window.double()
        probabilities = logits.softmax(1) if self.is_exclusive else logits.sigmoid()
        pooled = torch.from_numpy(self.pooling.pool(probabilities.numpy()))
        if self.is_exclusive and self.cost == "cross_entropy":
            return pooled.clamp(min=_MIN_PROBABILITY).log()
        return pooled.logit(eps=_MIN_PROBABILITY)

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the loss, and the mean AUROC over the outputs."""
        logits, by_window = self.predict_logits(predict, store)
        for row, windows in by_window.items():
            logits[row] = self._pooled_logits(windows)
        target = store.columns["target"]
        areas = [
            weighted_auc(class_logits, labels > 0, np.isfinite(labels)[None])[0]
            for class_logits, labels in zip(logits.T.numpy(), target.T.numpy(), strict=True)
        ]
        loss = self.weighted_cost(logits, target, self.class_weights(store))
        return {"loss": float(loss), "auroc": float(np.nanmean(areas))}

    def calibration_type(self) -> type[ClassificationCalibration]:
        """Return the class of what `calibrate` returns."""
        return ClassificationCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> ClassificationCalibration:
        """Choose the thresholds on the validation fold, if there is one, and fit the baseline."""
        class_weights = self.class_weights(stores.train)
        probabilities = self.predict_probabilities(predict, stores.validation, class_weights)
        target = stores.validation.columns["target"].numpy()
        # A network's predictions of its own training samples say nothing of new ones.
        is_held_out = ~np.isin(stores.validation.sample_id, stores.train.sample_id)
        target = np.where(is_held_out[:, None], target, np.nan)
        training_target = stores.train.columns["target"].numpy()
        thresholds = self.choose_thresholds(probabilities, target, training_target)

        baselines = []
        if "diameter_mm" in stores.train.columns:
            baselines = fit_diameter(
                train_mm=stores.train.columns["diameter_mm"].numpy(),
                validation_mm=stores.validation.columns["diameter_mm"].numpy(),
                train_target=training_target,
                validation_target=target,
            )
        return ClassificationCalibration(
            class_weights=tuple(class_weights.tolist()),
            thresholds=thresholds,
            diameter=tuple(baselines),
            negative_class=self.negative_class,
        )

    def choose_thresholds(
        self, probabilities: FloatArray, target: FloatArray, training_target: FloatArray
    ) -> tuple[float, ...]:
        """Return each output's threshold, and warn of those that have to follow a fixed rule.

        Args:
            probabilities: Held-out predictions (n, outputs); nan where there is none.
            target: Their labels, in the same shape.
            training_target: The labels that the model has learned from: (m, outputs).
        """
        thresholds = []
        fixed_classes = []
        for output, name in enumerate(self.run.classes):
            threshold = choose_threshold(probabilities[:, output], target[:, output])
            if threshold is None:
                threshold = fixed_threshold(training_target[:, output])
                fixed_classes.append(name)
            thresholds.append(threshold)
        if fixed_classes and not self.is_exclusive:
            LOG.warning(
                "warning: there are no held-out predictions from which to choose the "
                "classifier's decision threshold for %s, so the threshold is set to the "
                "prevalence in the training data",
                ", ".join(fixed_classes),
            )
        return tuple(thresholds)

    def score(
        self, predict: Predict, store: Store, calibration: ClassificationCalibration
    ) -> pd.DataFrame:
        """Return one row of the table `classifier_scores` per sample and output."""
        class_weights = torch.tensor(calibration.class_weights)
        probabilities = self.predict_probabilities(predict, store, class_weights)
        is_predicted = predict_classes(
            probabilities, np.array(calibration.thresholds), self.is_exclusive
        )

        target = store.columns["target"].numpy()
        classes = self.run.classes
        table = diagnostic_measures.score_table(
            store.sample_id, classes, target, probabilities, is_predicted
        )
        outputs = table["class"].map(classes.index).to_numpy()
        table["threshold"] = np.take(calibration.thresholds, outputs)
        if baselines := calibration.diameter:
            diameter_mm = store.columns["diameter_mm"].numpy()
            by_diameter = np.array([baseline.probability(diameter_mm) for baseline in baselines])
            thresholds = np.array([baseline.threshold for baseline in baselines])
            table["diameter_mm"] = diameter_mm[table.index]
            table["diameter_probability"] = by_diameter[outputs, table.index]
            table["diameter_called"] = table["diameter_probability"] >= thresholds[outputs]
        return table.assign(label=MULTI_LABEL if self.has_several_labels else self.label)

    def outputs_to_explain(self, scores: pd.DataFrame) -> dict[str, int]:
        """Return the output of each sample's most probable predicted class, by sample id.

        A lesion map doesn't explain why an image is healthy.
        """
        predicted = scores[scores["is_called"]].sort_values("probability", kind="stable")
        if has_lesion_map(self.settings.network):
            predicted = predicted[~predicted["class"].isin(healthy_classes(self.run.classes))]
        # A sample's later, more probable rows overwrite its earlier ones in the dictionary.
        pairs = zip(predicted["sample_id"], predicted["class"], strict=True)
        return {sample_id: self.run.classes.index(name) for sample_id, name in pairs}

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return the scores, and the measures, calibration and confusion over all runs."""
        run_columns = scores[["experiment", "label", "data_kind"]].iloc[0].to_dict()
        is_exclusive = scores["class"].nunique() > 1 and run_columns["label"] != MULTI_LABEL
        summary = diagnostic_measures.summarize(
            scores, resamples=resamples, seed=seed, is_exclusive=is_exclusive
        )
        confusion = diagnostic_measures.confusion_matrix(scores, is_exclusive)
        return {
            # Only nodules have the baseline's columns.
            "classifier_scores": scores.reindex(columns=column_names("classifier_scores")),
            "classifier_summary": summary.assign(**run_columns),
            "classifier_calibration": diagnostic_measures.calibration_bins(scores).assign(
                **run_columns
            ),
            "classifier_confusion": confusion.assign(**run_columns),
        }


def large_images(store: Store, crop_vox: Shape) -> dict[int, IntArray]:
    """Return the `window_starts` of the rows whose central crop doesn't show the whole image."""
    sizes_vox = store.columns["size_vox"].numpy()
    boxes = store.columns["coverage_box"].numpy()
    large = {}
    for row in np.flatnonzero((sizes_vox > crop_vox).any(1)).tolist():
        starts = window_starts(sizes_vox[row].tolist(), boxes[row].tolist(), crop_vox)
        if (starts != (sizes_vox[row] - crop_vox) // 2).any():
            large[row] = starts
    return large


def pool_logits(output: Tensor) -> Tensor:
    """Return logits (n, outputs) as they are, and maps (n, outputs, z, y, x) as their means."""
    return output.flatten(2).mean(2) if output.ndim > 2 else output


def balanced_mean(costs: Tensor, target: Tensor, class_weights: Tensor) -> Tensor:
    """Return the mean of costs (n, outputs) over the known targets, of the same shape.

    A positive target counts with its entry of `class_weights` (outputs,), a negative one with 1.
    """
    weights = to_device(class_weights.clamp(min=_MIN_CLASS_WEIGHT).to(costs.dtype), costs.device)
    is_known = target.isfinite()
    target_weights = is_known * (1 + target.nan_to_num() * (weights - 1))
    return (costs * target_weights).sum() / is_known.sum()


def create(run: RunSpec, config: ClassificationConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return ClassificationTask(run, config.label, config.cost, config.positive_class)


def _focal_log_odds(logits: Tensor) -> Tensor:
    """Return the log odds of a class at which these logits minimise the expected focal loss.

    The focal loss keeps logits near 0, so their sigmoids aren't probabilities. At its minimum, the
    odds are the ratio of its slopes for a negative and a positive target (Charoenphakdee 2021,
    arXiv 2011.09172).
    """
    limited = logits.clamp(-_MAX_CORRECTED_LOGIT, _MAX_CORRECTED_LOGIT)
    for_positive = 1 + _FOCAL_GAMMA * limited.exp() * softplus(-limited)
    for_negative = 1 + _FOCAL_GAMMA * (-limited).exp() * softplus(limited)
    return (_FOCAL_GAMMA + 1) * logits + (for_negative / for_positive).log()


# Cached, or each step would take time in proportion to all samples.
@functools.lru_cache(maxsize=2)
def _balancing_weights(target: Tensor, *, is_exclusive: bool) -> Tensor:
    counts = target.nansum(0).clamp(min=1)
    if is_exclusive:
        return len(target) / len(counts) / counts
    # The negatives per positive.
    return target.isfinite().sum(0) / counts - 1
