"""Benchmark of training: real batches and a constant tensor, options, MONAI's data loading.

    python tests/bench/bench_training.py [--device cpu|cuda] [--steps 20] [--threads 1]
                                         [--compile] [--five-folds]

Prints one line per measurement. Times are not asserted, because the machine may be busy: what is
compared is run alternately, the median of each is used, and the load is printed.

1. Samples per second from our batches, relative to MONAI's CacheDataset with the same crop, shift,
   flips, intensity and noise in MONAI's transforms, on the same cubes; elastic deformation apart.
2. Steps on whole lungs of 2 mm whose crops a worker process reads from the shards, relative to
   steps from memory, as the median ratio of pairs. Required: at most 1.15.
3. In bf16 and fp32, complete steps (with clipping, averaged weights and so on): with batches cut
   from samples in memory, relative to steps with one random tensor; the step's operations per
   second, relative to those of a product of two large matrices of that type, measured here; the
   time of the steps of five folds, as 5 x max_steps; a checkpoint.
4. The same step with contiguous memory, and compiled.
5. With --five-folds: five complete trainings with the default settings, including validation.
6. Peak memory of everything.
"""

import argparse
import copy
import os
import resource
import statistics
import sys
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

import torch
import yaml
from torch.utils.flop_counter import FlopCounterMode

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests")]

import train_model  # noqa: E402
from model_factory import make_cohort  # noqa: E402
from shard_factory import make_shard  # noqa: E402

from quorum.core.schema import load_yaml  # noqa: E402
from quorum.samples.shards import open_shards  # noqa: E402
from quorum.tasks import make_task  # noqa: E402
from quorum.training.batches import Steps  # noqa: E402
from quorum.training.crops import training_crop  # noqa: E402
from quorum.training.loop import Run  # noqa: E402
from quorum.training.records import EnergyMeter  # noqa: E402
from quorum.training.store import StreamedStore, load_store  # noqa: E402

KINDS = {"fp32": torch.float32, "bf16": torch.bfloat16}
# Sides of the two matrices: large enough for a device's full speed.
MATRIX_SIDE = {"cpu": 1536, "cuda": 8192}
LUNGS = (140, 110, 160)
WARM_UP = 5  # steps


def timed(rounds, *tasks):
    """Return the median seconds of each `task(number)`, run alternately, without the first round.

    Alternating means that other work on the machine slows all of them equally.
    """
    seconds = [[] for _ in tasks]
    for number in range(rounds + 1):
        for task, kept in zip(tasks, seconds, strict=True):
            start = time.perf_counter()
            task(number)
            if torch.cuda.is_available():
                torch.cuda.synchronize()
            kept.append(time.perf_counter() - start)
    return [statistics.median(kept[1:]) for kept in seconds]


def task_of(settings, **speed):
    """Return the task for some settings, with changes to the block `speed`."""
    settings = {**settings, "speed": {**settings["speed"], "is_compiled": False, **speed}}
    return make_task({"settings": settings, "consensus": "majority"})


def make_batch(store, settings):
    """Return a function that cuts batch `number`."""
    task = task_of(settings)
    steps = Steps(task, store, 0)
    return lambda number: task.cut(*steps.batch(number))


def make_run(store, settings, *, is_real=True, folder=None, **speed):
    """Return a run, and a function that does step `number` of it."""
    task, is_streamed = task_of(settings, **speed), isinstance(store, StreamedStore)
    device = torch.device(store.device) if is_streamed else store.arrays["image"].device
    alone = SimpleNamespace(device=device, global_rank=0, world_size=1)
    run = Run(task, 0, stores=(store, store), fabric=alone, folder=folder)
    run.meter, steps = EnergyMeter(device.type), Steps(task, store, 0)
    if not is_real:
        inputs, *rest = make_batch(store, settings)(0)
        fixed = (torch.randn_like(inputs), *rest)
        task.cut = lambda *_: fixed
    return run, lambda number: run.do_step(*steps[number])


def make_product(device: str, precision: str):
    """Return a function that multiplies two large matrices, and its number of operations."""
    side = MATRIX_SIDE[device]
    one = torch.randn((side, side), device=device, dtype=KINDS[precision])
    return lambda _: one @ one, 2 * side**3


def make_monai(cubes, settings):
    """Return a function that gets a batch from MONAI's CacheDataset, with the same augmentation."""
    from monai import transforms
    from monai.data import CacheDataset, DataLoader

    keys, crop_vox = ["image", "mask"], training_crop(settings)
    (lower, upper), intensity = settings["hu_window"], settings["intensity"]
    chain = transforms.Compose(
        [
            transforms.EnsureChannelFirstd(keys, channel_dim="no_channel"),
            transforms.CastToTyped("image", torch.float32),
            transforms.RandSpatialCropd(keys, crop_vox, random_size=False),
            transforms.RandFlipd(keys, 0.5, spatial_axis=1),
            transforms.RandFlipd(keys, 0.5, spatial_axis=2),
            transforms.RandScaleIntensityd("image", intensity["max_scale"], prob=1.0),
            transforms.RandShiftIntensityd("image", intensity["max_shift_hu"], prob=1.0),
            transforms.RandGaussianNoised(
                "image", prob=1.0, std=intensity["noise_hu"], sample_std=False
            ),
            transforms.ScaleIntensityRanged("image", lower, upper, -1, 1, clip=True),
        ]
    )
    items = [{"image": cubes.image(k)[0], "mask": cubes.readers(k)[0]} for k in range(len(cubes))]
    dataset = CacheDataset(items, chain, progress=False)
    loader = DataLoader(dataset, batch_size=settings["batch_size"], shuffle=True, num_workers=0)
    endless = (batch for _ in iter(int, 1) for batch in loader)
    return lambda number: next(endless)


