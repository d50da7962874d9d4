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
import itertools
import os
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import torch
import yaml
from torch.utils.flop_counter import FlopCounterMode

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT), str(ROOT / "scripts"), str(ROOT / "tests/helpers")]

from model_factory import make_cohort  # noqa: E402
from shard_factory import make_shard  # noqa: E402
from task_runs import trainer_on  # noqa: E402

from quorum.data.samples.shards import open_shards  # noqa: E402
from quorum.learning.training.hardware import Hardware  # noqa: E402
from quorum.learning.training.run_spec import RunSpec  # noqa: E402
from quorum.learning.training.step_sequence import Steps  # noqa: E402
from quorum.learning.training.store import StreamedStore, load_store  # noqa: E402
from quorum.learning.training.task import create_task  # noqa: E402
from quorum.study_config import StudyConfig  # noqa: E402

EXPERIMENT = StudyConfig().experiment("unet")
SETTINGS = EXPERIMENT.settings
DTYPES = {"fp32": torch.float32, "bf16": torch.bfloat16}
# Sides of the two matrices: large enough for a device's full speed.
MATRIX_SIDE = {"cpu": 1536, "cuda": 8192}
LUNGS_VOX = (140, 110, 160)
WARM_UP_STEPS = 5
NUM_STREAMING_PAIRS = 15

Work = Callable[[int], object]
"""Does one round of something, given the round's number."""


def median_times(rounds: int, *works: Work) -> list[float]:
    """Return the median seconds of each work, run alternately, without the first round.

    Alternating means that other work on the machine slows all of them equally.
    """
    durations_s = [[] for _ in works]
    for number in range(rounds + 1):
        for work, work_durations_s in zip(works, durations_s, strict=True):
            started_s = time.perf_counter()
            work(number)
            if torch.cuda.is_available():
                torch.cuda.synchronize()
            work_durations_s.append(time.perf_counter() - started_s)
    return [statistics.median(work_durations_s[1:]) for work_durations_s in durations_s]


def default_task(**changes):
    """Return the task of the default experiment, uncompiled unless the changes say otherwise."""
    settings = SETTINGS.with_changes({"speed": {"is_compiled": False}}, "the benchmark")
    settings = settings.with_changes(changes, "the benchmark")
    return create_task(RunSpec(experiment=EXPERIMENT.replace(settings=settings)))


def making_batches(task, store) -> Work:
    """Return a function that makes the first batch of the training step with a given number."""
    steps = Steps(task, store, seed=0)
    return lambda number: task.make_batch(*steps[number].specs[0])


def with_constant_batch(task, store):
    """Return the task with one random tensor in place of its batches."""
    batch = making_batches(task, store)(0)
    constant = batch._replace(inputs=torch.randn_like(batch.inputs))
    task.make_batch = lambda *_: constant
    return task


def doing_steps(trainer) -> Work:
    """Return a function that does the training step with a given number."""
    steps = Steps(trainer.task, trainer.stores.train, seed=0)
    return lambda number: trainer.training_step(*steps[number])


def making_monai_batches(cubes) -> Work:
    """Return a function that gets a batch from MONAI's CacheDataset, with our augmentation."""
    from monai import transforms
    from monai.data import CacheDataset, DataLoader

    keys = ["image", "mask"]
    intensity = SETTINGS.intensity
    augmentation = transforms.Compose(
        [
            transforms.EnsureChannelFirstd(keys, channel_dim="no_channel"),
            transforms.CastToTyped("image", torch.float32),
            transforms.RandSpatialCropd(keys, SETTINGS.train_crop_vox, random_size=False),
            *(transforms.RandFlipd(keys, 0.5, "zyx".index(axis)) for axis in SETTINGS.flip_axes),
            transforms.RandScaleIntensityd("image", intensity.max_scale, prob=1.0),
            transforms.RandShiftIntensityd("image", intensity.max_shift, prob=1.0),
            transforms.RandGaussianNoised(
                "image",
                prob=float(intensity.noise_std > 0),
                std=intensity.noise_std,
                sample_std=False,
            ),
            transforms.ScaleIntensityRanged("image", *SETTINGS.intensity_window, -1, 1, clip=True),
        ]
    )
    items = [
        {"image": cubes.image(index)[0], "mask": cubes.readers(index)[0]}
        for index in range(len(cubes))
    ]
    dataset = CacheDataset(items, augmentation, progress=False)
    loader = DataLoader(dataset, batch_size=SETTINGS.batch_size, shuffle=True, num_workers=0)
    endless = itertools.chain.from_iterable(itertools.repeat(loader))
    return lambda _: next(endless)


def bench_batches(store, cubes, args) -> None:
    """Print samples per second relative to MONAI's, and the cost of elastic deformation."""
    ours_s, monai_s, elastic_s = median_times(
        args.steps,
        making_batches(default_task(), store),
        making_monai_batches(cubes),
        making_batches(default_task(elastic={"max_displacement_vox": 3.0}), store),
    )
    print(f"a batch: {ours_s * 1e3:.1f} ms, MONAI's CacheDataset {monai_s * 1e3:.1f} ms")
    print(f"  samples a second over MONAI's: {monai_s / ours_s:.1f}")
    print(f"  with elastic deformation: {elastic_s * 1e3:.1f} ms")


