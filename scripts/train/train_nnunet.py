r"""Train nnU-Net on the same samples and folds, and predict the held-out fold.

Example:
    python scripts/train/train_nnunet.py \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --python .venv-nnunet/bin/python \
        --folder out/nnunet \
        --experiment nnunet_small \
        --fold 0 \
        --num-folds 5 \
        --consensus majority \
        --nnunet '{}' \
        --prediction '{}' \
        --out-predictions out/predictions.h5 \
        --out-record out/record.json
"""

import json
import shutil
import time
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from typing import Annotated, NamedTuple

import numpy as np
import pandas as pd

from quorum.config.evaluation import PredictionConfig
from quorum.config.nnunet import NNUNET_VARIANTS, NnUNetConfig, NnUNetSchedule
from quorum.config.types import Consensus
from quorum.core.array_backend import ArrayBackend
from quorum.core.arrays import FloatArray, IntArray, paste
from quorum.core.command_line import json_flag, run_step
from quorum.core.errors import InputError, check_name
from quorum.core.files import atomic_file, write_text
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import read_table
from quorum.data.samples.clicks import click_points, crop_starts
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import RunParts, RunSamples, fold_name, run_parts, samples_of
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMapBuilder
from quorum.images.mask import Mask
from quorum.images.resampling import grid_weights, resample_all
from quorum.learning.baselines.nnunet_data import write_dataset
from quorum.learning.baselines.nnunet_inputs import (
    ImageWithGeometry,
    NativeInputs,
    SampleInputs,
    resample_probability,
)
from quorum.learning.baselines.nnunet_runner import (
    THRESHOLD,
    Output,
    Training,
    check_environment,
    choose_nnunet_device,
    raw_folder,
    run_job,
)
from quorum.learning.training.checkpoints import make_folder
from quorum.learning.training.monitoring import hardware_usage
from quorum.results.prediction.prediction_files import (
    NO_CLICKS,
    PredictedMask,
    PredictionAttributes,
    PredictionsWriter,
    can_store_probabilities,
)

# nnU-Net's sampling isn't seeded, so each fold has one run.
_SEED = 0
# ASSUME: with a reduced budget, patches of whole images are planned for 1 GB of GPU memory instead
# of nnU-Net's 8 GB, so that a CPU can train on them (choice).
_SMALL_MEMORY_GB = 1.0

_NNUNET_FLAG = json_flag(lambda block: NnUNetConfig.parse(block, "--nnunet"))
_PREDICTION_FLAG = json_flag(lambda block: PredictionConfig.parse(block, "--prediction"))


