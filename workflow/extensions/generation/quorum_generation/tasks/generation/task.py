"""Generate a nodule in a given patch of lung, from a radiological description.

The network learns to move from noise to the image along straight lines (rectified flow), in a ball
that the nodule's diameter defines. The image around the ball is given.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from torch import Tensor

from quorum.core.errors import InputError
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.learning.tasks.rating.measures import correlation
from quorum.learning.training.batches import BatchSpec
from quorum.learning.training.crops import center_crops, crop_batch
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, Calibration, Metrics, Task, TrainingContext
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.results.prediction.judge import RatingJudge, load_judge
from quorum_generation.networks.inpainting_unet import NUM_IMAGE_CHANNELS
from quorum_generation.tasks.generation import (
    GENERATED,
    REAL,
    GenerationConfig,
    NoduleGeneratorConfig,
)
from quorum_generation.tasks.generation.descriptions import (
    ATTRIBUTES,
    RATING_ROWS,
    ball_masks,
    describe,
    nodule_masks,
    scale_descriptions,
    without_size,
)
from quorum_generation.tasks.generation.memorisation import nearest_neighbours, thumbnails

# ASSUME: almost half of the times should be below 0.1 (tried on LIDC-IDRI's training patients).
_TIME_EXPONENT = 3
_SUMMARY_COLUMNS = ("subject", "word", "value", "low", "high", "error_mm")


class GenerationBatch(NamedTuple):
    """Crops around real nodules. All but the descriptions are (batch, 1, z, y, x)."""

    images: Tensor
    balls: Tensor
    descriptions: Tensor
    is_valid: Tensor


class Inpainted(NamedTuple):
    """A batch of crops with new nodules in place of theirs: (batch, 1, z, y, x), on the CPU."""

    rows: slice
    """Which samples of the store they are."""
    real: Tensor
    generated: Tensor
    balls: Tensor


class GenerationCalibration(Calibration):
    """The nodules that a generator learned from, to find copies of them later."""

    sample_id: tuple[str, ...]
    """Their names."""
    thumbnails: Tensor
    """From `memorisation.thumbnails`: float16 (n, z, y, x)."""


class GenerationTask(Task[GenerationBatch, GenerationCalibration]):
    """One output: the image in the ball, or the velocity with which its noisy version nears it.

    Attributes:
        predicts_image: Whether the output is the image.
        num_steps: Number of Euler steps from noise to the image.
        judge: Reads the descriptions back from the images. Without it, only the diameter is.
    """

    arrays = ("image", "coverage")
    columns = ("ratings", "diameter_mm")

    def __init__(self, run: RunSpec, config: NoduleGeneratorConfig, num_steps: int) -> None:
        super().__init__(run)
        self.predicts_image = config.predicts == "image"
        self.num_steps = num_steps
        self.judge: RatingJudge | None = None

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return all the given indices, after checking the size of the voxels.

        Raises:
            InputError: If voxels aren't 1 mm wide, which `ball_masks` relies on.
        """
        if samples.spacing_mm != 1:
            raise InputError(
                f"the preprocessed images have voxels of {samples.spacing_mm:g} mm",
                "voxels of 1 mm, which the network that generates synthetic nodules needs",
                "set make_samples.spacing_mm to [1, 1, 1] in your config file",
            )
        return indices

    def num_inputs(self) -> int:
        """Return the number of channels: image and ball, the time, and the description."""
        return NUM_IMAGE_CHANNELS + 1 + len(ATTRIBUTES)

    def make_batch(self, store: Store, spec: BatchSpec) -> GenerationBatch:
        """Return the crops of a batch, with their balls and descriptions."""
        crop_vox = self.settings.train_crop_vox
        crops = crop_batch(store, spec, crop_vox, self.settings)
        descriptions = describe(store)[spec.sample]
        return GenerationBatch(
            images=crops.inputs,
            balls=ball_masks(descriptions, crop_vox).to(crops.inputs),
            descriptions=descriptions.to(crops.inputs),
            is_valid=crops.is_valid[:, None],
        )

    def loss(self, trainer: TrainingContext, batch: GenerationBatch) -> Tensor:
        """Return the mean squared error of the prediction, inside the balls.

        Each image is reached on a straight line from noise (time 0) to itself (time 1). The network
        sees a random point of that line, and predicts its end or the velocity along it.
        """
        images = batch.images
        # A nodule has so many voxels that it shows through the noise from a time of 0.1 on. Only
        # before that does the network need the description, so early times are drawn most often.
        time = torch.rand(len(images), device=images.device) ** _TIME_EXPONENT
        noise = torch.randn_like(images)
        velocity = images - noise
        noisy = noise + time.reshape(-1, 1, 1, 1, 1) * velocity
        inputs = network_inputs(noisy, images, batch.balls, batch.descriptions, time)
        target = images if self.predicts_image else velocity
        errors = (trainer.predict(inputs) - target).square()
        counted = batch.balls * batch.is_valid
        return (errors * counted).sum() / counted.sum().clamp(min=1)

    def inpaint(
        self,
        predict: Predict,
        images: Tensor,
        descriptions: Tensor,
        generator: torch.Generator | None = None,
    ) -> Tensor:
        """Return images (n, 1, z, y, x) with a nodule as described at the centre of each.

        Args:
            predict: The network.
            images: The surroundings, from -1 to 1.
            descriptions: The diameter [mm] and five ratings for each image: (n, 6).
            generator: The source of the noise, on the CPU; by default torch's global one.
        """
        balls = ball_masks(descriptions, images.shape[2:]).to(images)
        descriptions = descriptions.to(images)
        generated = torch.randn(images.shape, generator=generator).to(images)
        for step in range(self.num_steps):
            time = torch.full((len(images),), step / self.num_steps, device=images.device)
            output = predict(network_inputs(generated, images, balls, descriptions, time))
            if self.predicts_image:
                generated = generated.lerp(output, 1 / (self.num_steps - step))
            else:
                generated = generated + output / self.num_steps
        return torch.where(balls > 0, generated.clamp(-1, 1), images)

    def inpaint_store(
        self, predict: Predict, store: Store, descriptions: Tensor
    ) -> Iterator[Inpainted]:
        """Yield all samples of a store in batches, each with a new nodule as described."""
        generator = torch.Generator().manual_seed(self.run.seed)
        first = 0
        for part, images, _, _ in center_crops(store, self.settings):
            rows = slice(first, first + len(part))
            generated = self.inpaint(predict, images, descriptions[rows], generator)
            balls = ball_masks(descriptions[rows], images.shape[2:])
            yield Inpainted(rows, images.cpu(), generated.cpu(), balls)
            first = rows.stop

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the mean squared error of nodules generated from their own descriptions."""
        errors = [
            ((batch.generated - batch.real).square() * batch.balls).sum() / batch.balls.sum()
            for batch in self.inpaint_store(predict, store, describe(store))
        ]
        return {"loss": float(torch.stack(errors).mean())}

    def calibration_type(self) -> type[GenerationCalibration]:
        """Return the class of what `calibrate` returns."""
        return GenerationCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> GenerationCalibration:
        """Return a thumbnail of each training nodule, with which `score` looks for copies."""
        batches = center_crops(stores.train, self.settings)
        known = torch.cat([thumbnails(batch.inputs.cpu()) for batch in batches])
        return GenerationCalibration(
            sample_id=tuple(stores.train.sample_id), thumbnails=known.half()
        )

    def load_judges(self, samples: SampleSet, judges: Sequence[Path], rater: Path | None) -> None:
        """Load the rating model that held out the same fold, if the experiment names a judge."""
        if judges:
            equal_settings = ("crop_vox", "intensity_window")
            model = load_judge(judges, self.run, task="rating", equal_settings=equal_settings)
            self.judge = RatingJudge(model)

    def score(
        self, predict: Predict, store: Store, calibration: GenerationCalibration
    ) -> pd.DataFrame:
        """Return two rows for each nodule: one for the real one, one for its synthetic replacement.

        The generated nodule is asked to have the real one's diameter, but shuffled ratings. A
        nodule's own ratings correlate with its size and surroundings, so the judge would seem to
        recover them from the image even if the generator ignored them.
        """
        real_descriptions = describe(store)
        order = torch.randperm(
            len(real_descriptions), generator=torch.Generator().manual_seed(self.run.seed)
        )
        asked_descriptions = real_descriptions.clone()
        # Column 0 is the diameter, and the others are ratings.
        asked_descriptions[:, 1:] = real_descriptions[order, 1:]

        tables = []
        for batch in self.inpaint_store(predict, store, asked_descriptions):
            versions = (
                (REAL, batch.real, real_descriptions),
                (GENERATED, batch.generated, asked_descriptions),
            )
            for subject, images, descriptions in versions:
                table = self._describe_images(images, batch.balls, calibration)
                table["sample_id"] = store.sample_id[batch.rows]
                table["subject"] = subject
                table["said"] = descriptions[batch.rows].double().numpy().round(4).tolist()
                tables.append(table)
        return pd.concat(tables, ignore_index=True)

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return all nodules, and how well each attribute of their descriptions is read back."""
        rows = []
        for subject, nodules in scores.groupby("subject", sort=False):
            for row in _compare_descriptions(nodules, Bootstrap(resamples, seed)):
                rows.append({"subject": subject, **row})
        summary = pd.DataFrame(rows, columns=_SUMMARY_COLUMNS).assign(
            experiment=scores["experiment"].iloc[0],
            data_kind=scores["data_kind"].iloc[0],
            num_samples=scores["sample_id"].nunique(),
        )
        return {"generated_nodules": scores, "generated_summary": summary}

    def _describe_images(
        self, images: Tensor, balls: Tensor, calibration: GenerationCalibration
    ) -> pd.DataFrame:
        """Return a row per image: what is measured in it, the nearest training nodule, a picture.

        The images (from -1 to 1) and the balls around their nodules are (n, 1, z, y, x).
        """
        masks = nodule_masks(images, balls)
        volumes_mm3 = masks.sum((1, 2, 3, 4))
        read_back = np.full((len(images), len(ATTRIBUTES)), np.nan)
        # Column 0 is the diameter of a ball of that volume. The ratings stay nan without a judge.
        read_back[:, 0] = 2 * (3 * volumes_mm3 / 4 / np.pi) ** (1 / 3)
        if self.judge is not None:
            read_back[:, 1:] = self.judge(images, masks)[:, RATING_ROWS]

        nearest = nearest_neighbours(thumbnails(images), calibration.thumbnails.float())
        middle_z = images.shape[2] // 2
        # The picture is the middle slice (n, y, x). It is stored flat, with values from 0 to 1.
        slices = images[:, :, middle_z].mean(1)
        return pd.DataFrame(
            {
                "likeness": nearest.correlation.numpy(),
                "nearest_id": [calibration.sample_id[row] for row in nearest.position.tolist()],
                "measured": read_back.round(4).tolist(),
                "num_rows": slices.shape[1],
                "num_columns": slices.shape[2],
                "pixels": ((slices.flatten(1) + 1) / 2).double().numpy().round(3).tolist(),
            }
        )


