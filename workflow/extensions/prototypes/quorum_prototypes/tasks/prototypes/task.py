"""Learn to classify by similarity to training samples (XProtoNet).

The training runs in cycles. First, all but the last layer learn. Then each prototype is replaced by
the features of the most similar training sample with its finding, and the last layer is fitted. So
a prediction is a sum over training samples that can be shown.

The authors published no code. The losses and the cycle follow our memory of their paper; see the
extension's README.
"""

import contextlib
import math
from collections.abc import Callable, Iterable
from typing import cast

import numpy as np
import torch
from scipy import optimize
from torch import Tensor, distributed, nn

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import (
    ClassificationBatch,
    ClassificationTask,
    balanced_mean,
)
from quorum.learning.training.crops import center_crops
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, Monitor, StepLosses, TrainingContext
from quorum_prototypes.networks.xprotonet import XProtoNetConfig
from quorum_prototypes.networks.xprotonet.model import XProtoNet
from quorum_prototypes.tasks.prototypes import PrototypesConfig

# ASSUME: the weights of the loss's terms, and the scales at which the maps must agree, are those
# of Kim 2021 as we recall them.
_TERM_WEIGHTS = {
    "focal": 1.0,
    "cluster": 0.5,
    "separation": 0.5,
    "sparsity": 0.5,
    "equivariance": 0.5,
}
_SCALES = (0.75, 0.875)


class PrototypesCalibration(ClassificationCalibration):
    """A classifier's calibration, with the origin of its prototypes."""

    prototypes: tuple[tuple[str | None, ...], ...]
    """For each finding, the training sample that each prototype is; None if it was pruned."""