@step
def train_nnunet(
    *,
    splits: Path,
    shards: list[Path],
    nodules: Path | None = None,
    slices: list[Path] | None = None,
    contours: Path | None = None,
    root: Path | None = None,
    python: Path,
    folder: Path,
    out_predictions: Path,
    out_record: Path,
    experiment: str,
    fold: int,
    num_folds: int,
    has_validation_fold: bool = True,
    consensus: Consensus,
    crop_vox: tuple[int, int, int] | None = None,
    nnunet: Annotated[NnUNetConfig, _NNUNET_FLAG],
    prediction: Annotated[PredictionConfig, _PREDICTION_FLAG],
    threads: int = 1,
) -> None:
    """Train nnU-Net on the same samples and folds, and predict the held-out fold.

    Run k is scored on fold k, and trains on the same folds as in train_model.
    The inputs are our samples with the consensus as label or, for the `native` variants, the
    nodules' fields of view on their series' own grid (unevenly spaced slices are interpolated
    linearly to equal steps) with the consensus of the contours drawn there. Regions without data
    are cut off where a box can do so, and otherwise have nnU-Net's ignore label.
    The `small` variants have a reduced budget; the others nnU-Net's own schedule, 1000 epochs of
    250 batches of its planned size. Its sampling is not seeded.

    nnU-Net plans its own network (3d_fullres), spacing and anisotropy. It predicts the crop around
    each click, with as much of the cube on both sides as keeps the click in its place, and without
    post-processing. From native inputs, the probability is resampled linearly to the 1 mm crop.
    The mask is where the probability is at least one half. A small cut-out volume is the same image
    for every click, so nnU-Net's scores on cut-outs say nothing about imprecise clicks.

    Source: Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z (nnunetv2).

    Args:
        splits: Table `splits`.
        shards: HDF5 files of make_samples.
        nodules: Table `nodules`, for native inputs.
        slices: Tables `series_slices`, for native inputs.
        contours: Table `contours`, for native inputs.
        root: The folder that the slices' paths are relative to; by default the working directory.
        python: The Python of nnU-Net's own environment (make env-nnunet).
        folder: Where nnU-Net keeps its files. An interrupted job resumes from them, and a
            successful one deletes them.
        out_predictions: HDF5 file to write, like that of predict_samples.
        out_record: JSON file to write: budget, plan, parameters, time, versions.
        experiment: The variant: nnunet, nnunet_small, nnunet_native or nnunet_native_small.
        fold: The held-out fold, from 0.
        num_folds: The number of folds.
        has_validation_fold: Whether fold k + 1 is only validated on, and not trained on.
        consensus: How the readers' masks are combined.
        crop_vox: Size of the crop around a click, along z, y, x. Whole images need none.
        nnunet: The block `train_nnunet`, with the reduced budget.
        prediction: The block `predict_samples`: clicks and flips.
        threads: The number of threads.

    Raises:
        InputError: If nnU-Net isn't installed or fails, or native images are missing.
    """
    started_s = time.monotonic()
    check_name(experiment, list(NNUNET_VARIANTS), "variant of nnU-Net", "correct --experiment")
    input_kind, schedule = NNUNET_VARIANTS[experiment]
    check_environment(python)
    device = choose_nnunet_device(python)

    samples = open_shards(shards)
    if objects := samples.legend.object_kind:
        what = f"nnU-Net predicts plain masks, but this study has {objects}"
        raise InputError(what, "a study of masks", "remove the block train_nnunet")
    inputs = SampleInputs(samples, consensus)
    if input_kind == "native":
        inputs = _native_inputs(samples, consensus, nodules, slices, contours, root or Path())
    parts = run_parts(fold, num_folds, has_validation=has_validation_fold)
    chosen = _choose_samples(samples, read_table(splits, "splits"), parts)
    kind = _WholeImages(inputs) if samples.is_whole else _Cubes(inputs, prediction, crop_vox)
    training = _training(samples, chosen, schedule, nnunet, kind.small_memory_gb)

    digests = current_provenance()["input_sha256"]
    # The folder is named after all that determines the training, so only the same job resumes it.
    key = {**training, "consensus": consensus, "inputs": input_kind, "made_by": digests}
    job_folder = make_folder(folder, key)
    write_dataset(
        raw_folder(job_folder), inputs, list(dict.fromkeys(chosen.train + chosen.validate))
    )
    result = run_job(
        python,
        job_folder,
        training,
        chain.from_iterable(map(kind.images, progress(chosen.score, "samples to predict"))),
        flips=prediction.flips,
        threads=threads,
        device=device,
    )
    attributes = _file_attributes(experiment, fold, samples.data_kind)
    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, samples, chosen.score, kind.offsets_mm) as writer,
    ):
        outputs = result.outputs()
        for row, index in enumerate(progress(chosen.score, "samples")):
            kind.put(index, outputs, writer, row)

    record = {
        **result.plan,
        "experiment": experiment,
        "fold": fold,
        "seed": _SEED,
        "inputs": input_kind,
        "data_kind": samples.data_kind,
        "is_small_budget": schedule == "small",
        "epochs": training["epochs"],
        "iterations_per_epoch": training["iterations_per_epoch"],
        "flips": prediction.flips,
        "device": device,
        "duration_s": round(time.monotonic() - started_s, 1),
        "hardware": hardware_usage(uses_gpu=device == "cuda").to_dict(),
        "made_by": current_provenance(),
    }
    write_text(out_record, json.dumps(record, indent=1, sort_keys=True) + "\n")
    shutil.rmtree(job_folder)
    log_counts("samples", came_in=len(chosen.score), went_out=len(chosen.score))


class _Crop(NamedTuple):
    """The part of a cube that nnU-Net predicts for a click."""

    click: FloatArray
    """In voxels (z, y, x)."""
    box: IntArray
    """z0 y0 x0 z1 y1 x1, half-open."""

    def geometry_in(self, sample: Geometry) -> Geometry:
        """Return the part of a sample's grid that is in the box z0 y0 x0 z1 y1 x1."""
        return sample.part(list(zip(self.box[:3], self.box[3:], strict=True)))

    def with_context(self, shape_vox: tuple[int, int, int]) -> "_Crop":
        """Return the largest crop with the same centre that a cube of this shape holds."""
        starts, stops = self.box[:3], self.box[3:]
        margins = np.minimum(starts, shape_vox - stops)
        return _Crop(self.click, np.concatenate([starts - margins, stops + margins]))


