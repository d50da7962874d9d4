"""Estimate what a run will take: jobs, CPU and GPU hours, peak disk space, duration.

Reads
    A dry run of Snakemake with all flags but these; the list of samples, if the run has one;
    --costs, the table of summarize_benchmarks.
Writes
    Nothing; it prints.
Method
    Without a list, the data set lists its samples now; for downloads, the number in
    config/datasets.yaml counts, and for LIDC-IDRI's nodules that of the whole cohort. The size of a
    sample follows from the headers of some images. A job takes its rule's measured seconds per item
    times its items; a sample counts by its size, a training step by its multiplications, a download
    by its bytes at --line-mbit. Peak disk space is the images that can be there at once, all
    samples and all predictions. With N nodes and one job per node, the jobs of a rule run N at a
    time, and rules one after the other; all nodes share one line.
"""

import contextlib
import re
import subprocess
import sys
from collections import Counter
from math import ceil, prod
from pathlib import Path

import numpy as np
import pandas as pd
from list_samples import measure

from quorum.core.command import make_parser, run_command
from quorum.core.config import (
    ROOT,
    collection_of,
    experiment_names,
    experiment_settings,
    seeds_of,
    shards_at_once,
    source_settings,
)
from quorum.core.errors import Dropped, InputError
from quorum.core.plugs import DATA_SETS
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.jobs.flags import read_config, with_data
from quorum.samples.grid import choose_spacing, shape_on_grid
from quorum.samples.listing import read_rows
from quorum.sources.disk_space import CUBE_MB
from quorum.training.auto_settings import AUTO, STEP_VOXELS

COSTS = "workflow/profiles/costs.csv"
# ASSUME: 897 nodules of four annotations in 559 series; 1.6 per patient (pylidc 0.2.3, counted).
NODULES, SERIES = 897, 559
CUBE_VOXELS = 40 * 80 * 80  # of the measured samples
# ASSUME: a small image takes a tenth of a cube's time, for opening its file (choice).
LEAST_SIZE = 0.1
# ASSUME: an image that isn't there yet is a chest CT, of this size and spacing (choice).
CHEST = (150, 512, 512), (2.0, 0.7, 0.7)
# Per voxel, a whole image takes this share of a cube's time (tests/bench/bench_first_run.py).
WHOLE_SHARE = 0.2
PREDICTION_MB = 0.3  # per cube and click in predict_samples' file
PHANTOM_MB = 30.0  # per simulated series, measured: 28.0 MB for 53 slices
NUM_MEASURED = 20  # images
DOWNLOAD = "download_images"


def count_jobs(flags: list) -> Counter:
    """Return the number of jobs per rule from a dry run; exit with its error if it fails."""
    words = [sys.executable, "-m", "snakemake", "-n", "--quiet", "rules", *flags]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    text = done.stdout + done.stderr
    if done.returncode:
        last = text.strip().splitlines()[-1]
        raise SystemExit(last if last.startswith("error: ") else f"error: {last}")
    table = text.rpartition("Job stats:")[2]
    counts = Counter({name: int(num) for name, num in re.findall(r"^(\w+) +(\d+)$", table, re.M)})
    return counts - Counter({name: counts[name] for name in ("total", "all")})


def list_rows(config: dict, source: dict, entry: dict) -> list:
    """Return the run's samples, one dict each; `entry` is that of a download in the register."""
    path = Path(config["pathvars"]["results"], "list_samples", "samples.parquet")
    if path.is_file():
        return read_rows(path)
    if source["kind"] in DATA_SETS.aliases:
        patients = config["select_nodules"]["num_patients"]
        num, series = (round(1.6 * patients), patients) if patients else (NODULES, SERIES)
    elif entry:  # half of the series are masks, if there are any
        num = series = entry["num_series"] // (1 + isinstance(entry["modality"], list))
    else:
        return DATA_SETS.load(source["kind"]).list_samples(source, {}).to_dict("records")
    return [{"images": [number % series]} for number in range(num)]


def sample_sizes(config: dict, source: dict, rows: list) -> np.ndarray:
    """Return the mean size of a sample as it is read and stored, in cubes of the measured runs."""
    grid, sizes = config["make_samples"], []
    if grid["shape_vox"]:
        return np.full(2, prod(grid["shape_vox"]) / CUBE_VOXELS)
    for row in rows[:: ceil(len(rows) / NUM_MEASURED)]:
        with contextlib.suppress(InputError, KeyError):  # not there yet, or without a header
            sizes.append(measure(DATA_SETS.load(source["kind"]), source, row))
    sizes = [size for size in sizes if not isinstance(size, Dropped)] or [CHEST]
    most = (grid["max_megavoxels"] or 0) * len(sizes) / len(rows)
    spacing_mm = grid["spacing_mm"] or choose_spacing(sizes, most)[0]
    voxels = [(prod(size[0]), prod(shape_on_grid(*size, spacing_mm))) for size in sizes]
    return np.mean(voxels, axis=0) / CUBE_VOXELS


def work_of_step(settings: dict) -> float:
    """Return a number proportional to the multiplications in a training step of a network."""
    crop = settings["training_crop_vox"] or settings["crop_vox"]
    width = settings["network"].get("channels", [16])[0]
    is_open = AUTO in (crop, settings["batch_size"])
    voxels = STEP_VOXELS if is_open else prod(crop) * settings["batch_size"]
    return float(voxels * width**2 * settings["accumulate_batches"])


