"""Learn to take a scan from low dose to full dose, and judge it by what that does to the reading.

A detector that was trained at full dose reads each held-out scan four times: at full dose, at low
dose, after the best Gaussian filter, and restored.
"""

import functools
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from scipy import ndimage
from torch import Tensor

from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet
from quorum.learning.tasks.detection.task import DETECTION_COLUMNS
from quorum.learning.tasks.segmentation.whole_images import foreground_voxels
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.batches import BatchKey, BatchSpec, Stream, clip_starts
from quorum.learning.training.crops import crop_batch
from quorum.learning.training.degradation import vary_degradation
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import MemoryStore, Store
from quorum.learning.training.task import AnyTask, Calibration, Metrics, Task, TrainingContext
from quorum.metrics.bootstrap import Bootstrap
from quorum.results.prediction.judge import load_judge
from quorum.results.prediction.loading import load_predictor
from quorum_low_dose.tasks.restoration import FILTERED, FULL, LOW, RESTORED, RestorationConfig
from quorum_low_dose.tasks.restoration.measures import summarize_doses
from quorum_low_dose.tasks.restoration.nodules import SuspicionRater, cut_nodules

_NUM_VALIDATION_SCANS = 4
_VARIED_SHARE = 0.5
_FILTER_SIGMAS_VOX = (0.3, 0.4, 0.5, 0.6, 0.8, 1, 1.5)
# What a scanner's 12 bits hold.
_MIN_HU = -1024
_MAX_HU = 3071


class RestorationBatch(NamedTuple):
    """Crops at both doses, from -1 to 1. All are float32 (batch, 1, z, y, x)."""

    low_dose: Tensor
    full_dose: Tensor
    counted: Tensor
    """1 where a voxel counts, else 0."""


