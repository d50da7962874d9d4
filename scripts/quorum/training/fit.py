"""Train the network of one run: open the samples, resume from checkpoints, calibrate the model."""

import math
import os
from dataclasses import asdict

import numpy as np
import torch

from quorum.core.code_digest import code_digest
from quorum.core.command import LOG
from quorum.core.plugs import loaded_by_name
from quorum.training import checkpoints
from quorum.training.batch_size import find_batch_size
from quorum.training.crops import check_size, training_crop
from quorum.training.loop import Run
from quorum.training.processes import launch, lost_processes_told, memory_told
from quorum.training.store import (
    BYTES_PER_VOX,
    StreamedStore,
    fits_memory,
    load_store,
    near_samples,
    store_digest,
)

EXIT_TEMPORARY = 75  # sysexits.h EX_TEMPFAIL: try again
PARTS = ("train", "validate")
SMALLER = (
    "reduce train_model.batch_size and increase accumulate_batches accordingly; the same command "
    "with --find-batch-size finds a size that fits"
)


def choose_loading(task, args, *, samples, parts: dict, device: str) -> str:
    """Return how a job loads its samples: `memory` if all of them fit, otherwise `workers`."""
    if args.loading != "auto":
        return args.loading
    indices = [index for name in PARTS for index in parts[name]]
    sample_bytes = sum(samples.array(name, indices[0]).nbytes for name in task.ARRAYS)
    fits = fits_memory(
        len(indices),
        samples.shape_vox,
        device=device,
        memory_mb=args.memory_mb,
        num_processes=args.devices,
        bytes_per_vox=max(BYTES_PER_VOX, sample_bytes / math.prod(samples.shape_vox)),
    )
    return "memory" if fits else "workers"


def open_stores(task, args, *, samples, parts: dict, loading: str) -> tuple:
    """Return the training and validation samples, in the CPU's memory or streamed."""
    num_samples = sum(len(parts[name]) for name in PARTS)
    names = {"arrays": task.ARRAYS, "columns": task.COLUMNS}
    if task.settings["privacy"]["epsilon"]:
        patients = np.asarray(samples.patient_id, str)
        samples.columns["patient"] = np.unique(patients, return_inverse=True)[1]
    LOG.info("%d samples, loading: %s", num_samples, loading)
    if loading == "workers":
        # Sites read the same shards, and don't each need a copy.
        samples = samples if task.settings["federated"]["rounds"] else near_samples(samples)
        return tuple(StreamedStore(samples, parts[name], **names) for name in PARTS)
    return tuple(load_store(samples, parts[name], workers=args.threads, **names) for name in PARTS)


def fit_network(plan, task, args, *, samples, parts):
    """Train a network; return its model, history, notes for the record, and checkpoint folder.

    If there is nothing to write, return the exit status: 75 if the run was stopped and can resume
    from its checkpoint, 0 in all processes except the first.
    """
    settings = plan["settings"]
    check_size(settings, samples.shape_vox)
    set_determinism(settings)
    fabric = launch(*((1, 1) if args.find_batch_size else (args.devices, args.nodes)))
    num_samples, device = sum(len(parts[name]) for name in PARTS), fabric.device.type
    when = f"before the first step, while loading {num_samples} samples and the network"
    with memory_told(device, when, "give it more memory, or use --loading workers"):
        loading = choose_loading(task, args, samples=samples, parts=parts, device=device)
        stores = open_stores(task, args, samples=samples, parts=parts, loading=loading)
        if args.find_batch_size:
            most, num_validated = map(len, stores)
            run = Run(task, args.seed, stores=stores, fabric=fabric)
            size = find_batch_size(run, limit_mb=args.memory_mb)
            words = "in memory: %d training samples and %d validation samples"
            LOG.info(words, most, num_validated)
            LOG.info("largest batch size that fits: %d crops (up to %d tested)", size, most)
            return os.EX_OK
        key = key_of(plan, task, args, stores)
        folder, state = checkpoints.find_state(args.checkpoints, key, resumed=args.resume)
        if state:
            LOG.info("resuming after step %d", state["step"])
        options = {"stores": stores, "fabric": fabric, "folder": folder, "state": state}
        kind = Run
        if settings["privacy"]["epsilon"]:
            from quorum.training.privacy import PrivateRun as kind  # takes a second
        run = kind(task, args.seed, **options)
    asked = f"{settings['batch_size']} crops of {list(training_crop(settings))}"
    when = f"in a run of {settings['network']['name']} on {asked}"
    with memory_told(device, when, SMALLER), lost_processes_told():
        run.train(workers=args.threads, board=args.out_tensorboard)
        if fabric.global_rank:
            return os.EX_OK
        if run.is_ending:
            return EXIT_TEMPORARY
        found, notes = answer_of(run)
    notes["num_gpus"] = 0 if device == "cpu" else args.devices * args.nodes
    return found, run.state.history, {**notes, "data_sha256": key["data"]}, folder


def key_of(plan: dict, task, args, stores) -> dict:
    """Return what identifies a run's checkpoints: its plan, data, code, fold and seed."""
    return {
        "plan": {name: plan[name] for name in ("name", "consensus", "settings")},
        "data": store_digest(*stores),
        "code": code_digest("train_model", *loaded_by_name(plan["settings"])),
        "run": [args.fold, args.num_folds, args.seed],
        "processes": args.devices * args.nodes,
    }


def set_determinism(settings: dict):
    """Make torch's results repeatable, or faster, as the plan wants."""
    if settings["is_deterministic"] != torch.are_deterministic_algorithms_enabled():
        torch.use_deterministic_algorithms(settings["is_deterministic"])  # imports for a second
    if settings["is_deterministic"]:
        os.environ["CUBLAS_WORKSPACE_CONFIG"] = ":4096:8"  # needed for determinism in cuBLAS


def answer_of(run) -> tuple:
    """Return a trained run's results for its model, and notes for its record."""
    best, network = run.state.best, run.average.module
    network.load_state_dict(best["weights"])
    with torch.inference_mode():
        more = run.task.finish(network.eval(), run.stores)
        found, notes = run.task.calibrate(run.speed.predictor(network), run.stores)
    return {"weights": network.cpu().state_dict(), **more, **found}, {
        **notes,
        "num_parameters": sum(p.numel() for p in network.parameters()),
        "num_steps": run.state.step,
        "best_step": best["step"],
        "speed": {**asdict(run.speed), "compiling": run.compiling},
        "training_s": round(sum(row["duration_s"] for row in run.state.history), 3),
        "earlier_sessions_s": round(run.earlier_s, 3),
        "energy_j": run.state.energy_j,
    }
