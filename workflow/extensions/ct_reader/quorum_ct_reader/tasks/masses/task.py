"""Learn to segment masses from lungs that have none: new ones are synthesized at each step."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from torch import Tensor
from torch.nn.functional import binary_cross_entropy_with_logits

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import InputError
from quorum.data.datasets import MARGIN_VOX
from quorum.data.samples.shards import SampleSet
from quorum.images.geometry import near_boxes
from quorum.learning.training.batches import BatchSpec
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import MemoryStore, Store
from quorum.learning.training.task import (
    AnyTask,
    Calibration,
    Metrics,
    Monitor,
    Task,
    TrainingContext,
)
from quorum_ct_reader.mass_components import MASS_THRESHOLD, mass_components
from quorum_ct_reader.tasks.masses import MassesConfig
from quorum_ct_reader.tasks.masses.segmentation import COARSENING, NUM_WINDOWS, in_windows, mass_map
from quorum_ct_reader.tasks.masses.synthesis import (
    Background,
    SyntheticCrop,
    make_background,
    synthesize_crop,
)

# ASSUME: a scan with a known lesion of 20 mm or more isn't learned from. Its border is unknown, and
# the few real tumours at hand are worth more as a test (choice).
MIN_TUMOUR_MM = 20.0
# ASSUME: cross-entropy weighs five times as much as the Dice loss, as few voxels are masses.
_CROSS_ENTROPY_WEIGHT = 5.0
_NUM_VALIDATION_SCANS = 12
_SCORED_CROPS_PER_SCAN = 8
# A background takes 7 MB.
_MAX_CACHED_BACKGROUNDS = 64


class MassBatch(NamedTuple):
    """Synthetic crops with their targets."""

    inputs: Tensor
    """float32 (batch, 2, z, y, x)."""
    mass_share: Tensor
    """float32 (batch, 1, z, y, x)."""
    is_known: Tensor
    """Which voxels count: bool (batch, 1, z, y, x)."""


def create(run: RunSpec, config: MassesConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return MassTask(run)


class _Lungs(NamedTuple):
    """A sample without its padding. All arrays are (z, y, x)."""

    image_hu: Array
    hulls: BoolArray
    is_known: BoolArray
    """Where it is covered, and there is no real nodule."""


class MassTask(Task[MassBatch, Calibration]):
    """One output: the logit that a voxel is in a mass.

    The samples are scans, as for the task `detection`. Their real nodules are ignored.
    """

    columns = ("nodules",)
    monitor = Monitor("dice", "max")

    def __init__(self, run: RunSpec) -> None:
        super().__init__(run)
        self._backgrounds: dict[str, Background] = {}

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the scans that have neither a large lesion nor pasted nodules, sorted by id.

        Sorting keeps the batches independent of which other samples there are, and of how the
        samples are divided into shards. The scans' spacing is recorded in `self.run`.

        Raises:
            InputError: If there is none.
        """
        usable = []
        if "nodules" in samples.columns:
            usable = [index for index in indices if is_usable_background(samples, index)]
        if not usable:
            raise InputError(
                "this model learns from synthetic tumours that are pasted into lungs, but "
                f"{part_name} has no scan to paste them into",
                f"a scan of whole lungs without a lesion of {MIN_TUMOUR_MM:.0f} mm or more",
                "lower split_patients.num_folds in your config file, or choose a data set with "
                "such scans",
            )
        self.run = self.run.replace(spacing_zyx_mm=samples.spacing_zyx_mm)
        return sorted(usable, key=lambda index: str(samples.sample_id[index]))

    def num_inputs(self) -> int:
        """Return one channel per window."""
        return NUM_WINDOWS

    def read_batch(self, store: Store, spec: BatchSpec) -> tuple[Store, BatchSpec]:
        """Return a store of new synthetic crops, and the spec that refers to it."""
        rng = np.random.default_rng(spec.noise_seed)
        rows = spec.sample.tolist()
        examples = [self._synthesize(store, row, rng) for row in rows]
        for index, is_flipped in enumerate(spec.is_flipped):
            axes = is_flipped.nonzero().flatten().tolist()
            examples[index] = SyntheticCrop(*(array.flip(axes) for array in examples[index]))
        crops = MemoryStore([store.sample_id[row] for row in rows], _stack(examples), columns={})
        return crops, replace(spec, sample=torch.arange(len(rows)))

    def make_batch(self, store: Store, spec: BatchSpec) -> MassBatch:
        """Return the crops that `read_batch` has synthesized."""
        inputs = in_windows(store.arrays["image_hu"], self.settings.first_window)
        return MassBatch(inputs, store.arrays["mass_share"], store.arrays["is_known"])

    def loss(self, trainer: TrainingContext, batch: MassBatch) -> Tensor:
        """Return the weighted cross-entropy plus the Dice loss of the whole batch."""
        logits = trainer.predict(batch.inputs)
        is_known = batch.is_known.float()
        cross_entropy = binary_cross_entropy_with_logits(logits, batch.mass_share, is_known)
        dice = _dice(logits.sigmoid() * is_known, batch.mass_share * is_known)
        return _CROSS_ENTROPY_WEIGHT * cross_entropy + 1 - dice

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the mean Dice with synthetic masses in a few scans."""
        rows = range(min(len(store), _NUM_VALIDATION_SCANS))
        return {"dice": float(np.mean([self._synthetic_dice(predict, store, row) for row in rows]))}

    def score(self, predict: Predict, store: Store, calibration: Calibration) -> pd.DataFrame:
        """Return one row per scan, with its Dice on synthetic masses and its false masses.

        The false masses are counted in the scan as it is, without synthetic ones.
        """
        return pd.DataFrame(
            {
                "sample_id": sample_id,
                "synthetic_dice": self._synthetic_dice(predict, store, row),
                "num_false_masses": self._count_false_masses(predict, store, row),
            }
            for row, sample_id in enumerate(store.sample_id)
        )

    def _synthesize(self, store: Store, row: int, rng: np.random.Generator) -> SyntheticCrop:
        """Return a random crop of a store's scan with synthetic masses; cache the scan."""
        sample_id = store.sample_id[row]
        background = self._backgrounds.get(sample_id) or make_background(*_read_lungs(store, row))
        if len(self._backgrounds) < _MAX_CACHED_BACKGROUNDS:
            self._backgrounds[sample_id] = background
        spacing_mm = COARSENING * self.run.spacing_mm
        return synthesize_crop(background, self.settings.train_crop_vox, spacing_mm, rng)

    def _synthetic_dice(self, predict: Predict, store: Store, row: int) -> float:
        """Return the Dice over some crops of a scan, with the same masses at each call."""
        rng = np.random.default_rng(row)
        crops = _stack([self._synthesize(store, row, rng) for _ in range(_SCORED_CROPS_PER_SCAN)])
        device = store.part(row, row + 1).arrays["image"].device
        logits = predict(in_windows(crops["image_hu"].to(device), self.settings.first_window)).cpu()
        is_predicted = (logits.sigmoid() > MASS_THRESHOLD) & crops["is_known"]
        is_mass = (crops["mass_share"] > 0.5) & crops["is_known"]
        return float(_dice(is_predicted, is_mass))

    def _count_false_masses(self, predict: Predict, store: Store, row: int) -> int:
        """Return the number of masses that the network finds in an unchanged scan.

        A mass isn't counted if at least half of it lies at real nodules or outside the coverage.
        """
        lungs = _read_lungs(store, row)
        device = store.part(row, row + 1).arrays["image"].device
        probability = mass_map(predict, torch.from_numpy(lungs.image_hu).to(device), self.settings)
        components = mass_components(probability, lungs.hulls, self.run.spacing_mm)
        return sum(bool(lungs.is_known[each.box][each.inside].mean() > 0.5) for each in components)