class PrototypesTask(ClassificationTask):
    """Classification by the network `xprotonet`."""

    evidence_table = "prototype_evidence"
    monitor = Monitor("auroc", "max")

    def __init__(self, run: RunSpec, config: PrototypesConfig) -> None:
        super().__init__(run, config.label, config.cost, config.positive_class)
        self._num_cycles = config.num_cycles
        if not isinstance(self.settings.network, XProtoNetConfig):
            raise InputError(
                "the task `prototypes` classifies images by comparing them with learned "
                f"examples, but the network {self.settings.network.name} has no prototypes",
                "the network xprotonet",
                "set network.name to xprotonet in the experiment's YAML file",
            )
        if self.settings.clinical:
            raise InputError(
                "the task prototypes doesn't support clinical data, but the setting "
                "train_model.clinical lists some",
                "images as the only input",
                "set `clinical: []` in the experiment's YAML file, or change task.name to "
                "classification",
            )

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the samples that have a label, after adding the column `patient_number`."""
        selected = super().select(samples, indices, part_name)
        patients = samples.patient_id.astype(str)
        _, patient_numbers = np.unique(patients, return_inverse=True)
        samples.columns["patient_number"] = patient_numbers
        self.columns = (*self.columns, "patient_number")
        return selected

    def build_network(self, seed: int, device: str = "cpu") -> nn.Module:
        """Return the network, with a last layer that only the end of a cycle changes."""
        network = cast(XProtoNet, super().build_network(seed, device))
        network.weights.requires_grad = False
        return network

    def loss(self, trainer: TrainingContext, batch: ClassificationBatch) -> Tensor:
        """Return the focal loss, plus the losses on the prototypes and on their maps."""
        network = cast(XProtoNet, trainer.network)
        scale = trainer.rng().choice(_SCALES)
        smaller_vox = [math.ceil(scale * side) for side in batch.inputs.shape[2:]]
        smaller_inputs = resize_to(batch.inputs, smaller_vox)
        with trainer.speed.autocast():
            evidence = network.evidence(batch.inputs)
            smaller_maps = network.evidence(smaller_inputs).maps.flatten(1, 2)
        resized_maps = resize_to(evidence.maps.flatten(1, 2), smaller_maps.shape[2:])

        target = batch.target
        weights = self.class_weights(trainer.stores.train)
        nearest = evidence.similarities.amax(2)
        terms = {
            "focal": self.weighted_cost(network.logits(evidence.similarities), target, weights),
            # An image with a finding is similar to one of its prototypes, and any other to none.
            "cluster": balanced_mean(-nearest * (target == 1), target, weights),
            "separation": balanced_mean(nearest * (target == 0), target, weights),
            "sparsity": evidence.maps.mean(),
            "equivariance": (resized_maps - smaller_maps).abs().mean(),
        }
        for name, term in terms.items():
            trainer.log_term(name, term)
        return torch.stack([_TERM_WEIGHTS[name] * term for name, term in terms.items()]).sum()

    def training_step(
        self, trainer: TrainingContext, batches: Iterable[ClassificationBatch]
    ) -> StepLosses:
        """Update the weights, and end the cycle if that is due. `finish` ends the last one."""
        metrics = super().training_step(trainer, batches)
        num_done = trainer.step + 1
        steps_per_cycle = math.ceil(self.settings.max_steps / self._num_cycles)
        if num_done % steps_per_cycle == 0 and num_done < self.settings.max_steps:
            network = cast(XProtoNet, trainer.network)
            with torch.no_grad():
                self._end_cycle(network.eval(), trainer.stores.train, trainer.speed.autocast)
                if distributed.is_initialized():
                    # GPUs may differ in the last digits, and so choose different samples.
                    distributed.broadcast(network.prototypes, src=0)
                    distributed.broadcast(network.weights, src=0)
            network.train()
        return metrics

    def calibration_type(self) -> type[PrototypesCalibration]:
        """Return the class of what `finish` returns."""
        return PrototypesCalibration

    def finish(self, network: nn.Module, predict: Predict, stores: Stores) -> PrototypesCalibration:
        """End the last cycle, and calibrate."""
        prototypes = self._end_cycle(cast(XProtoNet, network), stores.train)
        return PrototypesCalibration(**dict(self.calibrate(predict, stores)), prototypes=prototypes)

    def list_evidence(self, model: TrainedModel, network: nn.Module, inputs: Tensor) -> list[Row]:
        """Return one row per prototype with its share of one crop's logit: similarity times weight.

        This implements `ListsEvidence`.
        """
        network = cast(XProtoNet, network)
        sample_ids = model.calibration_as(PrototypesCalibration).prototypes
        with torch.no_grad():
            similarities = network.evidence(inputs).similarities[0].tolist()
        weights = network.weights.tolist()
        return [
            {
                "prototype": prototype,
                "stands_for": name,
                "training_sample_id": sample_id,
                "similarity": similarities[finding][prototype],
                "weight": weights[finding][prototype],
                "contribution": similarities[finding][prototype] * weights[finding][prototype],
            }
            for finding, name in enumerate(model.run.classes)
            for prototype, sample_id in enumerate(sample_ids[finding])
            if sample_id is not None
        ]

    def fit_weights(self, similarities: Tensor, target: Tensor, class_weight: Tensor) -> Tensor:
        """Return the last layer of one finding: (prototypes,), with 0 for those that are pruned.

        It minimises the focal loss. A prototype that would count against its own finding is
        pruned, and the others are fitted again.

        Args:
            similarities: (samples, prototypes).
            target: 0, 1 or nan: (samples, 1).
            class_weight: That of a positive sample: (1,).
        """
        num_known = int(target.isfinite().sum())

        def cost(weights: FloatArray) -> float:
            logits = similarities.double() @ torch.tensor(weights)[:, None]
            loss = num_known * float(self.weighted_cost(logits, target.double(), class_weight))
            # A network soon separates its training samples, and weights would grow without end.
            return loss + float(weights @ weights) / 2

        weights = np.ones(similarities.shape[1])
        is_kept = weights > 0
        while is_kept.any():
            bounds = [(None, None) if kept else (0, 0) for kept in is_kept]
            weights = optimize.minimize(cost, weights * is_kept, bounds=bounds).x
            if (weights >= 0).all():
                break
            is_kept &= weights > 0
        return torch.tensor(weights * is_kept, dtype=torch.float32)

    def _end_cycle(
        self,
        network: XProtoNet,
        store: Store,
        precision: Callable[[], contextlib.AbstractContextManager[object]] = contextlib.nullcontext,
    ) -> tuple[tuple[str | None, ...], ...]:
        """Replace the prototypes by training samples, fit the last layer, and return their ids."""
        batches = []
        for crops in center_crops(store, self.settings):
            inputs = self.downsample(crops.inputs)
            with precision():
                batches.append(network.evidence(inputs).features.cpu())
        target = store.columns["target"].cpu()
        patients = store.columns["patient_number"].cpu()
        class_weights = self.class_weights(store).cpu()

        sample_ids: list[tuple[str | None, ...]] = []
        for finding, prototypes in enumerate(network.prototypes):
            has_finding = target[:, finding] == 1
            if not has_finding.any():
                network.weights[finding] = 0
                sample_ids.append((None,) * len(prototypes))
                continue
            features = torch.cat([batch[:, finding] for batch in batches])
            similarities = torch.cosine_similarity(features, prototypes.cpu(), dim=2)
            nearest = nearest_samples(similarities, has_finding, patients)
            replacements = features[nearest, torch.arange(len(nearest))]
            prototypes.copy_(replacements)

            similarities = torch.cosine_similarity(features, replacements, dim=2)
            weights = self.fit_weights(similarities, target[:, [finding]], class_weights[[finding]])
            network.weights[finding].copy_(weights)
            pairs = zip(nearest, weights.tolist(), strict=True)
            sample_ids.append(
                tuple(store.sample_id[sample] if weight else None for sample, weight in pairs)
            )
        return tuple(sample_ids)


def nearest_samples(similarities: Tensor, has_finding: Tensor, patients: Tensor) -> list[int]:
    """Return, for each prototype of a finding, the most similar sample that has the finding.

    The prototypes get different patients, as far as there are enough.

    Args:
        similarities: (samples, prototypes).
        has_finding: bool (samples,), true at least once.
        patients: A number for each sample's patient.
    """
    nearest = []
    is_free = has_finding.clone()
    for similarity in similarities.T:
        is_allowed = is_free if is_free.any() else has_finding
        sample = int(similarity.masked_fill(~is_allowed, -torch.inf).argmax())
        is_free &= patients != patients[sample]
        nearest.append(sample)
    return nearest


def create(run: RunSpec, config: PrototypesConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return PrototypesTask(run, config)
