"""Train one run of an experiment: a network, or a baseline with a few parameters.

Writes
    --out-model    model.pt (torch.load with weights_only=True): weights or parameters, the plan,
                   choices made on the validation fold (such as a threshold), data_kind
    --out-record   record.json: plan and changes to the defaults, digests of data and split,
                   versions, hardware, number of GPUs, seeds, git state, parameters, steps, time (of
                   this session, and of all sessions up to their last checkpoints), energy, peak
                   memory (process, children, GPU), sources of non-determinism
    --out-tensorboard  the history as TensorBoard files, written during training
Method
    Run k is scored on fold k, validates on fold k + 1 (mod K) and trains on the other folds, or on
    that one too (has_validation_fold), and then chooses a threshold on up to 100 training samples;
    the test set is never used. Samples are kept in memory (1.0 MB per nodule of (40, 80, 80)) or,
    if they don't fit, worker processes read the crops of the next steps; either way, batches depend
    only on (seed, step, rank). --checkpoints holds the state, identified by
    plan, data, code, fold and seed: a killed run resumes from the last complete checkpoint. After
    SIGTERM, the exit status is 75. The folder is deleted once the run succeeds.
Source
    The defaults: stored cube (40, 80, 80), random crop (32, 64, 64), flips in x and y, shifts up to
    (4, 8, 8), strided 3D U-Net, Dice (Milletari 2016, arXiv 1606.04797) and cross-entropy,
    AdamW (Loshchilov 2019, arXiv 1711.05101).
"""

import json
import os
import signal
import sys
import time

import numpy as np
import pandas as pd
import torch

from quorum.baselines.rules import fit_baseline, load_cases
from quorum.cohort.split import run_samples
from quorum.core.command import make_parser, provenance, run_command
from quorum.core.logs import LOG
from quorum.core.model_files import write_model
from quorum.core.table_schemas import column_names
from quorum.samples.shards import open_shards
from quorum.tasks import make_task, read_plan
from quorum.training import checkpoints
from quorum.training.added_inputs import add_clinical, add_positions, describe_columns
from quorum.training.federated.link import join_server
from quorum.training.federated.sites import train_sites
from quorum.training.fit import EXIT_TEMPORARY, fit_network
from quorum.training.records import write_record
from quorum.training.transfer import describe_start, refuse_seen


def parse_args(argv):
    """Return the parsed flags."""
    files = {"reads": "plan splits shards+ slices?+", "writes": "history"}
    files["outputs"] = "model record tensorboard?"
    flags = "checkpoints fold num-folds seed threads=1 devices=1 nodes=1 loading=auto memory-mb?"
    flags += " start? resume? server? certificate? server-certificate?"
    parser = make_parser(__doc__, flags, **files)
    most = "only find the largest batch that fits into memory, print it and exit"
    parser.add_argument("--find-batch-size", action="store_true", help=most)
    return parser.parse_args(argv)


def fit_numbers(plan, args, *, samples, parts):
    """Fit a baseline; return the same as `fit_network`, without history and checkpoints."""
    method, consensus = plan["settings"]["method"], plan["consensus"]
    cases = load_cases(samples, parts["train"], seed=args.seed, consensus=consensus)
    numbers = fit_baseline(method, cases)
    LOG.info("%s: %s", method, json.dumps(numbers))
    found = {"numbers": numbers, "threshold": 0.5, "postprocess": "none"}
    num_fitted = sum(np.size(value) for value in numbers.values()) - 1  # without training_dice
    return found, [], {"num_parameters": num_fitted, "num_steps": 0, "num_gpus": 0}, None


