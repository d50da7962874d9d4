"""Make nodules from a description: what radiologists would say of one, in a given piece of lung.

The network learns to move from noise to the image along straight lines (rectified flow), in a ball
that the nodule's diameter defines. The image around it is given.
"""

import numpy as np
import pandas as pd
import torch

from quorum.core.bootstrap import ends_of, weights_of
from quorum.core.errors import InputError
from quorum.datasets.lidc.ratings import RATINGS
from quorum_generation.networks.painter import NUM_IMAGE_CHANNELS
from quorum.tasks.rating.measures import correlation
from quorum.training import task
from quorum.training.crops import BATCH, cut_batch, middle_crops, training_crop

SOURCE = "Liu 2023, Flow straight and fast: rectified flow (arXiv 2209.03003)"
MAKES = ("nodules",)
KEYS = {"num_steps": 20, "judge": None}
WORDS = ("diameter_mm", "texture", "margin", "spiculation", "lobulation", "calcification")
ROWS = [RATINGS.index(name) for name in WORDS[1:]]
# ASSUME: a nodule and what it does to the lung lie in a ball with 1.3 times its diameter plus 6 mm.
ROOM, RIM_MM = 1.3, 6.0
# ASSUME: a nodule's voxels are above this, on the scale from -1 to 1: -650 HU (choice).
OPAQUE = -0.5
MEASURES = ("subject", "word", "value", "low", "high", "error_mm")
GENERATED, REAL = "generated", "real"