def bench_steps(store, settings, *, args, folder: Path):
    """Print the table for both types, and the effects of memory layout and compilation."""
    device, name = args.device, settings["network"]["name"]
    print(f"steps of {name}, {settings['batch_size']} crops of {training_crop(settings)}")
    print("type  real s  in place s  ratio  Gop/s  share of matrix peak  5 x max_steps h  saving s")
    for precision in KINDS:
        run, step = make_run(store, settings, folder=folder, precision=precision)
        _, in_place = make_run(store, settings, is_real=False, precision=precision)
        product, num_operations = make_product(device, precision)
        real, fixed, product_s = timed(args.steps, step, in_place, product)
        (save_s,) = timed(3, lambda _, run=run: run.save())
        with FlopCounterMode(display=False) as counter:
            in_place(0)
        speed = counter.get_total_flops() / real
        share = speed / (num_operations / product_s)
        hours = 5 * settings["max_steps"] * real / 3600
        row = f"{precision}  {real:6.4f}  {fixed:10.4f}  {fixed / real:5.3f}"
        print(f"{row}  {speed / 1e9:5.1f}  {share:20.3f}  {hours:15.3f}  {save_s:8.3f}")
    changes = {"contiguous": {"is_channels_last": False}}
    changes |= {"compiled": {"is_compiled": True}} if args.compile else {}
    kinds = ({}, *changes.values())
    steps = [make_run(store, settings, is_real=False, **kind)[1] for kind in kinds]
    plain, *others = timed(args.steps, *steps)
    for name, seconds in zip(changes, others, strict=True):
        print(f"  {name} (after its first step): {plain / seconds:.2f} times as fast as auto")


def bench_batches(store, cubes, settings, args):
    """Print samples per second relative to MONAI's, and the cost of elastic deformation."""
    bent = copy.deepcopy(settings)
    bent["elastic"]["max_displacement_vox"] = 3.0
    ours, theirs, elastic = timed(
        args.steps,
        make_batch(store, settings),
        make_monai(cubes, settings),
        make_batch(store, bent),
    )
    print(f"a batch: {ours * 1e3:.1f} ms, MONAI's CacheDataset {theirs * 1e3:.1f} ms")
    print(f"  samples a second over MONAI's: {theirs / ours:.1f}")
    print(f"  with elastic bending: {elastic * 1e3:.1f} ms")


def bench_streaming(folder: Path, settings, args):
    """Print how long a step takes if crops are streamed, relative to samples in memory."""
    samples = open_shards([make_shard(folder / "lungs.h5", 8, shape=LUNGS)])
    settings, seconds = {**settings, "max_steps": args.steps + 2 * WARM_UP}, {}
    for _ in range(15):
        for load in (load_store, StreamedStore):
            store = load(samples, range(len(samples)), device=args.device)
            (run, _), ends = make_run(store, settings), []
            for step, parts in Steps(run.task, store, 0).loaded(args.threads):
                run.do_step(step, parts)
                ends.append(time.perf_counter())
            # Without the workers' start and end, and the last steps, when nothing is left to read.
            seconds.setdefault(load, []).append((ends[-WARM_UP] - ends[WARM_UP]) / args.steps)
    ratios = [streamed / memory for memory, streamed in zip(*seconds.values(), strict=True)]
    memory_s, ratio = statistics.median(seconds[load_store]), statistics.median(ratios)
    print(f"a step on whole lungs: {memory_s:.3f} s, streamed {ratio:.2f} times "
          f"({min(ratios):.2f} to {max(ratios):.2f} in {len(ratios)} pairs)")  # fmt: skip


def bench_five_folds(folder: Path, settings, args):
    """Print the time of five complete trainings with the default settings."""
    cohort = make_cohort(folder, shape=(40, 80, 80))
    plan = folder / "plan.yaml"
    whole = {"name": "five_folds", "consensus": "majority", "settings": settings}
    plan.write_text(yaml.safe_dump(whole))
    start = time.perf_counter()
    for fold in range(5):
        flags = cohort.train_flags(plan, folder / f"fold{fold}", fold=fold)
        train_model.main([*flags, "--threads", str(args.threads)])
    print(f"five folds of {settings['max_steps']} steps: {time.perf_counter() - start:.0f} s")


def main():
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--device", choices=("cpu", "cuda"), default="cpu")
    parser.add_argument("--steps", type=int, default=20)
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--compile", action="store_true", help="measure torch.compile too")
    parser.add_argument("--five-folds", action="store_true", help="train five folds to their end")
    args = parser.parse_args()
    torch.set_num_threads(args.threads)
    load, cores = os.getloadavg()[0], os.cpu_count()
    name = torch.cuda.get_device_name() if args.device == "cuda" else "CPU"
    print(f"{name}, {args.threads} threads; load {load:.1f} on {cores} cores before the start")
    settings = load_yaml(ROOT / "config" / "config.yaml")["train_model"]
    with tempfile.TemporaryDirectory() as folder:
        cubes = open_shards([make_shard(Path(folder, "shard00.h5"), 16)])
        store = load_store(cubes, range(len(cubes)), device=args.device)
        bench_batches(store, cubes, settings, args)
        bench_streaming(Path(folder), settings, args)
        bench_steps(store, settings, args=args, folder=Path(folder))
        if args.five_folds:
            bench_five_folds(Path(folder), settings, args)
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
    print(f"peak memory: {peak_mb} MiB, all networks and MONAI's cache of 16 cubes included")
    if args.device == "cuda":
        print(f"  of the GPU: {torch.cuda.max_memory_allocated() // 2**20} MiB")


if __name__ == "__main__":
    main()
