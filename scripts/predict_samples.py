"""Outline each sample with one run or an experiment's ensemble: nodules from a click, whole images.

Writes
    --out-predictions  HDF5 (see scripts/quorum/prediction/prediction_files.py)
Method
    Nodules: the click is the centre of one reader's outline, shifted by each offset in a random
    direction, both drawn with the seed. A network sees the crop around the click, kept within the
    stored cube; uncovered voxels repeat the nearest covered one. Logits are divided by the
    temperature; the probabilities are averaged over flips along the axes flipped in training, if
    that helped on the validation fold, then post-processed as chosen there. A baseline predicts 0
    or 1. An ensemble averages the probabilities and the thresholds of its runs, and applies a
    post-processing step if more than half of the runs chose it. Whole images: a network sees
    overlapping crops; each structure has its own threshold.
Source
    Test-time flips: Krizhevsky 2012 (10.1145/3065386); ensembles: Lakshminarayanan 2017 (arXiv
    1612.01474).
"""

import numpy as np
import pandas as pd
import torch

from quorum.cohort.split import samples_of
from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.run_files import ENSEMBLE
from quorum.evaluation.analysis_plan import TEST, read_frozen_plan
from quorum.prediction.predict import (
    click_outliner,
    image_outliner,
    load_network,
    num_samples,
    open_runs,
    write_samples,
)
from quorum.prediction.prediction_files import PredictionsWriter
from quorum.tasks import make_task
from quorum.tasks.segmentation.ablation import COLUMNS, clinical_gains, measure_gains
from quorum.tasks.segmentation.calibrate import flip_sets, pick_answer
from quorum.training.added_inputs import without_each
from quorum.training.store import StreamedStore, load_store


def write_predictions(args, models: list, samples, chosen: list, attributes: dict, frozen):
    """Outline the chosen samples, and write their file; `frozen` is the plan, for the test set."""
    first, sizes = models[0], {"cube_vox": samples.shape_vox}
    if first["structures"]:
        outlines, answer = image_outliner(models, samples=samples)
        sizes["structures"] = first["structures"]
    else:
        clicks = {"offsets_mm": args.click_offsets_mm, "seed": args.seed}
        has_flips = args.flips == "True"
        outlines, answer = click_outliner(models, cubes=samples, has_flips=has_flips, **clicks)
        sizes["offsets_mm"] = args.click_offsets_mm
        sizes["num_samples"] = 0 if frozen else num_samples(first)
    LOG.info("%s: %s", attributes["part"], ", ".join(f"{k} {v}" for k, v in answer.items()))
    names = [str(samples.sample_id[k]) for k in chosen]
    with (
        write_whole(args.out_predictions) as temporary,
        PredictionsWriter(temporary, attributes | answer, sample_id=names, **sizes) as writer,
    ):
        if frozen:
            seeds = sorted({model["seed"] for model in models})
            writer.attrs.update(num_members=len(models), seeds=np.array(seeds, np.int64))
            writer.attrs["analysis_plan_sha256"] = frozen["plan_sha256"]
        for row, index in enumerate(progress(chosen, "samples")):
            for column, (click, box, share) in enumerate(outlines(index)):
                writer.put(row, column, click=click, box=box, probability=share)
        if sizes.get("num_samples"):
            write_samples(writer, first, cubes=samples, chosen=chosen, seed=args.seed)


def scored_gains(model: dict, *, samples, chosen: list, has_flips: bool):
    """Return the gain from each input and step that can be left out, without truncated nodules."""
    settings, task, rows = model["settings"], make_task(model), pd.DataFrame(columns=COLUMNS)
    if "is_truncated" in samples.columns:
        chosen = [k for k in chosen if not samples.is_truncated[k]]
    if settings["method"] != "network" or not chosen:
        return rows
    network, device = load_network(model, cubes=samples)
    options = {"arrays": task.ARRAYS, "columns": task.COLUMNS, "device": device}
    if model["structures"]:
        store = StreamedStore(samples, chosen, **options)
    else:
        store = load_store(samples, chosen, **options)
        flips = flip_sets(settings["flip_axes"] if has_flips else [])
        answer = {**pick_answer(model, has_flips), "temperature": model["temperature"]}
        rows = measure_gains(network, store, plan=model, answer=answer, flips=flips)
    if settings["clinical"]:
        rows = pd.concat([rows, clinical_gains(without_each(task, network, store), len(store))])
    return rows


def main(argv=None):
    """Read the models, outline the samples, write the predictions."""
    flags = "click-offsets-mm+ flips seed threads=1"
    files = {"reads": "plan models+ splits shards+ slices?+ frozen-plan?", "writes": "gains?"}
    args = make_parser(__doc__, flags, outputs="predictions", **files).parse_args(argv)
    torch.set_num_threads(args.threads)
    frozen = read_frozen_plan(args.frozen_plan) if args.frozen_plan else None
    if len(args.models) > 1 and not frozen:
        raise InputError(
            f"{len(args.models)} runs would predict a fold that some of them were trained on",
            "one run, which predicts its held-out fold",
            "pass one model, or --frozen-plan to predict the test set",
        )
    _, samples, models = open_runs(args, args.models, "segmentation")
    first, splits = models[0], args.read("splits")
    part = TEST if frozen else f"fold{first['fold']}"
    chosen = make_task(first).select(samples, samples_of(samples, splits, [part]), part)
    run = {"experiment": first["experiment"], "data_kind": samples.data_kind}
    run |= {key: ENSEMBLE if frozen else first[key] for key in ("fold", "seed")}
    about = {"method": first["settings"]["method"], "made_by": provenance(__file__, args)}
    write_predictions(args, models, samples, chosen, {**run, "part": part, **about}, frozen)
    if args.out_gains:
        scored, has_flips = [] if frozen else chosen, args.flips == "True"
        gains = scored_gains(first, samples=samples, chosen=scored, has_flips=has_flips)
        args.write(__file__, gains=gains.assign(**run))
    outside = {"without outlines, or in another part": len(samples) - len(chosen)}
    log_counts("samples", came_in=len(samples), dropped=outside, went_out=len(chosen))


if __name__ == "__main__":
    run_command(main)
