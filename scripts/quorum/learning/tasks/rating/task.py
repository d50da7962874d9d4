"""Learn all nine ratings of a nodule, from its image and a mask."""

from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import pandas as pd
import torch
from torch import Tensor

from quorum.chest.ordinal import STEPS, SUSPICION_ROW, SUSPICIOUS_STEP, moments
from quorum.core.arrays import FloatArray
from quorum.learning.tasks.rating import RatingConfig, measures
from quorum.learning.tasks.rating.calibration import KnownNodules, RatingCalibration, fit_concepts
from quorum.learning.tasks.rating.ordinal import ordinal_loss, shares_over
from quorum.learning.tasks.rating.scores import RATING_COLUMNS, RatedNodules, rating_scores
from quorum.learning.tasks.segmentation.nodules import flip_sets
from quorum.learning.tasks.segmentation.targets import majority_mask, reader_mask
from quorum.learning.training.batches import BatchSpec
from quorum.learning.training.copies import to_device
from quorum.learning.training.crops import center_crops, crop_batch
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import LabelCrops, Store, Stores
from quorum.learning.training.task import AnyTask, Metrics, Task, TrainingContext

MaskSource: TypeAlias = Literal["readers", "model"]
"""Whose mask the network sees: the readers' majority, or a segmentation model's."""

PREDICTED_MASKS = "predicted_mask"
"""The array of a store that holds a segmentation model's masks: bool (n, 1, z, y, x)."""


class RatingBatch(NamedTuple):
    """Crops with their targets, both float32."""

    inputs: Tensor
    """(batch, channels, z, y, x)."""
    shares: Tensor
    """The share of the readers over each step: (batch, steps)."""