class Task(task.Task):
    """One output: how an image with noise in the ball has to change; `task.judge` rates it."""

    ARRAYS, COLUMNS = ("image", "coverage"), ("ratings", "diameter_mm")
    JUDGE = "rating"
    judge = None  # set by score_experiment: from images and outlines to ratings, (n, 9)

    def select(self, samples, indices: list, where: str) -> list:
        """Return all samples; InputError if a voxel isn't 1 mm, because balls count voxels."""
        if samples.spacing_mm != 1:
            raise InputError(f"voxels of {samples.spacing_mm:g} mm", "1 mm, to paint nodules",
                             "set make_samples.spacing_mm to 1")  # fmt: skip
        return super().select(samples, indices, where)

    def num_inputs(self) -> int:
        """Return the number of channels: image, ball, time, and the description."""
        return NUM_IMAGE_CHANNELS + 1 + len(WORDS)

    def cut(self, store, draw) -> tuple:
        """Return the images, the balls, the descriptions, and which voxels count."""
        crop_vox = training_crop(self.settings)
        inputs, _, counts = cut_batch(store, draw, crop_vox, self.settings)
        words = words_of(store.columns)[draw.sample]
        return inputs, balls(words, crop_vox).to(inputs), words.to(inputs), counts[:, None]

    def loss(self, run, batch):
        """Return the mean squared error of the predicted change, inside the balls."""
        image, ball, words, counts = batch
        # ASSUME: times near the middle matter most (Esser 2024, arXiv 2403.03206).
        time = torch.randn(len(image), device=image.device).sigmoid()
        noise, share = torch.randn_like(image), time.reshape(-1, 1, 1, 1, 1)
        mixed = noise + share * (image - noise)
        change = run.predict(self.seen(mixed, image, ball, words, time))
        inside = ball * counts
        return ((change - (image - noise)).square() * inside).sum() / inside.sum().clamp(min=1)

    def seen(self, painted, image, ball, words, time):
        """Return the network's inputs: `painted` inside the balls, the image around them."""
        said = torch.cat([time[:, None], scaled(words)], 1)[..., None, None, None]
        shown = torch.where(ball > 0, painted, image)
        return torch.cat([shown, ball, said.expand(-1, -1, *image.shape[2:])], 1)

    def paint(self, predict, image, words, generator):
        """Return the images with a nodule as described in the middle of each."""
        ball = balls(words, image.shape[2:]).to(image)
        count = self.settings["task"].get("num_steps", 1)
        painted = torch.randn(image.shape, generator=generator).to(image)
        for step in range(count):
            time = torch.full((len(image),), step / count, device=image.device)
            seen = self.seen(painted, image, ball, words.to(image), time)
            painted = painted + predict(seen) / count
        return torch.where(ball > 0, painted.clamp(-1, 1), image)

    def validate(self, predict, store) -> dict:
        """Return the mean squared error of nodules painted again from their descriptions."""
        errors = [
            ((made - image).square() * ball).sum() / ball.sum()
            for _, image, ball, made in self.repaint(predict, store, words_of(store.columns))
        ]
        return {"loss": float(torch.stack(errors).mean())}

    def repaint(self, predict, store, described):
        """Yield, in batches: rows, images, balls, and the images with new nodules as described."""
        generator = torch.Generator().manual_seed(self.plan.get("seed", 0))
        for number, (_, image, *_) in enumerate(middle_crops(store, self.settings)):
            rows = slice(number * BATCH, (number + 1) * BATCH)
            made = self.paint(predict, image, described[rows], generator)
            yield rows, image.cpu(), balls(described[rows], image.shape[2:]), made.cpu()

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return the middle of each training nodule's image, to find copies of them later."""
        crops = middle_crops(stores[0], self.settings)
        seen = torch.cat([middle_of(image.cpu()) for _, image, *_ in crops])
        return {"known": {"sample_id": stores[0].sample_id, "pixels": seen.half()}}, {}

    def score(self, predict, store, model: dict) -> pd.DataFrame:
        """Return one row per nodule as it is, and one as painted in its place.

        That has the same diameter and what was said of another nodule. Else, the words that go
        with size and surroundings would be read back even if they were ignored.
        """
        rows, known, words = [], model["known"], words_of(store.columns)
        generator, asked = torch.Generator().manual_seed(model["seed"]), words.clone()
        asked[:, 1:] = words[torch.randperm(len(words), generator=generator), 1:]
        for part, image, ball, made in self.repaint(predict, store, asked):
            names = store.sample_id[part]
            for subject, shown, said in ((REAL, image, words), (GENERATED, made, asked)):
                outline = (shown > OPAQUE) & (ball > 0)
                found = np.full((len(image), len(WORDS)), np.nan)
                found[:, 0] = 2 * (3 * outline.sum((1, 2, 3, 4)) / 4 / np.pi) ** (1 / 3)
                if self.judge:
                    found[:, 1:] = self.judge(shown, outline[:, 0])[:, ROWS]
                likeness, nearest = most_alike(middle_of(shown), known["pixels"].float())
                slices = shown[:, :, shown.shape[2] // 2].mean(1)
                rows.append(pd.DataFrame({
                    "sample_id": names, "subject": subject, "likeness": likeness.numpy(),
                    "nearest_id": [known["sample_id"][k] for k in nearest.tolist()],
                    "said": said[part].double().numpy().round(4).tolist(),
                    "found": found.round(4).tolist(),
                    "num_rows": slices.shape[1], "num_columns": slices.shape[2],
                    "pixels": ((slices.flatten(1) + 1) / 2).double().numpy().round(3).tolist(),
                }))  # fmt: skip
        return pd.concat(rows, ignore_index=True)

    def summarize(self, scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
        """Return all nodules, and how well each word of their descriptions is read back."""
        rows = []
        for subject, part in scores.groupby("subject", sort=False):
            weights = weights_of(part["patient_id"], resamples=resamples, seed=seed)
            said, found = (np.stack(part[name]) for name in ("said", "found"))
            for k, word in enumerate(WORDS):
                row = {"subject": subject, "word": word}
                if k == 0:  # it correlates in any case, because the ball to paint depends on it
                    rows.append({**row, "error_mm": np.abs(found[:, k] - said[:, k]).mean()})
                elif np.isfinite(found[:, k]).all():
                    rows.append({**row, **ends_of(correlation(found[:, k], said[:, k], weights))})
        shared = scores[["experiment", "data_kind"]].iloc[0]
        counts = {"num_nodules": scores["sample_id"].nunique()}
        return {
            "generated_nodules": scores,
            "generated_summary": pd.DataFrame(rows, columns=MEASURES).assign(**shared, **counts),
        }


def words_of(columns: dict) -> torch.Tensor:
    """Return the descriptions: float32 (n, words), with the readers' mean ratings."""
    ratings = columns["ratings"][:, ROWS].float().nanmean(2)
    return torch.cat([columns["diameter_mm"].float()[:, None], ratings], 1)


def scaled(words):
    """Return descriptions as numbers of about -1 to 1; the diameter as its logarithm."""
    return torch.cat([(words[:, :1] / 10).log(), (words[:, 1:] - 3) / 2], 1)


def balls(words, shape) -> torch.Tensor:
    """Return which voxels of the crops may change: float32 (n, 1, z, y, x)."""
    # At least one voxel of the image stays on each side.
    radius = ((ROOM * words[:, 0] + RIM_MM) / 2).clamp(max=min(shape) / 2 - 1)
    axes = [torch.arange(side, device=words.device) - (side - 1) / 2 for side in shape]
    square = sum(axis.square() for axis in torch.meshgrid(*axes, indexing="ij"))
    return (square <= radius.reshape(-1, 1, 1, 1, 1).square()).float()


def middle_of(image) -> torch.Tensor:
    """Return the middle half of each image in coarse pixels, (n, z, y, x), without its mean."""
    z, y, x = (slice(side // 4, -(side // 4)) for side in image.shape[2:])
    found = torch.nn.functional.avg_pool3d(image[:, 0, z, y, x], 2)
    return found - found.mean((1, 2, 3), keepdim=True)


def most_alike(pixels, known) -> tuple:
    """Return each image's highest correlation with a known one or its mirror images, and which."""
    unit, found = torch.nn.functional.normalize(known.flatten(1)), []
    for number in range(8):
        mirrored = pixels.flip([axis + 1 for axis in range(3) if number >> axis & 1])
        found.append(torch.nn.functional.normalize(mirrored.flatten(1)) @ unit.T)
    return torch.stack(found).amax(0).max(1)
