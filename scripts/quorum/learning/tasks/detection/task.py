"""Learn where in a whole scan the nodules are.

The network predicts a heat map of nodule centres. It learns from crops of scans, and is applied to
a scan's lungs in one pass. The baseline is a blob detector, which learns nothing.
"""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

import numpy as np
import pandas as pd
import torch
from torch import Tensor, nn
from torch.nn.functional import avg_pool3d, binary_cross_entropy_with_logits

from quorum.chest.lungs import MARGIN_MM
from quorum.chest.peaks import find_peaks
from quorum.chest.rating_scales import TEXTURES
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.core.errors import InputError
from quorum.data.datasets import IS_CUBE, MIN_READERS, ONLY_TRAINED
from quorum.data.samples.shards import SampleSet
from quorum.images.geometry import Geometry, tight_box
from quorum.learning.networks import HasDetectionLoss
from quorum.learning.tasks.detection import DetectionConfig, measures
from quorum.learning.tasks.detection.calibration import DetectionCalibration, fit_calibration
from quorum.learning.tasks.detection.candidates import blob_map, heat_map
from quorum.learning.tasks.detection.froc import match_candidates
from quorum.learning.tasks.detection.targets import boxes_in_crops, heat_maps
from quorum.learning.tasks.detection.variations import LabelledCrop, vary_acquisition, vary_density
from quorum.learning.training.augmentation import denormalize, normalize
from quorum.learning.training.batches import BatchKey, BatchSpec, Stream, fixed_spec, random_spec
from quorum.learning.training.crops import CropBatch, crop_batch, read_crops
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store, Stores
from quorum.learning.training.task import AnyTask, Metrics, Monitor, Task, TrainingContext
from quorum.metrics.froc import froc

DETECTION_COLUMNS = ("nodules", "marked_by", "texture", "places", "origin_lps_mm", "direction")
"""The shards' columns that a detector needs."""

# ASSUME: two thirds of the crops are centred near a nodule, the others anywhere in the lungs.
_NODULE_CROP_SHARE = 2 / 3
# ASSUME: if there are cubes, half of the crops are of these, and the others of whole lungs.
_CUBE_CROP_SHARE = 0.5
# How far a crop's centre may be from there, as a share of the crop's size.
_MAX_CROP_OFFSET = 0.4
# ASSUME: a nodule that isn't solid is three times as likely to be chosen, as they are rare.
_SUBSOLID_WEIGHT = 3
# ASSUME: large nodules are rare and matter most, so within this range, a cube is chosen in
# proportion to its nodule's diameter (chosen after LIDC-IDRI-0002's ground glass was missed).
_WEIGHTED_DIAMETERS_MM = (8, 24)
# A nodule whose mean rating of texture is lower isn't solid.
SUBSOLID_BELOW = TEXTURES.edges[-1]
# ASSUME: this many scans are enough to choose between weights.
_NUM_VALIDATION_SCANS = 12
# ASSUME: background has less heat than this, which is about that at a nodule's surface.
_MIN_HIT_HEAT = math.exp(-2)
# ASSUME: a nodule weighs as much as 50 voxels, whatever its size (choice).
_NODULE_WEIGHT = 50
# Decompressing a crop takes as long as learning from it. This holds 20 lungs at 1 mm.
_CACHE_BYTES = 2_000_000_000


class DetectionBatch(NamedTuple):
    """Crops with their targets. Those to be screened for false positives come last."""

    inputs: Tensor
    """float32 (batch, channels, z, y, x)."""
    is_valid: Tensor
    """Which voxels count: bool (batch, 1, z, y, x)."""
    boxes: Tensor
    """From `targets.boxes_in_crops`: (batch, nodules, 6), on the CPU."""


class SearchedImage(NamedTuple):
    """The part of a sample in which nodules are looked for."""

    inputs: Tensor
    """float32 (1, channels, z, y, x)."""
    lungs: BoolArray
    """(z, y, x)."""
    is_valid: BoolArray
    """Which voxels count: (z, y, x)."""
    start_vox: IntArray
    """Its first voxel in the sample."""


