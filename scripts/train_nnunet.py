"""Train nnU-Net on the same samples and folds, and predict the held-out fold.

Reads
    --python  the Python of nnU-Net's own environment (make env-nnunet)
    --folder  nnU-Net's files, deleted after success
    --nodules, --slices, --contours, --root  only for native inputs
Writes
    --out-predictions  HDF5 (see scripts/quorum/prediction/prediction_files.py)
    --out-record       record.json: budget, plan, parameters, time, versions
Method
    Run k is scored on fold k, validates on fold k + 1 and trains on the others, as in train_model.
    --inputs cubes: the samples with the consensus as label. --inputs native: nodules' fields of
    view on the series' own grid (unevenly spaced slices are interpolated linearly to equal steps)
    with the consensus of the outlines drawn there; nnU-Net chooses spacing and anisotropy. Regions
    without data have nnU-Net's ignore label. nnU-Net plans its own network (3d_fullres). It
    predicts the crop around each click, with --flips averaged over mirrored axes as is its default,
    without post-processing; from native inputs, the probability is resampled linearly to the 1 mm
    crop. The mask is where the probability is at least one half.
    --epochs 0 is nnU-Net's own schedule (1000 epochs of 250 batches, with its planned batch size);
    any other number is a reduced budget. nnU-Net's sampling is not seeded.
Source
    Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z (nnunetv2).
"""

import json
import shutil
import time

import numpy as np

from quorum.baselines.nnunet_data import (
    check_environment,
    choose_nnunet_device,
    run_job,
    write_dataset,
)
from quorum.baselines.nnunet_inputs import NativeInputs, SampleInputs, to_grid
from quorum.cohort.split import run_parts, samples_of
from quorum.core.command import LOG, log_counts, make_parser, progress, provenance, run_command
from quorum.core.files import write_text, write_whole
from quorum.prediction.prediction_files import PredictionsWriter
from quorum.samples.clicks import click_points, crop_starts
from quorum.samples.series_masks import grid_of
from quorum.samples.shards import open_shards
from quorum.training import checkpoints
from quorum.training.records import hardware

HALF = 0.5
# ASSUME: with a reduced budget, patches of whole images are planned for 1 GB of GPU memory instead
# of nnU-Net's 8 GB, so that a CPU can train on them (choice).
SMALL_GB = 1.0


def places_of(samples, k: int, args) -> list:
    """Return where to predict in sample k: pairs of click and box z0 y0 x0 z1 y1 x1."""
    if samples.is_whole:  # one place, without a click
        size = samples.size_vox[k]
        start = (np.array(samples.shape_vox) - size) // 2
        return [(np.nan, np.concatenate([start, start + size]))]
    clicks = click_points(samples, k, offsets_mm=args.click_offsets_mm, seed=args.seed)
    starts = crop_starts(clicks, args.crop_vox, samples.shape_vox)
    boxes = np.concatenate([starts, starts + np.array(args.crop_vox)], axis=1)
    return list(zip(clicks, boxes, strict=True))


def pictures_of(inputs, chosen: list, args, geometries: list):
    """Yield the image at every place of the chosen samples, and add its geometry to the list."""
    for k in progress(chosen, "samples to predict"):
        whole, grid = inputs.picture(k), grid_of(inputs.samples, k)
        for _, box in places_of(inputs.samples, k, args):
            is_cut = not inputs.samples.is_whole
            picture = whole.cut(grid.part(np.reshape(box, (2, 3)).T)) if is_cut else whole
            geometries.append(picture.geometry)
            yield picture


def parse_args(argv):
    """Return the parsed flags."""
    reads = "splits shards+ nodules? slices=series_slices?+ contours?"
    flags = "python folder root= consensus experiment fold num-folds crop-vox? click-offsets-mm+"
    flags += " flips seed epochs iterations-per-epoch batch-size=2 threads=1"
    parser = make_parser(__doc__, flags, reads=reads, outputs="predictions record")
    parser.add_argument("--inputs", choices=("cubes", "native"), default="cubes", help="see Method")
    return parser.parse_args(argv)