class _Cubes:
    """nnU-Net predicts a crop around each click on a nodule."""

    small_memory_gb = None

    def __init__(
        self, inputs: SampleInputs, config: PredictionConfig, crop_vox: tuple[int, int, int] | None
    ) -> None:
        if crop_vox is None:
            what = "the samples are cubes, but there is no crop"
            raise InputError(what, "its size", "pass --crop-vox")
        self._inputs = inputs
        self._samples = inputs.samples
        self._crop_vox = crop_vox
        self.offsets_mm = config.click_offsets_mm

    def images(self, index: int) -> Iterator[ImageWithGeometry]:
        """Yield the image around each crop. nnU-Net would pad a bare crop with zeros."""
        image = self._inputs.image(index)
        for crop in self._crops(index):
            context = crop.with_context(self._samples.shape_vox)
            yield image.crop(context.geometry_in(self._samples.geometry(index)))

    def put(
        self, index: int, outputs: Iterator[Output], writer: PredictionsWriter, row: int
    ) -> None:
        """Store the next outputs, which are those for a nodule's `images`."""
        by_click = []
        for crop in self._crops(index):
            probabilities, geometry, _ = next(outputs)
            grid = crop.geometry_in(self._samples.geometry(index))
            values = resample_probability(probabilities[0], geometry, grid)
            probability = np.clip(values, 0, 1, dtype=np.float32)
            mask = probability >= THRESHOLD
            by_click.append(PredictedMask(crop.click, crop.box, mask, probability))
        writer.put_cube(row, by_click)

    def _crops(self, index: int) -> list[_Crop]:
        clicks = click_points(self._samples, index, offsets_mm=self.offsets_mm)
        starts = crop_starts(clicks, self._crop_vox, self._samples.shape_vox)
        boxes = np.concatenate([starts, starts + self._crop_vox], axis=1)
        return [_Crop(click, box) for click, box in zip(clicks, boxes, strict=True)]


class _WholeImages:
    """nnU-Net predicts all of an image that has data."""

    small_memory_gb = _SMALL_MEMORY_GB
    offsets_mm = NO_CLICKS

    def __init__(self, inputs: SampleInputs) -> None:
        self._inputs = inputs
        self._keeps_probabilities = can_store_probabilities(inputs.samples)

    def images(self, index: int) -> Iterator[ImageWithGeometry]:
        yield self._inputs.image(index)

    def put(
        self, index: int, outputs: Iterator[Output], writer: PredictionsWriter, row: int
    ) -> None:
        """Store the next output on the grid of its image's files."""
        in_box, _, rule = next(outputs)
        samples = self._inputs.samples
        stored = samples.geometry(index)
        grid = samples.prediction_grid(index)
        start = samples.coverage_box[index, :3]
        probabilities = paste(in_box, [0, *start], [len(in_box), *stored.shape]).astype(np.float32)
        builder = LabelMapBuilder(grid.shape, len(probabilities))
        for number, mask in rule.apply(probabilities, ArrayBackend(), grid_weights(stored, grid)):
            builder.add(Mask.of(mask), number)
        on_grid = (resample_all(each, stored, grid).clip(0, 1) for each in probabilities)
        writer.put_image(row, builder.build(), on_grid if self._keeps_probabilities else None)


def _file_attributes(experiment: str, fold: int, data_kind: str) -> PredictionAttributes:
    return PredictionAttributes(
        experiment=experiment,
        fold=fold,
        seed=_SEED,
        part=fold_name(fold),
        data_kind=data_kind,
        threshold=THRESHOLD,
        method="nnunet",
        made_by=current_provenance(),
    )


def _native_inputs(
    cubes: SampleSet,
    consensus: Consensus,
    nodules: Path | None,
    slices: list[Path] | None,
    contours: Path | None,
    root: Path,
) -> NativeInputs:
    """Return the nodules on their series' own grid; raise an InputError if a table is missing."""
    if nodules and slices and contours:
        return NativeInputs(
            cubes, consensus, nodules=nodules, slices=slices, contours=contours, root=root
        )
    tables = {"--nodules": nodules, "--slices": slices, "--contours": contours}
    absent = [flag for flag, paths in tables.items() if not paths]
    raise InputError(
        f"native inputs were requested without {' and '.join(absent)}",
        "the tables of images and contours",
        "pass them, or choose a variant that trains on cubes",
    )


def _choose_samples(samples: SampleSet, splits: pd.DataFrame, parts: RunParts) -> RunSamples:
    """Return the samples with a mask to train, validate and score on, and log their numbers."""

    def segmented_samples(role: str, names: list[str]) -> list[int]:
        # nnU-Net would treat an unlabelled structure as absent.
        is_usable = np.asarray(
            samples.drawn_by.any(axis=1) if role == "score" else samples.drawn_by.all(axis=1)
        )
        members = samples_of(samples, splits, names, is_training=role == "train")
        indices = [index for index in members if is_usable[index]]
        LOG.info("%s: %d samples (%s)", role, len(indices), ", ".join(names))
        return indices

    return RunSamples(
        train=segmented_samples("train", parts.train),
        validate=segmented_samples("validate", parts.validate),
        score=segmented_samples("score", parts.score),
    )


def _training(
    samples: SampleSet,
    chosen: RunSamples,
    schedule: NnUNetSchedule,
    budget: NnUNetConfig,
    small_memory_gb: float | None,
) -> Training:
    """Return what nnU-Net is trained on and for how long; 0 epochs mean its own schedule."""
    is_small = schedule == "small"
    return Training(
        split={
            "train": samples.sample_id[chosen.train].tolist(),
            "val": samples.sample_id[chosen.validate].tolist(),
        },
        epochs=budget.epochs if is_small else 0,
        iterations_per_epoch=budget.iterations_per_epoch,
        batch_size=budget.batch_size,
        memory_gb=small_memory_gb if is_small else None,
    )


if __name__ == "__main__":
    run_step(train_nnunet)