class RestorationTask(Task[RestorationBatch, Calibration]):
    """One output: what to add to the image at low dose.

    Attributes:
        detect: Returns the rows of `DetectionTask.score` for a store. `load_judges` sets it.
        rater: Rates the suspicion of the nodules, if the experiment names a model for that.
    """

    arrays = ("image", "low_dose", "label_map", "coverage")
    columns = DETECTION_COLUMNS

    def __init__(self, run: RunSpec) -> None:
        super().__init__(run)
        self.detect: Callable[[Store], pd.DataFrame] | None = None
        self.rater: SuspicionRater | None = None

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return a random batch spec whose crops are centred anywhere in the lungs."""
        spec = super().sample_batch(store, key)
        generator = key.rng(Stream.LOCATIONS)
        crop = np.array(self.settings.train_crop_vox)
        for row, sample in enumerate(spec.sample.tolist()):
            center = generator.choice(foreground_voxels(store, sample))
            start = clip_starts(center - crop // 2, store.columns["size_vox"][sample].numpy(), crop)
            spec.start[row] = torch.from_numpy(start)
        return spec

    def make_batch(self, store: Store, spec: BatchSpec) -> RestorationBatch:
        """Return the crops of a batch at both doses; some have less noise than that, or more."""
        crops = crop_batch(store, spec, self.settings.train_crop_vox, self.settings)
        # `masks` holds all of the store's further arrays, so also the image at low dose.
        low_dose = normalize(crops.masks["low_dose"].float()[:, None], self.settings.first_window)
        low_dose = vary_degradation(low_dose, crops.inputs, _VARIED_SHARE, spec.noise_seed)
        return RestorationBatch(low_dose, crops.inputs, crops.is_valid[:, None].float())

    def loss(self, trainer: TrainingContext, batch: RestorationBatch) -> Tensor:
        """Return the mean absolute error, which keeps edges sharper than the squared one."""
        restored = batch.low_dose + trainer.predict(batch.low_dose)
        errors = (restored - batch.full_dose).abs()
        return (errors * batch.counted).sum() / batch.counted.sum().clamp(min=1)

    def restore(self, predict: Predict, image_hu: Tensor) -> Tensor:
        """Return the restored version of a whole low-dose scan; both are int16 (z, y, x) [HU]."""
        low_hu, high_hu = self.settings.first_window
        inputs = normalize(image_hu.float()[None, None], self.settings.first_window)
        # The network predicts a correction, on the scale where the HU window spans -1 to 1.
        change_hu = predict(inputs)[0, 0] * (high_hu - low_hu) / 2
        return (image_hu + change_hu).round().clamp(_MIN_HU, _MAX_HU).to(image_hu.dtype)

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the mean absolute error in the lungs of a few scans [HU]."""
        errors = []
        for index in range(min(len(store), _NUM_VALIDATION_SCANS)):
            scan = store.part(index, index + 1)
            errors.append(_error_hu(self.restore(predict, scan.arrays["low_dose"][0]), scan))
        return {"loss": float(torch.stack(errors).mean())}

    def load_judges(self, samples: SampleSet, judges: Sequence[Path], rater: Path | None) -> None:
        """Load the detector that held out the same fold, and the rating model, if any.

        Raises:
            InputError: If there is no such detector.
        """
        model = load_judge(judges, self.run, task="detection", equal_settings=("intensity_window",))
        detection = model.create_task()
        # The result isn't needed: `select` checks the scans, and records their spacing.
        detection.select(samples, list(range(len(samples))), "the samples")
        predict = load_predictor(model).predict
        self.detect = functools.partial(detection.score, predict, calibration=model.calibration)
        if rater is not None:
            self.rater = SuspicionRater(rater, samples.data_kind)

    def score(self, predict: Predict, store: Store, calibration: Calibration) -> pd.DataFrame:
        """Return the detector's candidates in each version of each scan, and the known nodules."""
        tables = []
        for index in range(len(store)):
            scan = store.part(index, index + 1)
            versions = {
                FULL: scan.arrays["image"][0, 0],
                LOW: scan.arrays["low_dose"][0],
                FILTERED: _best_filtered(scan),
                RESTORED: self.restore(predict, scan.arrays["low_dose"][0]),
            }
            for version, image_hu in versions.items():
                tables.append(self._read_version(scan, image_hu).assign(version=version))
        return pd.concat(tables, ignore_index=True)

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return what was found, erased and invented, at one false positive per scan."""
        return {"dose_summary": summarize_doses(scores, Bootstrap(resamples, seed))}

    def _read_version(self, scan: Store, image_hu: Tensor) -> pd.DataFrame:
        """Return the detector's rows for one version (z, y, x) of the only scan in a store.

        The rows of the known nodules also get their volume and suspicion in that version.
        """
        if self.detect is None:
            raise InputError(
                "the denoised scans are scored by how well nodules are detected in them, but no "
                "detector was given",
                "a nodule detector to apply to those scans",
                "set task.judge in the experiment's YAML file to the name of an experiment that "
                "trains a detector",
            )
        arrays = scan.arrays | {"image": image_hu[None, None]}
        rows = self.detect(MemoryStore(scan.sample_id, arrays, scan.columns, scan.shape_vox))
        rows["error_hu"] = float(_error_hu(image_hu, scan))

        boxes = scan.columns["nodules"][0].numpy()
        cubes = cut_nodules(image_hu.cpu().numpy(), boxes, self.run.spacing_zyx_mm)
        is_nodule = rows["subject"] == "nodule"
        rows.loc[is_nodule, "volume_mm3"] = cubes.volumes_mm3
        rows["suspicion"] = np.nan
        if self.rater is not None and is_nodule.any():
            rows.loc[is_nodule, "suspicion"] = self.rater(cubes)
        return rows


def create(run: RunSpec, config: RestorationConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return RestorationTask(run)


def _best_filtered(scan: Store) -> Tensor:
    """Return a store's only scan at low dose after a Gaussian filter: int16 (z, y, x) [HU].

    The filter's width is chosen with the full dose in view, which favours it over the network.
    """
    low_dose = scan.arrays["low_dose"][0]
    values = low_dose.float().cpu().numpy()
    filtered = (ndimage.gaussian_filter(values, sigma).round() for sigma in _FILTER_SIGMAS_VOX)
    images = (torch.from_numpy(image).to(low_dose) for image in filtered)
    return min(images, key=lambda image: float(_error_hu(image, scan)))


def _error_hu(image_hu: Tensor, scan: Store) -> Tensor:
    """Return the mean absolute error [HU] in the lungs, a scalar, of an image (z, y, x).

    It is compared with the image at full dose in `scan`, a store of one sample.
    """
    # In this data set, the readers' mask is that of the lungs.
    lungs = scan.arrays["label_map"][0] > 0
    return (image_hu - scan.arrays["image"][0, 0])[lungs].float().abs().mean()
