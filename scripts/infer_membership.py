"""Try to tell from a model which patients it was trained on: what does it give away?

Method
    Networks know their training samples better than others. The attack sorts all samples by the
    model's loss on them, and counts how often a training sample comes before one of the held-out
    fold: 0.5 is chance, 1 gives everyone away. 95 % bootstrap intervals over patients.
Source
    Yeom 2018, Privacy risk in machine learning (arXiv 1709.01604).
"""

from types import SimpleNamespace

import numpy as np
import torch

from quorum.cohort.split import run_samples, with_values
from quorum.core.bootstrap import ends_of, pairs_won, weights_of
from quorum.core.command import make_parser, run_command
from quorum.core.logs import log_counts, progress
from quorum.prediction.predict import load_network, open_runs
from quorum.tasks import make_task
from quorum.training.batches import plain_draw
from quorum.training.crops import training_crop
from quorum.training.store import load_store


def losses(task, predict, samples, chosen: list, device) -> np.ndarray:
    """Return the model's loss on the middle of each sample."""
    crop_vox, found = training_crop(task.settings), []
    start = [(whole - side) // 2 for whole, side in zip(samples.shape_vox, crop_vox, strict=True)]
    run = SimpleNamespace(predict=predict, network=None)
    for k in chosen:
        store = load_store(samples, [k], device=device, arrays=task.ARRAYS, columns=task.COLUMNS)
        found.append(float(task.loss(run, task.cut(store, plain_draw([0], [start])))))
    return np.array(found)


def attack(model: dict, samples, splits, *, resamples: int, seed: int) -> dict:
    """Return a row of the table membership."""
    task, run = make_task(model), {key: model[key] for key in ("fold", "num_folds", "seed")}
    parts = run_samples(samples, splits, model["settings"], select=task.select, **run)
    # From the same sites: otherwise, the attack could tell scanners apart instead of patients.
    parts["score"] = with_values(samples, parts["score"], model["settings"]["training_samples"])
    predict, device = load_network(model, cubes=samples)
    known, other = (losses(task, predict, samples, parts[n], device) for n in ("train", "score"))
    both = parts["train"] + parts["score"]
    is_known = np.arange(len(both)) < len(known)
    patients = np.array([str(samples.patient_id[k]) for k in both])
    weights = weights_of(patients, resamples=resamples, seed=seed)
    found = ends_of(pairs_won(-np.append(known, other), is_known, weights))
    names = {key: model[key] for key in ("experiment", "fold", "seed", "data_kind")}
    counts = {"num_known": len(known), "num_others": len(other)}
    epsilon = model["settings"]["privacy"]["epsilon"]
    return {**names, "epsilon": epsilon, **counts, **found}


def main(argv=None):
    """Attack each model, and write the table."""
    flags, reads = "resamples=2000 seed=0 threads=1", "plan models+ splits shards+ slices?+"
    args = make_parser(__doc__, flags, reads=reads, writes="membership").parse_args(argv)
    torch.set_num_threads(args.threads)
    (_, samples, models), splits = open_runs(args, args.models), args.read("splits")
    chance = {"resamples": args.resamples, "seed": args.seed}
    with torch.inference_mode():
        rows = [attack(model, samples, splits, **chance) for model in progress(models, "models")]
    args.write(__file__, membership=rows)
    log_counts("models", came_in=len(args.models), went_out=len(rows))


if __name__ == "__main__":
    run_command(main)
