"""Peak disk space of a download, compared with the budget and the free space.

Peak = the largest sum of images over as many shards as can be on the disk at a time (all shards if
they are kept), plus the cubes of all shards.
"""

import contextlib
import shutil
from pathlib import Path

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.logs import LOG

# ASSUME: a nodule takes 1 MB in a shard of cubes, compressed (measured: 0.3 to 0.6 MB, 0.34 MB for
# a full real series, LIDC-IDRI-0001; noise compresses worst, so this includes a margin) [MB]
CUBE_MB = 1.0
REMEDY = "raise plan_shards.num_shards, lower source.concurrent_shards, or free some space"


def disk_plan(shards: pd.DataFrame, *, concurrent: int, done=(), there_gb: float = 0.0) -> dict:
    """Return how much disk space all shards take, and how much is still needed.

    `needed_gb` is the space that must be free now for the rest of the run. `shards` is the table
    `shard_plan`, and `concurrent` how many have their images on the disk at a time. The cubes of
    those `done` are there, or will be in a moment, and so are `there_gb` of images.
    """
    sizes_gb = shards["num_bytes"].astype(float) / 1e9
    cubes_gb = shards["num_nodules"].astype(float) * CUBE_MB / 1e3
    at_once = min(concurrent, len(sizes_gb))
    images_gb = float(sizes_gb.nlargest(at_once).sum())
    left_gb = float(cubes_gb[~shards["shard"].isin(list(done))].sum())
    return {
        "num_series": int(shards["num_series"].sum()),
        "fetched_gb": float(sizes_gb.sum()),
        "largest_shard_gb": float(sizes_gb.max()),
        "concurrent_shards": at_once,
        "cubes_gb": float(cubes_gb.sum()),
        "peak_gb": images_gb + float(cubes_gb.sum()),
        "needed_gb": max(0.0, images_gb + left_gb - there_gb),
    }


def refuse_overflow(plan: dict, *, budget_gb: float, free_gb: float):
    """Raise an InputError if the peak exceeds the budget, or the rest exceeds the free space."""
    needs = (
        f"{plan['num_series']} series of {plan['fetched_gb']:.1f} GB need {plan['peak_gb']:.1f} GB "
        f"at their peak ({plan['concurrent_shards']} shards at once, the largest of "
        f"{plan['largest_shard_gb']:.1f} GB, and {plan['cubes_gb']:.1f} GB of cubes)"
    )
    if plan["peak_gb"] > budget_gb:
        raise InputError(
            f"{needs}, but source.disk_budget_gb is {budget_gb:.1f} GB",
            "a peak within the budget",
            REMEDY.replace("free some space", "raise source.disk_budget_gb"),
        )
    if plan["needed_gb"] > free_gb:
        raise InputError(
            f"{needs}, {plan['needed_gb']:.1f} GB from now on, but {free_gb:.1f} GB are free",
            "a peak within the free space",
            REMEDY,
        )


def check_disk(shards: pd.DataFrame, args):
    """Log a run's peak disk space, and raise an InputError if it won't fit."""
    tables = args.out_files.parent
    there = [args.partial, *(tables / shard for shard in shards["shard"])]
    plan = disk_plan(
        shards,
        concurrent=args.concurrent_shards,
        done=[shard for shard in shards["shard"] if (tables / f"{shard}.csv").is_file()],
        there_gb=sum(map(folder_size, there)) / 1e9,
    )
    free_gb = shutil.disk_usage(args.partial).free / 1e9
    LOG.info(
        "%d series, %.1f GB to download; peak disk space %.1f GB (%d shards at once), %.1f GB free",
        *(plan[key] for key in ("num_series", "fetched_gb", "peak_gb", "concurrent_shards")),
        free_gb,
    )
    refuse_overflow(plan, budget_gb=args.disk_budget_gb, free_gb=free_gb)


def folder_size(folder: Path) -> int:
    """Return the bytes of the images below a folder; files deleted meanwhile count as 0."""
    total = 0
    for path in folder.rglob("*.dcm"):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total
