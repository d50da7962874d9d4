r"""Measure how well a segmenter of whole images fits a few of its own training cases.

Example:
    python scripts/evaluate/measure_fit.py \
        --model results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --consensus-files results/build_consensus/*.h5 \
        --out-fit out/fit.csv \
        --out-predictions out/predictions.h5
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import torch

from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import TRAINING_PART, run_samples
from quorum.learning.planning.fingerprint import spread_out
from quorum.learning.training.model_files import load_model
from quorum.results.evaluation.structure_scores import dice_by_structure, f1_by_class
from quorum.results.prediction.predict import WholeImageSegmenter
from quorum.results.prediction.prediction_files import PredictionAttributes, PredictionsWriter

# ASSUME: three cases with a structure show whether it was learned. Of small images, up to twelve
# are predicted, as long as they have no more voxels together than one small CT (choice).
_MIN_CASES = 3
_MAX_CASES = 12
_AFFORDABLE_VOX = 4_000_000


@step
def measure_fit(
    *,
    model: Path,
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    out_fit: Path,
    out_predictions: Path,
    threads: int = 1,
) -> None:
    """Measure how well a segmenter of whole images fits a few of its own training cases.

    The fit is the Dice on the masks' own grids, after post-processing; for instances and boxes, it
    is the F1 of their objects. It isn't a score, because the model has learned from these cases.
    But a low fit shows that a structure wasn't learned.

    Args:
        model: A run's `model.pt`.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        consensus_files: Their consensus, from build_consensus.
        out_fit: Table `training_fit` to write.
        out_predictions: HDF5 file to write, with the model's masks of these cases.
        threads: Number of threads.

    Raises:
        InputError: If the model isn't a segmenter for this kind of images.
    """
    torch.set_num_threads(threads)
    samples = open_shards(shards, consensus_files)
    trained = load_model(model, "segmentation")
    trained.check_data_kind(samples.data_kind)
    run = trained.run
    if not (samples.is_whole and list(run.structures) == samples.structures):
        raise InputError(
            f"the model {model} can't be scored on its own training cases: it doesn't segment "
            "whole images, or it segments other structures than those labelled in --shards",
            "a model that segments whole images, and the preprocessed images (HDF5 shards) that "
            "it was trained on",
            "take --model and --shards from the same results folder",
        )
    parts = run_samples(
        samples,
        read_table(splits, "splits"),
        run.settings,
        fold=run.fold,
        num_folds=run.num_folds,
        seed=run.seed,
        select=trained.create_task().select,
    )
    cases = _choose_cases(samples, parts.train)

    segmenter = WholeImageSegmenter([trained], samples)
    attributes = PredictionAttributes(
        experiment=run.experiment.name,
        fold=run.fold,
        seed=run.seed,
        part=TRAINING_PART,
        data_kind=samples.data_kind,
        method=run.settings.method,
        made_by=current_provenance(),
        threshold=segmenter.threshold,
    )
    rows: list[Row] = []
    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, samples, cases) as writer,
    ):
        for row, index in enumerate(progress(cases, "training cases")):
            native = samples.native_masks(index)
            predicted = segmenter.segment(index, native)
            writer.put_image(row, predicted.masks, probabilities=None)
            if run.legend.object_kind:
                writer.put_objects(row, predicted.objects)
                fits = f1_by_class(predicted.objects, samples, index)
            else:
                fits = dice_by_structure(
                    predicted.masks, run.structures, samples, index, run.consensus
                )
            rows += [
                {
                    **run.id_columns,
                    "data_kind": run.data_kind,
                    "sample_id": str(samples.sample_id[index]),
                    "structure": structure,
                    "fit": fit,
                }
                for structure, fit in fits.items()
            ]
    write_table(rows, out_fit, "training_fit")
    dropped = {"not needed": len(parts.train) - len(cases)}
    log_counts("training cases", came_in=len(parts.train), dropped=dropped, went_out=len(cases))


def _choose_cases(samples: SampleSet, training: Sequence[int]) -> list[int]:
    """Return a few cases that show every structure, preferring full masks to sparse ones."""
    has_structure = samples.columns["structure_vox"] > 0
    labelled = sorted((k for k in training if has_structure[k].any()), key=samples.stable_id)
    full = [index for index in labelled if not samples.is_sparse[index]]
    mean_vox = samples.size_vox[training].prod(axis=1, dtype=float).mean()
    num_cases = int(np.clip(_AFFORDABLE_VOX // mean_vox, _MIN_CASES, _MAX_CASES))

    cases = spread_out(full or labelled, num_cases)
    for is_present in has_structure.T:
        pool = full if is_present[full].any() else labelled
        others = [index for index in pool if is_present[index] and index not in cases]
        num_missing = max(_MIN_CASES - int(is_present[cases].sum()), 0)
        cases += spread_out(others, num_missing)
    return cases


if __name__ == "__main__":
    run_step(measure_fit)