def is_usable_background(samples: SampleSet, index: int) -> bool:
    """Return whether a scan has neither pasted nodules nor a known lesion from `MIN_TUMOUR_MM`."""
    boxes = samples.columns["nodules"][index]
    diameters_mm = ((boxes[:, 3:] - boxes[:, :3]) * samples.spacing_zyx_mm).mean(axis=1)
    is_pasted = samples.columns["data_kind"][index] == "pasted"
    return not is_pasted and not (diameters_mm >= MIN_TUMOUR_MM).any()


def _read_lungs(store: Store, row: int) -> _Lungs:
    """Return the image and masks of a store's row, cut to the box that the scan covers."""
    scan = store.part(row, row + 1)
    image_hu = scan.arrays["image"][0, 0].cpu().numpy()
    # For scans, the label map holds the lungs' convex hulls.
    hulls = scan.arrays["label_map"][0].cpu().numpy() > 0
    is_covered = scan.arrays["coverage"][0].cpu().numpy() > 0
    boxes = scan.columns["nodules"][0].numpy()
    is_near_nodule = near_boxes(boxes[np.isfinite(boxes[:, 0])], image_hu.shape, MARGIN_VOX)
    lower, upper = scan.columns["coverage_box"][0].reshape(2, 3).tolist()
    box = tuple(map(slice, lower, upper))
    return _Lungs(image_hu[box], hulls[box], (is_covered & ~is_near_nodule)[box])


def _stack(examples: list[SyntheticCrop]) -> dict[str, Tensor]:
    """Return each field of some examples as one tensor (batch, 1, z, y, x), by its name."""
    by_field = zip(SyntheticCrop._fields, zip(*examples, strict=True), strict=True)
    return {name: torch.stack(arrays)[:, None] for name, arrays in by_field}


def _dice(predicted: Tensor, target: Tensor) -> Tensor:
    """Return the Dice of two soft or hard masks, with 1 added to numerator and denominator."""
    return (2 * (predicted * target).sum() + 1) / (predicted.sum() + target.sum() + 1)