def write_predictions(args, samples, chosen: list, answers):
    """Write nnU-Net's predictions on the samples' grids, in the format of predict_samples.

    `chosen` are the samples' indices; `answers` yields the probabilities (structure, z, y, x) at
    all places, sample by sample, with their geometry.
    """
    attributes = {"experiment": args.experiment, "fold": args.fold, "seed": 0}
    attributes |= {"part": f"fold{args.fold}", "data_kind": samples.data_kind, "threshold": HALF}
    attributes |= {"method": "nnunet", "made_by": provenance(__file__, args)}
    outlines = {"structures": samples.structures, "cube_vox": samples.shape_vox}
    outlines["sample_id"] = [str(samples.sample_id[k]) for k in chosen]
    if not samples.is_whole:
        outlines["offsets_mm"] = args.click_offsets_mm
    with (
        write_whole(args.out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, **outlines) as writer,
    ):
        for row, k in enumerate(progress(chosen, "samples")):
            places, grid = places_of(samples, k, args), grid_of(samples, k)
            for column, (click, box) in enumerate(places):
                shares, geometry = next(answers)
                if not samples.is_whole:
                    window = grid.part(np.reshape(box, (2, 3)).T)
                    shares = [to_grid(shares[0].astype(np.float32), geometry, window)]
                for number, share in enumerate(shares):
                    probability = np.clip(share, 0, 1, dtype=np.float32)
                    writer.put(row, number + column, click=click, box=box, probability=probability)


def write_record(args, notes: dict):
    """Write the run's budget, plan and duration."""
    budget = {"epochs": args.epochs, "iterations_per_epoch": args.iterations_per_epoch}
    notes |= {"experiment": args.experiment, "fold": args.fold, "seed": 0, **budget}
    notes |= {"inputs": args.inputs, "is_small_budget": bool(args.epochs)}
    notes["hardware"] = hardware(uses_gpu=notes["device"] == "cuda")
    notes["made_by"] = provenance(__file__, args)
    write_text(args.out_record, json.dumps(notes, indent=1, sort_keys=True) + "\n")


def main(argv=None):
    """Convert the data, run nnU-Net, convert its predictions back."""
    args, started_s = parse_args(argv), time.monotonic()
    check_environment(args.python)
    device = choose_nnunet_device(args.python)
    samples, splits = open_shards(args.shards), args.read("splits")
    inputs = SampleInputs(samples, args.consensus)
    if args.inputs == "native":
        files = {name: getattr(args, name) for name in ("nodules", "slices", "contours", "root")}
        inputs = NativeInputs(samples, args.consensus, **files)
    indices, split = {}, {}
    for name, parts in run_parts(args.fold, args.num_folds).items():
        chosen = [k for k in samples_of(samples, splits, parts) if samples.num_readers[k]]
        indices[name], split[name] = chosen, [str(samples.sample_id[k]) for k in chosen]
        LOG.info("%s: %d samples (%s)", name, len(chosen), ", ".join(parts))
    job = {"epochs": args.epochs, "iterations_per_epoch": args.iterations_per_epoch}
    is_small = samples.is_whole and args.epochs
    job |= {"batch_size": args.batch_size, "memory_gb": SMALL_GB if is_small else None}
    job["split"] = {"train": split["train"], "val": split["validate"]}
    key = {**job, "consensus": args.consensus, "inputs": args.inputs}
    key["made_by"] = provenance(__file__, args)["input_sha256"]
    folder = checkpoints.open_folder(args.folder, key)
    write_dataset(folder, inputs, indices["train"] + indices["validate"])
    job |= {"threads": args.threads, "mirrors": args.flips == "True", "device": device}
    geometries, scored = [], indices["score"]
    pictures = pictures_of(inputs, scored, args, geometries)
    probability, plan = run_job(folder, args.python, pictures, job)
    write_predictions(args, samples, scored, zip(probability, geometries, strict=True))
    plan |= {"flips": job["mirrors"], "device": device, "data_kind": samples.data_kind}
    write_record(args, plan | {"duration_s": round(time.monotonic() - started_s, 1)})
    shutil.rmtree(folder)
    log_counts("samples", came_in=len(scored), went_out=len(scored))


if __name__ == "__main__":
    run_command(main)