def time_loaded_step(store, args) -> float:
    """Return the seconds of a step, with reading its crops."""
    task = default_task(max_steps=args.steps + 2 * WARM_UP_STEPS)
    trainer = trainer_on(args.device, task, store)
    ends_s = []
    for step in Steps(task, store, seed=0).prefetch(args.threads):
        trainer.training_step(*step)
        ends_s.append(time.perf_counter())
    # Without the workers' start and end, and the last steps, when nothing is left to read.
    return (ends_s[-WARM_UP_STEPS] - ends_s[WARM_UP_STEPS]) / args.steps


def bench_streaming(folder: Path, args) -> None:
    """Print how long a step takes if crops are streamed, relative to samples in memory."""
    samples = open_shards(make_shard(folder / "lungs.h5", 8, shape=LUNGS_VOX))
    indices = range(len(samples))
    in_memory_s = []
    ratios = []
    for _ in range(NUM_STREAMING_PAIRS):
        in_memory_s.append(time_loaded_step(load_store(samples, indices, device=args.device), args))
        streamed_s = time_loaded_step(StreamedStore(samples, indices, device=args.device), args)
        ratios.append(streamed_s / in_memory_s[-1])
    print(
        f"a step on whole lungs: {statistics.median(in_memory_s):.3f} s, "
        f"streamed {statistics.median(ratios):.2f} times "
        f"({min(ratios):.2f} to {max(ratios):.2f} in {len(ratios)} pairs)"
    )


def bench_precision(store, precision: str, folder: Path, args) -> None:
    """Print one row of the table of steps: item 3 above, with the columns of `bench_steps`."""
    speed = {"precision": precision}
    trainer = trainer_on(args.device, default_task(speed=speed), store, checkpoint_folder=folder)
    constant_task = with_constant_batch(default_task(speed=speed), store)
    constant_step = doing_steps(trainer_on(args.device, constant_task, store))
    side = MATRIX_SIDE[args.device]
    matrix = torch.randn((side, side), device=args.device, dtype=DTYPES[precision])

    step_s, constant_s, product_s = median_times(
        args.steps, doing_steps(trainer), constant_step, lambda _: matrix @ matrix
    )
    (saving_s,) = median_times(3, lambda _: trainer.save())
    with FlopCounterMode(display=False) as counter:
        constant_step(0)
    flops = counter.get_total_flops() / step_s  # per second
    # A product of two matrices takes side³ multiplications, and as many additions.
    peak_flops = 2 * side**3 / product_s
    five_folds_h = 5 * SETTINGS.max_steps * step_s / 3600
    print(
        f"{precision}  {step_s:6.4f}  {constant_s:10.4f}  {constant_s / step_s:5.3f}"
        f"  {flops / 1e9:5.1f}  {flops / peak_flops:20.3f}  {five_folds_h:15.3f}  {saving_s:8.3f}"
    )


def bench_steps(store, folder: Path, args) -> None:
    """Print the table for both precisions, and the effects of memory format and compilation."""
    batch = f"{SETTINGS.batch_size} crops of {SETTINGS.train_crop_vox}"
    print(f"steps of {SETTINGS.network.name}, {batch}")
    print("type  real s  in place s  ratio  Gop/s  share of matrix peak  5 x max_steps h  saving s")
    for precision in DTYPES:
        bench_precision(store, precision, folder, args)

    variants = {"contiguous": {"is_channels_last": False}}
    if args.compile:
        variants["compiled"] = {"is_compiled": True}
    works = []
    # The first has no changes to `speed`: it is "auto", with which the variants are compared.
    for speed in ({}, *variants.values()):
        task = with_constant_batch(default_task(speed=speed), store)
        works.append(doing_steps(trainer_on(args.device, task, store)))
    auto_s, *variants_s = median_times(args.steps, *works)
    for name, variant_s in zip(variants, variants_s, strict=True):
        print(f"  {name} (after its first step): {auto_s / variant_s:.2f} times as fast as auto")


def bench_five_folds(folder: Path, args) -> None:
    """Print the time of five complete trainings with the default settings."""
    cohort = make_cohort(folder, shape=(40, 80, 80))
    experiment = folder / "experiment.yaml"
    experiment.write_text(yaml.safe_dump(EXPERIMENT.to_dict()))
    hardware = Hardware(threads=args.threads)
    started_s = time.perf_counter()
    for fold in range(5):
        cohort.train(experiment, folder / f"fold{fold}", fold=fold, hardware=hardware)
    print(f"five folds of {SETTINGS.max_steps} steps: {time.perf_counter() - started_s:.0f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--device", choices=("cpu", "cuda"), default="cpu")
    parser.add_argument("--steps", type=int, default=20)
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--compile", action="store_true", help="measure torch.compile too")
    parser.add_argument("--five-folds", action="store_true", help="train five folds to their end")
    args = parser.parse_args()

    torch.set_num_threads(args.threads)
    name = torch.cuda.get_device_name() if args.device == "cuda" else "CPU"
    load = f"load {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores before the start"
    print(f"{name}, {args.threads} threads; {load}")
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        cubes = open_shards(make_shard(folder / "cubes.h5", 16))
        store = load_store(cubes, range(len(cubes)), device=args.device)
        bench_batches(store, cubes, args)
        bench_streaming(folder, args)
        bench_steps(store, folder, args)
        if args.five_folds:
            bench_five_folds(folder, args)
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
    print(f"peak memory: {peak_mb} MiB, all networks and MONAI's cache of 16 cubes included")
    if args.device == "cuda":
        print(f"  of the GPU: {torch.cuda.max_memory_allocated() // 2**20} MiB")


if __name__ == "__main__":
    main()