def network_inputs(
    generated: Tensor, images: Tensor, balls: Tensor, descriptions: Tensor, time: Tensor
) -> Tensor:
    """Return a generator's inputs: (n, channels, z, y, x).

    The first channel is `generated` inside the balls and the image around them, and the second is
    the balls. The time and each attribute of the description fill one more channel each.

    Args:
        generated: The images on their way from noise to a nodule: (n, 1, z, y, x).
        images: The real ones, in the same shape.
        balls: From `ball_masks`, in the same shape.
        descriptions: (n, 6).
        time: How far `generated` has come, from 0 (noise) to 1: (n,).
    """
    conditions = torch.cat([time[:, None], scale_descriptions(descriptions)], 1)
    condition_maps = conditions[..., None, None, None].expand(-1, -1, *images.shape[2:])
    return torch.cat([torch.where(balls > 0, generated, images), balls, condition_maps], 1)


def create(run: RunSpec, config: GenerationConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return GenerationTask(run, config, config.num_steps)


def _compare_descriptions(nodules: pd.DataFrame, bootstrap: Bootstrap) -> list[Row]:
    """Return one row per attribute on how well the images match the descriptions asked for.

    The diameter gets its mean absolute error. Each rating gets the correlation between the asked
    value and the judge's, with an interval; it has no row if the judge's values are missing. It
    is the partial correlation at equal diameters: large real nodules are more often spiculated, so
    the judge would seem to recognise that from their size alone.
    """
    asked = np.stack(nodules["said"])
    read_back = np.stack(nodules["measured"])
    # Column 0 is the diameter. Its correlation would say nothing: it also sets the ball's size.
    error_mm = np.abs(read_back[:, 0] - asked[:, 0]).mean()
    rows: list[Row] = [{"word": ATTRIBUTES[0], "error_mm": error_mm}]

    weights = bootstrap.weights(nodules["patient_id"])
    for column, name in enumerate(ATTRIBUTES[1:], start=1):
        if np.isfinite(read_back[:, column]).all():
            correlations = correlation(*without_size(asked, read_back, column), weights)
            rows.append({"word": name, **Estimate.from_resamples(correlations).as_row()})
    return rows