class DetectionTask(Task[DetectionBatch, DetectionCalibration]):
    """One output, the logits of the heat map.

    The samples are scans. Their masks are the lungs, and the column `nodules` holds a box for each
    nodule. Nodules that too few readers saw are neither learned nor counted. Some samples may be
    cubes around single nodules instead (`IS_CUBE`). Then these supply the nodules, and the scans
    the false positives.
    """

    columns: tuple[str, ...] = DETECTION_COLUMNS
    monitor = Monitor("cpm", "max")

    @property
    def config(self) -> DetectionConfig:
        """The task's own settings."""
        assert isinstance(self.settings.task, DetectionConfig)
        return self.settings.task

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return all `indices`, after checking that their scans have nodules.

        It also records the spacing in `self.run`.

        Raises:
            InputError: If none of them has the box of a nodule, or all are cubes.
        """
        if "nodules" not in samples.columns or np.isnan(samples.columns["nodules"][indices]).all():
            raise InputError(
                f"{part_name} has no nodule to detect, so the detector can't be trained or scored",
                "scans with annotated nodules in every fold",
                "lower split_patients.num_folds in your config file, or choose a data set with "
                "boxes around nodules",
            )
        self.run = self.run.replace(spacing_zyx_mm=samples.spacing_zyx_mm)
        if IS_CUBE.name in samples.columns:
            if samples.columns[IS_CUBE.name][indices].all():
                expected = (
                    "whole CT scans in every fold, in which the detector's false positives can "
                    "be counted"
                )
                raise InputError(
                    f"{part_name} has no whole scan, only small crops around nodules",
                    expected,
                    "lower split_patients.num_folds in your config file, so that each fold gets "
                    "more scans",
                )
            self.columns = (*DETECTION_COLUMNS, IS_CUBE.name, ONLY_TRAINED.name)
            samples.cache_bytes = _CACHE_BYTES
        return indices

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return a random batch spec of two kinds of crops, one after the other.

        The first `batch_size` are near nodules, or anywhere in the lungs. The next `screened_crops`
        are anywhere in the lungs, to be searched for false positives.
        """
        generator = key.rng(Stream.NODULES)
        spec = random_spec(store, self._choose_samples(store, key), self.settings, key)
        is_cube = which_are_cubes(store)
        crop = np.array(self.settings.train_crop_vox)
        for row, sample in enumerate(spec.sample.tolist()):
            if is_cube[sample]:
                low, high = store.columns["coverage_box"][sample].numpy().reshape(2, 3)
                start = generator.integers(low, np.maximum(low, high - crop), endpoint=True)
            else:
                is_background = is_cube.any() or row >= self.settings.batch_size
                nodule_share = 0 if is_background else _NODULE_CROP_SHARE
                box = _choose_box(store, sample, generator, nodule_share)
                offset = generator.uniform(-_MAX_CROP_OFFSET, _MAX_CROP_OFFSET, 3) * crop
                center = (box[:3] + box[3:]) / 2 + offset
                start = np.rint(center - crop / 2).astype(int)
            # A crop may reach as far from a scan's centre as the largest scan does.
            lowest = -((store.shape_vox - store.columns["size_vox"][sample].numpy()) // 2)
            spec.start[row] = torch.from_numpy(start.clip(lowest, lowest + store.shape_vox - crop))
        return spec

    def make_batch(self, store: Store, spec: BatchSpec) -> DetectionBatch:
        """Return the crops of a batch, with their nodules' boxes."""
        crop_vox = self.settings.train_crop_vox
        crops = crop_batch(store, spec, crop_vox, self.settings)
        scan_boxes = counted_boxes(store, spec.sample)
        boxes = boxes_in_crops(scan_boxes, spec.start, spec.is_flipped, crop_vox)
        if self.config.varies_crops:
            return self._vary(crops, boxes, np.random.default_rng(spec.noise_seed))
        return DetectionBatch(crops.inputs, crops.is_valid[:, None], boxes)

    def loss(self, trainer: TrainingContext, batch: DetectionBatch) -> Tensor:
        """Return the focal loss, or the network's own."""
        if self.config.screened_crops:
            # Screened crops have few nodules, and mustn't enter the statistics of batch norm.
            with evaluation_mode(trainer.network):
                batch = self.keep_hardest(trainer.speed.predictor(trainer.network), batch)
        if isinstance(trainer.network, HasDetectionLoss):
            with trainer.speed.autocast():
                inputs = batch.inputs.contiguous(memory_format=trainer.speed.memory_format())
                return trainer.network.detection_loss(inputs, batch.boxes, batch.is_valid)

        logits = trainer.predict(batch.inputs)
        targets = heat_maps(batch.boxes, self.settings.train_crop_vox).to(logits.device)
        heat, normalised_heat = targets.chunk(2, 1)
        cross_entropy = binary_cross_entropy_with_logits(logits, heat, reduction="none")
        focal_loss = cross_entropy * (heat - logits.sigmoid()) ** 2
        # Background weighs 1 per voxel, and each nodule `_NODULE_WEIGHT` in all, whatever its size.
        voxel_weights = 1 - heat + _NODULE_WEIGHT * normalised_heat
        return (focal_loss * voxel_weights * batch.is_valid).sum() / len(heat)

    def keep_hardest(self, predict: Predict, batch: DetectionBatch) -> DetectionBatch:
        """Return the batch with only the hardest of its screened crops (hard example mining).

        The first `batch_size` crops always stay. Of the others, the `mined_crops` stay in which the
        network's highest logit on the background is highest.
        """
        batch_size = self.settings.batch_size
        with torch.no_grad():
            logits = predict(batch.inputs[batch_size:])
        heat = heat_maps(batch.boxes[batch_size:], self.settings.train_crop_vox)[:, :1]
        is_background = batch.is_valid[batch_size:] & (heat < _MIN_HIT_HEAT).to(logits.device)
        stride = self.settings.network.output_stride
        is_background = is_background[..., ::stride, ::stride, ::stride]
        worst_logits = logits.masked_fill(~is_background, -torch.inf).flatten(1).amax(dim=1)
        hardest = batch_size + worst_logits.topk(self.config.mined_crops).indices
        rows = [*range(batch_size), *hardest.tolist()]
        return DetectionBatch(*(field[rows] for field in batch))

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the CPM on a few scans: the mean sensitivity at LUNA16's rates."""
        rows = self.detect(predict, _first_scans(store))
        matches = match_candidates(measures.as_luna16(rows, "network"))
        cpm = froc(matches, resamples=0, seed=0)["sensitivity"].mean()
        # These samples may have no nodule, or no whole scan.
        return {"cpm": float(np.nan_to_num(cpm))}

    def calibration_type(self) -> type[DetectionCalibration]:
        """Return the class of what `calibrate` returns."""
        return DetectionCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> DetectionCalibration:
        """Return the calibration for reading scans; the default without a validation fold.

        Training scans won't do: there, the network's candidates are right too often.
        """
        if not self.settings.has_validation_fold or self.run.fold == self.run.num_folds:
            return DetectionCalibration()
        rows = self.detect(predict, _first_scans(stores.validation))
        return fit_calibration(match_candidates(measures.as_luna16(rows, "network")))

    def score(
        self, predict: Predict, store: Store, calibration: DetectionCalibration
    ) -> pd.DataFrame:
        """Return one row per nodule, and per uncalibrated candidate of network and baseline."""
        return self.detect(predict, store, with_baseline=True)

    def summarize(
        self, scores: pd.DataFrame, *, resamples: int, seed: int
    ) -> dict[str, pd.DataFrame]:
        """Return the tables of `measures.summarize`."""
        return measures.summarize(scores, resamples=resamples, seed=seed)

    def detect(
        self, predict: Predict, store: Store, *, with_baseline: bool = False
    ) -> pd.DataFrame:
        """Return one row per nodule and per candidate of all samples in a store."""
        tables = []
        for index in range(len(store)):
            scan = store.part(index, index + 1)
            tables.append(self._nodule_rows(scan))
            tables += self._candidate_rows(predict, scan, with_baseline)
        return pd.concat(tables, ignore_index=True)

    def searched_image(self, scan: Store) -> SearchedImage:
        """Return the box around the lungs of a store's only sample."""
        low, high = scan.columns["coverage_box"][0].numpy().reshape(2, 3)
        size_vox = (high - low).tolist()
        loaded, spec = read_crops(scan, fixed_spec([0], low), size_vox)
        whole = crop_batch(loaded, spec, size_vox, self.settings)
        # For scans, the label map holds the lungs.
        lungs = whole.labels.values[0].cpu().numpy() > 0
        z, y, x = tight_box(lungs, margin=math.ceil(MARGIN_MM / min(self.run.spacing_zyx_mm)))
        return SearchedImage(
            inputs=whole.inputs[:, :, z, y, x],
            lungs=lungs[z, y, x],
            is_valid=whole.is_valid[0, z, y, x].cpu().numpy(),
            start_vox=low + np.array([z.start, y.start, x.start]),
        )

    def _choose_samples(self, store: Store, key: BatchKey) -> IntArray:
        """Return the rows of a store that the crops of `sample_batch` are cut from; cubes first."""
        num_crops = self.settings.batch_size + self.config.screened_crops
        is_cube = which_are_cubes(store)
        if not is_cube.any():
            return self.sampler(store, num_crops, key)
        rng = key.rng(Stream.LOCATIONS)
        num_cubes = math.ceil(_CUBE_CROP_SHARE * self.settings.batch_size)
        weights = is_cube * nodule_weights(store, self.run.spacing_zyx_mm[0])[:, 0]
        cubes = rng.choice(len(store), num_cubes, p=weights / weights.sum())
        scans = rng.choice(np.flatnonzero(~is_cube), num_crops - num_cubes)
        return np.concatenate([cubes, scans])

    def _vary(self, crops: CropBatch, boxes: Tensor, rng: np.random.Generator) -> DetectionBatch:
        """Return the crops as if they were of other patients and scanners."""
        window = self.settings.first_window
        images_hu = denormalize(crops.inputs[:, 0], window).cpu().numpy()
        varied = []
        for row, is_valid in enumerate(crops.is_valid.cpu().numpy()):
            crop = LabelledCrop(vary_density(images_hu[row], rng), is_valid, boxes[row].numpy())
            varied.append(vary_acquisition(crop, rng))
        hu, are_valid, boxes = (
            torch.from_numpy(np.stack(field)) for field in zip(*varied, strict=True)
        )
        device = crops.inputs.device
        inputs = normalize(hu[:, None], window)
        return DetectionBatch(inputs.to(device), are_valid[:, None].to(device), boxes)

    def _nodule_rows(self, scan: Store) -> pd.DataFrame:
        """Return a row per known nodule of a store's only scan. Boxes are z0 y0 x0 z1 y1 x1."""
        boxes = scan.columns["nodules"][0].numpy()
        is_nodule = np.isfinite(boxes[:, 0])  # rows of nan are padding
        low = boxes[is_nodule, :3]
        high = boxes[is_nodule, 3:]
        centers_vox = (low + high - 1) / 2  # `high` is exclusive
        return self._rows_at(scan, centers_vox, "nodule").assign(
            diameter_mm=((high - low) * self.run.spacing_zyx_mm).mean(1),
            num_readers=scan.columns["marked_by"][0].numpy()[is_nodule],
            texture=scan.columns["texture"][0].numpy()[is_nodule],
        )

    def _candidate_rows(
        self, predict: Predict, scan: Store, with_baseline: bool
    ) -> list[pd.DataFrame]:
        """Return each detector's table of candidates in the lungs of a store's only sample."""
        inputs, lungs, _, start_vox = self.searched_image(scan)
        stride = self.settings.network.output_stride
        maps = {"network": heat_map(predict, inputs, self.settings.network)}
        if with_baseline:
            image_hu = denormalize(inputs[:, 0].cpu(), self.settings.first_window)
            coarse_hu = avg_pool3d(image_hu, stride, ceil_mode=True)[0].numpy()
            maps["blobs"] = blob_map(coarse_hu, [stride * mm for mm in self.run.spacing_zyx_mm])

        map_origin_vox = start_vox + (stride - 1) / 2
        tables = []
        for subject, heat in maps.items():
            peaks = find_peaks(heat, lungs[::stride, ::stride, ::stride])
            rows = self._rows_at(scan, map_origin_vox + stride * peaks.centers_vox, subject)
            tables.append(rows.assign(probability=peaks.probabilities))
        return tables

    def _rows_at(self, scan: Store, centers_vox: FloatArray, subject: str) -> pd.DataFrame:
        """Return one row for each point (n, 3) of a scan, with its position in the patient."""
        geometry = Geometry.regular(
            scan.shape_vox,
            self.run.spacing_zyx_mm,
            scan.columns["origin_lps_mm"][0].numpy(),
            scan.columns["direction"][0].numpy().reshape(3, 3),
        )
        centers_mm = np.reshape([geometry.index_to_lps(center) for center in centers_vox], (-1, 3))
        rows = pd.DataFrame(centers_mm, columns=measures.COORDINATES_MM)
        return rows.assign(
            sample_id=scan.sample_id[0], subject=subject, is_cube=which_are_cubes(scan)[0]
        )


def create(run: RunSpec, config: DetectionConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return DetectionTask(run)


def _choose_box(
    store: Store, sample: int, generator: np.random.Generator, nodule_share: float
) -> FloatArray:
    """Return a random box (6,) of a scan, to centre a crop on.

    With the probability `nodule_share`, it is a nodule's box, if the scan has any; subsolid nodules
    are favoured. Otherwise it is one of the column `places`: boxes of single voxels in the lungs.
    In both columns, rows of nan are padding.
    """
    boxes = counted_boxes(store, sample).numpy()
    is_nodule = np.isfinite(boxes[:, 0])
    if generator.random() < nodule_share and is_nodule.any():
        weights = _texture_weights(store.columns["texture"][sample]) * is_nodule
    else:
        boxes = store.columns["places"][sample].numpy()
        weights = np.isfinite(boxes[:, 0]).astype(int)
    box: FloatArray = boxes[generator.choice(len(boxes), p=weights / weights.sum())]
    return box


def counted_boxes(store: Store, samples: int | Tensor) -> Tensor:
    """Return the boxes of the nodules that enough readers saw, with nan in place of the others.

    The result is (box, 6) for one sample, and (batch, box, 6) for several.
    """
    is_doubtful = store.columns["marked_by"][samples] < MIN_READERS
    return store.columns["nodules"][samples].masked_fill(is_doubtful[..., None], torch.nan)


def nodule_weights(store: Store, slice_spacing_mm: float) -> FloatArray:
    """Return each nodule's sampling weight, (sample, box): higher for large and subsolid ones."""
    boxes = store.columns["nodules"].nan_to_num().numpy()
    diameters_mm = (boxes[..., 3] - boxes[..., 0]) * slice_spacing_mm
    size_weights: FloatArray = diameters_mm.clip(*_WEIGHTED_DIAMETERS_MM)
    weights: FloatArray = size_weights * _texture_weights(store.columns["texture"])
    return weights


def _texture_weights(textures: Tensor) -> IntArray:
    return np.where(textures.numpy() < SUBSOLID_BELOW, _SUBSOLID_WEIGHT, 1)


def which_are_cubes(store: Store) -> BoolArray:
    """Return whether each sample is a cube around one nodule, not a whole scan."""
    return store.columns.get(IS_CUBE.name, torch.zeros(len(store))).numpy() > 0


@contextmanager
def evaluation_mode(network: nn.Module) -> Iterator[None]:
    """Put a network into evaluation mode, and then each layer back: frozen ones stay frozen."""
    was_training = {layer: layer.training for layer in network.modules()}
    network.eval()
    try:
        yield
    finally:
        for layer, is_training in was_training.items():
            layer.training = is_training


def _first_scans(store: Store) -> Store:
    """Return a store's first samples, with up to `_NUM_VALIDATION_SCANS` whole scans."""
    num_scans_so_far = np.cumsum(~which_are_cubes(store))
    return store.part(0, int(np.sum(num_scans_so_far <= _NUM_VALIDATION_SCANS)))