def prepare(args, samples):
    """Return the plan, the task and the samples of each part, or refuse what can't be scored."""
    splits = args.read("splits")
    plan = read_plan(args.plan) | {"num_channels": samples.arrays["image"][0]}
    plan |= {"fold": args.fold, "seed": args.seed}
    settings = plan["settings"]
    if args.server:
        # This machine is one site, whatever its scanners are called.
        settings["training_samples"].pop("site", None)
    if args.start:
        settings["start_from"]["weights"] = args.start
    plan["encoder"], seen = describe_start(settings)
    # What readers drew; a nodule is one structure without a name.
    plan["structures"] = [str(name) for name in samples.attributes.get("structures", ())]
    task = make_task(plan)
    add_positions(samples, settings, args.slices)
    # Check the held-out fold too: it isn't read here, but if it is empty, scoring would fail later.
    options = {"fold": args.fold, "num_folds": args.num_folds, "seed": args.seed}
    parts = run_samples(samples, splits, settings, select=task.select, **options)
    # Nor may it know the test set, which is scored last.
    held_out = splits[splits["part"].isin([f"fold{args.fold}", "test"])]
    refuse_seen(seen, held_out["patient_id"])
    plan["clinical"] = describe_columns(samples, settings["clinical"], parts["train"])
    add_clinical(samples, plan["clinical"])
    return plan, task, parts


def fit(plan, task, args, *, samples, parts):
    """Return what was found, rows of history, notes and checkpoints; or an exit status."""
    if args.server:
        return join_server(plan, task, args, samples=samples, parts=parts)
    if plan["settings"]["federated"]["rounds"]:
        return train_sites(plan, task, args, samples=samples, parts=parts)
    if plan["settings"]["method"] == "network":
        return fit_network(plan, task, args, samples=samples, parts=parts)
    return fit_numbers(plan, args, samples=samples, parts=parts)


def write_run(plan, args, *, samples, found, rows, notes):
    """Write the history, the record and the model."""
    run = {"experiment": plan["name"], "fold": args.fold, "seed": args.seed}
    shared = {**run, "data_kind": samples.data_kind}
    # A baseline has no steps, and no measures of its task.
    names = [name for name in column_names("history") if "*" not in name]
    history = (pd.DataFrame(rows) if rows else pd.DataFrame(columns=names)).assign(**shared)
    args.write(__file__, history=history)
    write_record(args.out_record, plan, notes=notes | shared, made_by=provenance(__file__, args))
    names = ("settings", "consensus", "num_channels", "structures", "clinical", "encoder")
    fixed = {key: plan[key] for key in names}
    spacing_mm = list(samples.spacing_zyx_mm) if plan["structures"] else samples.spacing_mm
    fixed |= {"num_folds": args.num_folds, "spacing_mm": spacing_mm}
    fixed["image_unit"] = str(samples.attributes["image_unit"])
    write_model(args.out_model, {**shared, **fixed, **found})


def main(argv=None):
    """Train one run and write it; return 75 if SIGTERM ended it after a checkpoint."""
    args, started_s = parse_args(argv), time.monotonic()
    # Until the loop starts, there is nothing to save: exit at once and let the job be retried.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(EXIT_TEMPORARY))
    torch.set_num_threads(args.threads)
    samples = open_shards(args.shards)
    plan, task, parts = prepare(args, samples)
    if args.out_tensorboard:
        # Only a network's own loop writes there, but the rule always expects the folder.
        os.makedirs(args.out_tensorboard, exist_ok=True)
    fitted = fit(plan, task, args, samples=samples, parts=parts)
    if isinstance(fitted, int):
        LOG.info("ended by SIGTERM; run again to resume" if fitted else "nothing to write")
        return fitted
    found, rows, notes, folder = fitted
    # The model belongs to the plan, wherever its files are.
    plan["settings"]["start_from"] = read_plan(args.plan)["settings"]["start_from"]
    notes["duration_s"] = round(time.monotonic() - started_s, 1)
    notes["total_duration_s"] = notes["duration_s"] + notes.get("earlier_sessions_s", 0.0)
    notes["num_patients"] = len({str(samples.patient_id[k]) for k in parts["train"]})
    write_run(plan, args, samples=samples, found=found, rows=rows, notes=notes)
    if folder:
        checkpoints.remove_folder(folder)
    return 0


if __name__ == "__main__":
    run_command(main)