class RatingTask(Task[RatingBatch, RatingCalibration]):
    """One output for each step of each scale; see `quorum.learning.tasks.rating.ordinal`.

    The mask is an additional channel. In training it is a random reader's, new at each visit. For
    scoring it is the majority's, and also that of the experiment in `task.masks_from`, if any. A
    network whose input is only the coverage gets no mask.
    """

    columns = RATING_COLUMNS

    def __init__(self, run: RunSpec, config: RatingConfig) -> None:
        super().__init__(run)
        self.config = config

    @property
    def sees_mask(self) -> bool:
        """Whether the mask is one of the network's inputs."""
        return self.settings.inputs != "coverage"

    def num_inputs(self) -> int:
        """Return the number of the image's channels, and one more for the mask."""
        return super().num_inputs() + (1 if self.sees_mask else 0)

    def num_outputs(self) -> int:
        """Return the number of `STEPS`: one per level that a rating can exceed."""
        return len(STEPS)

    def make_batch(self, store: Store, spec: BatchSpec) -> RatingBatch:
        """Return the crops of a batch, each with the mask of its sampled reader."""
        crops = crop_batch(store, spec, self.settings.train_crop_vox, self.settings)
        mask = reader_mask(crops.labels.readers[:, 0], spec.reader)
        shares = to_device(shares_over(store.columns["ratings"][spec.sample]), crops.inputs.device)
        return RatingBatch(self._network_inputs(crops.inputs, mask), shares)

    def loss(self, trainer: TrainingContext, batch: RatingBatch) -> Tensor:
        """Return the cross-entropy with the shares of the readers."""
        return ordinal_loss(trainer.predict(batch.inputs), batch.shares)

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the loss, and the correlation of the suspicion with the readers' mean."""
        predicted = self.predict_shares(predict, store, flips=flip_sets(()))
        target = shares_over(store.columns["ratings"])
        loss = ordinal_loss(torch.logit(predicted, eps=1e-6), target)
        correlations = np.corrcoef(
            moments(predicted).mean[:, SUSPICION_ROW], moments(target).mean[:, SUSPICION_ROW]
        )
        return {"loss": float(loss), "correlation": float(correlations[0, 1])}

    def calibration_type(self) -> type[RatingCalibration]:
        """Return the class of what `calibrate` returns."""
        return RatingCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> RatingCalibration:
        """Return what explains the ratings later: a linear model, and the training nodules.

        The model predicts the readers' suspicion from their other ratings and the volume.
        """
        ratings = stores.train.columns["ratings"]
        volume_mm3 = stores.train.columns["consensus_native_mm3"]
        known = KnownNodules(
            sample_id=tuple(stores.train.sample_id),
            ratings=ratings.float(),
            volume_mm3=volume_mm3.float(),
        )
        concept_weights = fit_concepts(ratings.numpy(), volume_mm3.numpy())
        return RatingCalibration(concept_weights=concept_weights, known=known)

    def score(self, predict: Predict, store: Store, calibration: RatingCalibration) -> pd.DataFrame:
        """Return one row of the table `rating_scores` per nodule, mask and rating."""
        nodules = RatedNodules.from_columns(
            store.sample_id,
            {name: values.numpy() for name, values in store.columns.items()},
            store.readers[:, 0].cpu().numpy(),
            self.run.spacing_mm,
        )
        volumes_mm3: dict[MaskSource, FloatArray] = {"readers": nodules.consensus_volume_mm3}
        if PREDICTED_MASKS in store.arrays:
            num_voxels = store.arrays[PREDICTED_MASKS].cpu().flatten(1).sum(1, dtype=torch.float64)
            volumes_mm3["model"] = num_voxels.numpy() * self.run.spacing_mm**3

        flips = flip_sets(self.settings.flip_axes)
        tables = []
        for mask_source, volume_mm3 in volumes_mm3.items():
            shares = self.predict_shares(predict, store, flips=flips, mask_source=mask_source)
            table = rating_scores(
                nodules,
                shares.numpy(),
                mask_source=mask_source,
                mask_volume_mm3=volume_mm3,
                concept_weights=calibration.concept_weights,
            )
            tables.append(table)
        return pd.concat(tables, ignore_index=True)

    def predict_shares(
        self, predict: Predict, store: Store, *, flips: Tensor, mask_source: MaskSource = "readers"
    ) -> Tensor:
        """Return the predicted share of the readers above each level in `STEPS`: (n, steps).

        Args:
            predict: The network.
            store: The n nodules.
            flips: From `flip_sets`: bool (flips, 3). The result is the mean over them.
            mask_source: Whose mask the network sees.
        """
        shares_by_flip = []
        for flip in flips.tolist():
            shares = []
            for part, image, masks, _ in center_crops(store, self.settings, flip=flip):
                if mask_source == "model":
                    mask = masks[PREDICTED_MASKS]
                else:
                    mask = majority_mask(LabelCrops.of(masks), part.columns["reader_bits"])
                shares.append(torch.sigmoid(predict(self._network_inputs(image, mask))).cpu())
            shares_by_flip.append(torch.cat(shares))
        return torch.stack(shares_by_flip).mean(0)

    def outputs_to_explain(self, scores: pd.DataFrame) -> dict[str, int]:
        """Return the output `SUSPICIOUS_STEP` for each nodule that is predicted to be suspicious.

        That is, given the readers' mask, more than half of the readers are expected to suspect it.
        """
        is_suspected = (scores["share_suspecting"] > 0.5) & (scores["mask_source"] == "readers")
        return dict.fromkeys(scores["sample_id"][is_suspected], SUSPICIOUS_STEP)

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return the scores, their comparison with size and radiologists, and their calibration."""
        tables = measures.summarize(
            scores, min_readers=self.config.min_readers, resamples=resamples, seed=seed
        )
        return {"rating_scores": scores, **tables}

    def _network_inputs(self, image: Tensor, mask: Tensor) -> Tensor:
        return with_mask_channel(image, mask) if self.sees_mask else image


def with_mask_channel(image: Tensor, mask: Tensor) -> Tensor:
    """Return images (n, channel, z, y, x) with masks (n, 1, z, y, x) as a channel of -1 and 1."""
    return torch.cat([image, mask.float() * 2 - 1], 1)


def create(run: RunSpec, config: RatingConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return RatingTask(run, config)
