r"""Train nnU-Net on the same samples and folds, and predict the held-out fold.

Example:
    python scripts/train/train_nnunet.py \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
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

import shutil
import time
from collections.abc import Sequence
from itertools import chain
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

from quorum.config.evaluation import PredictionConfig
from quorum.config.nnunet import NNUNET_VARIANTS, NnUNetConfig
from quorum.config.types import Consensus, KeepModels
from quorum.core.code_digest import code_digest
from quorum.core.errors import InputError, check_name
from quorum.core.files import atomic_file, write_text
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.store import ResultStore
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.leaks import read_run_splits
from quorum.data.splits.split import fold_name, run_parts
from quorum.learning.baselines.nnunet_data import write_dataset
from quorum.learning.baselines.nnunet_inputs import (
    NativeInputs,
    SampleInputs,
)
from quorum.learning.baselines.nnunet_runner import (
    THRESHOLD,
    check_environment,
    choose_nnunet_device,
    raw_folder,
    results_folder,
    run_job,
)
from quorum.learning.baselines.nnunet_training import choose_samples, plan_training
from quorum.learning.baselines.saved_nnunets import NnunetKey, find_nnunet, save_nnunet
from quorum.learning.training.checkpoints import make_folder
from quorum.learning.training.monitoring import hardware_usage
from quorum.learning.training.saved_models import RECORD, SavedRuns, read_raw_record, record_text
from quorum.results.export.results_folder import run_name
from quorum.results.prediction.nnunet_predictions import CubePredictions, WholeImagePredictions
from quorum.results.prediction.prediction_files import (
    PredictionAttributes,
    PredictionsWriter,
)

# nnU-Net's sampling isn't seeded, so each fold has one run.
_SEED = 0
_COSTS_OF_TRAINING = {"device", "duration_s", "hardware", "prediction_cpu_s"}

_NNUNET_FLAG = json_flag(lambda block: NnUNetConfig.parse(block, "--nnunet"))
_PREDICTION_FLAG = json_flag(lambda block: PredictionConfig.parse(block, "--prediction"))


@step
def train_nnunet(
    *,
    splits: Path,
    duplicates: Path | None = None,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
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
    saved_models: Path | None = None,
    keep_models: KeepModels = "auto",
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
        duplicates: Table `duplicates`. Those of held-out images aren't trained on.
        shards: HDF5 files of make_samples.
        consensus_files: Their consensus, from build_consensus.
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
        saved_models: The store's folder of models. If one was trained on the same samples
            with the same settings and code, it is used instead of training.
        keep_models: As for train_model.
        threads: The number of threads.

    Raises:
        InputError: If nnU-Net isn't installed or fails, or native images are missing.
    """
    started_s = time.monotonic()
    check_name(
        experiment, list(NNUNET_VARIANTS), "variant of nnU-Net", "pass a valid name as --experiment"
    )
    input_kind, schedule = NNUNET_VARIANTS[experiment]

    # Choose the images, the samples of each role, and the schedule.
    samples = open_shards(shards, consensus_files)
    if objects := samples.legend.object_kind:
        what = f"nnU-Net predicts plain masks, but your labels are {objects}"
        raise InputError(
            what,
            "labels for semantic segmentation, in which objects aren't told apart",
            "remove the block train_nnunet from your config file",
        )
    inputs = SampleInputs(samples, consensus)
    if input_kind == "native":
        inputs = _native_inputs(samples, consensus, nodules, slices, contours, root or Path())
    parts = run_parts(fold, num_folds, has_validation=has_validation_fold)
    chosen = choose_samples(samples, read_run_splits(splits, duplicates, fold), parts)
    predictions = (
        WholeImagePredictions(inputs)
        if samples.is_whole
        else CubePredictions(inputs, prediction, crop_vox)
    )
    training = plan_training(samples, chosen, schedule, nnunet, predictions.small_memory_gb)

    # Restore an equal run.
    key = NnunetKey.of(
        samples,
        chosen,
        variant=experiment,
        consensus=consensus,
        nnunet=nnunet,
        prediction=prediction,
        crop_vox=crop_vox,
    )
    code = code_digest(Path(__file__), "quorum.learning.baselines.nnunet_job")
    key = key.replace(code=code)
    runs = saved_models and SavedRuns(ResultStore(saved_models), experiment, run_name(fold, _SEED))
    saved = runs and find_nnunet(runs, key, samples.channels, keep_models=keep_models)
    if runs and saved and saved.key.prediction == key.prediction:
        saved.restore(out_predictions, out_record)
        save_nnunet(runs, out_predictions, out_record, saved.key, saved.results).keep_for(code)
        LOG.info("restored %s; to train anew, use --forcerun train_nnunet", saved.entry.folder)
        return

    # Write the data set in nnU-Net's format. With a saved model, nnU-Net will only predict.
    check_environment(python)
    device = choose_nnunet_device(python)
    # The folder is named after all that determines the training, so only the same job resumes it.
    job_folder = make_folder(folder, {**training, "inputs": input_kind, "digest": key.training})
    if saved:
        shutil.copytree(saved.results, results_folder(job_folder), dirs_exist_ok=True)
    write_dataset(
        raw_folder(job_folder), inputs, list(dict.fromkeys(chosen.train + chosen.validate))
    )

    # In its own environment, nnU-Net plans, trains, and predicts the held-out fold.
    result = run_job(
        python,
        job_folder,
        training,
        chain.from_iterable(map(predictions.images, progress(chosen.score, "samples to predict"))),
        flips=prediction.flips,
        threads=threads,
        device=device,
    )

    # Store the predictions on the samples' grids, and the record of the training.
    attributes = _file_attributes(experiment, fold, samples.data_kind)
    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(
            temporary, attributes, samples, chosen.score, predictions.offsets_mm
        ) as writer,
    ):
        outputs = result.outputs()
        for row, index in enumerate(progress(chosen.score, "samples")):
            predictions.put(index, outputs, writer, row)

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
    if saved:
        key = saved.key.replace(prediction=key.prediction)
        earlier = read_raw_record(saved.entry.folder / RECORD)
        record |= {name: earlier[name] for name in earlier.keys() & _COSTS_OF_TRAINING}
    write_text(out_record, record_text(record | {"key": key.to_dict()}))
    if runs:
        results = results_folder(job_folder)
        save_nnunet(runs, out_predictions, out_record, key, results).keep_for(code)
        runs.store.set_forced(runs.job, False)
    shutil.rmtree(job_folder)
    log_counts("samples", came_in=len(chosen.score), went_out=len(chosen.score))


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
        "nnU-Net is to train on native inputs (images at the scans' own resolution), but was "
        f"started without {' and '.join(absent)}",
        "the pipeline's tables of the nodules, their slices and their contours",
        "add those flags with the tables' paths, or pass an --experiment without `native` in its "
        "name",
    )


if __name__ == "__main__":
    run_step(train_nnunet)