def job_seconds(rule: str, costs: pd.DataFrame, items: dict) -> float:
    """Return the CPU seconds of one job of a rule, at the highest cost measured; 0 without any."""
    # Scoring another task than segmentation is mostly predicting.
    rows = costs[costs["rule"] == rule.replace("score_experiment", "predict_samples")]
    if rule == "train_model":  # steps of the default configuration
        rows = rows[(rows["item"] == "step") & (rows["data_kind"] == "phantom")]
    # Snakemake looks at a job's CPU time every 30 s, and misses the rest.
    seconds = rows[["cpu_s_per_item", "wall_s_per_item"]].to_numpy(float).max(initial=0)
    return float(seconds) * items.get(rule, 1)


def estimate(config: dict, counts: Counter) -> tuple:
    """Return the number of items per job of each rule that has items, and the peak disk space."""
    source = source_settings(config)
    source, entry = {**DATA_SETS.keys(source["kind"]), **source}, {}
    if source["rule"] == DOWNLOAD:
        entry = load_yaml(ROOT / "config" / "datasets.yaml")[collection_of(source) or "lidc_idri"]
    rows, num_shards = list_rows(config, source, entry), config["plan_shards"]["num_shards"]
    read, stored = sample_sizes(config, source, rows)
    share = 1 if config["make_samples"]["shape_vox"] else WHOLE_SHARE
    made, cubes = (len(rows) * max(size, LEAST_SIZE) for size in (read * share, stored))
    fold = cubes / config["split_patients"]["num_folds"]
    series = len({name for row in rows for name in row.get("images") or ()}) / num_shards
    names = experiment_names(config)
    settings = [experiment_settings(config, name) for name in names]
    steps = [one["max_steps"] * work_of_step(one) for one in settings if one["method"] == "network"]
    measured = work_of_step(load_yaml(ROOT / "config" / "config.yaml")["train_model"])
    items = {"simulate_images": series, "check_images": series, "make_samples": made / num_shards}
    items |= {"predict_samples": fold * share, "score_predictions": fold}
    items["train_model"] = sum(steps) / measured / max(1, len(settings))
    runs = len(config["run_folds"]) * max((len(seeds_of(config, n)) for n in names), default=0)
    items["score_experiment"] = runs * len(rows) * stored / config["split_patients"]["num_folds"]

    series_mb = PHANTOM_MB if source["rule"] == "simulate_images" else 0
    if entry:
        series_mb = 1e3 * entry["size_gb"] / entry["num_series"]
        items[DOWNLOAD] = series * series_mb
    predictions = (counts["predict_samples"] + counts["train_nnunet"]) * fold * PREDICTION_MB
    predictions *= len(config["predict_samples"]["click_offsets_mm"])
    images_mb = series * shards_at_once(config) * series_mb
    return items, (images_mb + cubes * CUBE_MB + predictions) / 1e3


def print_plan(counts: Counter, seconds: dict, peak_gb: float):
    """Print the plan."""
    for rule, num in counts.items():
        print(f"{rule:<22}{num:>5} jobs{seconds[rule]:>10.0f} s per job")
    hours = {rule: counts[rule] * seconds[rule] / 3600 for rule in counts}
    waiting = hours.pop(DOWNLOAD, 0)
    on_gpu = hours.pop("train_model", 0) + hours.pop("predict_samples", 0)
    on_cpu = sum(hours.values())
    print(f"CPU hours        {on_cpu:.2f}, and {on_gpu:.1f} of training and prediction")
    print(f"GPU hours        at most {on_gpu / 2:.1f} (as on two CPU cores; measure your own run)")
    print(f"peak disk        {peak_gb:.1f} GB")
    for nodes in (1, 10, 100):
        turns = [ceil(counts[rule] / nodes) * seconds[rule] for rule in counts if rule != DOWNLOAD]
        total = waiting + sum(turns) / 3600
        print(f"with {nodes:>3} nodes   {total:.1f} h (one job per node, no queueing)")


def main(argv=None):
    """Estimate the costs of a run and print them."""
    args, flags = make_parser(__doc__, f"data? costs={COSTS} line-mbit=100").parse_known_args(argv)
    flags = with_data(flags, args.data)
    costs, counts = read_table(args.costs, "costs"), count_jobs(flags)
    items, peak_gb = estimate(read_config(flags), counts)
    seconds = {rule: job_seconds(rule, costs, items) for rule in counts}
    seconds[DOWNLOAD] = 8 * items.get(DOWNLOAD, 0) / max(args.line_mbit, 1)
    print_plan(counts, seconds, peak_gb)
    if counts[DOWNLOAD]:
        size_gb = counts[DOWNLOAD] * items[DOWNLOAD] / 1e3
        print(f"download         {size_gb:.1f} GB, at {args.line_mbit:g} Mbit/s (--line-mbit)")
    if unmeasured := sorted(rule for rule in counts if not seconds[rule]):
        print(f"not measured     {', '.join(unmeasured)}: counted as 0 s")


if __name__ == "__main__":
    run_command(main)
