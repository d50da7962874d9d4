"""Peak disk space of a download, compared with the budget and the free space.

Peak = the largest sum of images over as many shards as can be on the disk at a time (all shards if
they are kept), plus the samples of all shards.
"""

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from quorum.core.errors import InputError

if TYPE_CHECKING:
    import pandas as pd

# ASSUME: a nodule takes 1 MB in a shard of cubes, compressed (measured: 0.3 to 0.6 MB, 0.34 MB for
# a full real series, LIDC-IDRI-0001; noise compresses worst, so this includes a margin).
CUBE_MB = 1.0
CUBE_VOXELS = 40 * 80 * 80


@dataclass(frozen=True)
class DiskEstimate:
    """How much disk space all shards of a download take.

    Attributes:
        num_series: The series in all shards.
        fetched_gb: Their size.
        largest_shard_gb: The size of the largest shard's series.
        concurrent_shards: How many shards have their images on the disk at a time.
        samples_gb: The size of all samples.
        peak_gb: The most that is on the disk at any time.
        needed_gb: What must be free now for the rest of the run.
    """

    num_series: int
    fetched_gb: float
    largest_shard_gb: float
    concurrent_shards: int
    samples_gb: float
    peak_gb: float
    needed_gb: float


def estimate_disk(
    shards: pd.DataFrame, *, concurrent: int, done: Iterable[str] = (), present_gb: float = 0.0
) -> DiskEstimate:
    """Return how much disk space a download takes, and how much it still needs.

    Args:
        shards: Table `shard_sizes`.
        concurrent: How many shards may have their images on the disk at a time.
        done: The shards whose samples exist, or will in a moment.
        present_gb: The images that are on the disk already.
    """
    shard_images_gb = shards["num_bytes"].astype(float) / 1e9
    samples_gb = shards["samples_mb"].astype(float) / 1e3
    concurrent = min(concurrent, len(shards))
    # At worst, the largest shards are on the disk together.
    peak_images_gb = float(shard_images_gb.nlargest(concurrent).sum())
    future_samples_gb = float(samples_gb[~shards["shard"].isin(list(done))].sum())
    return DiskEstimate(
        num_series=int(shards["num_series"].sum()),
        fetched_gb=float(shard_images_gb.sum()),
        largest_shard_gb=float(shard_images_gb.max()),
        concurrent_shards=concurrent,
        samples_gb=float(samples_gb.sum()),
        peak_gb=peak_images_gb + float(samples_gb.sum()),
        needed_gb=max(0.0, peak_images_gb + future_samples_gb - present_gb),
    )


def refuse_overflow(estimate: DiskEstimate, *, budget_gb: float | None, free_gb: float) -> None:
    """Raise an InputError if a download doesn't fit into the budget or onto the disk.

    Its peak is compared with `budget_gb`, and what it still needs from now on with `free_gb`.
    """
    needs = (
        f"the {estimate.num_series} series to download ({estimate.fetched_gb:.1f} GB in all) need "
        f"up to {estimate.peak_gb:.1f} GB of disk space at a time ({estimate.concurrent_shards} "
        f"batches of downloads at once, of up to {estimate.largest_shard_gb:.1f} GB each, plus "
        f"{estimate.samples_gb:.1f} GB of preprocessed images)"
    )
    use_less = (
        "change your config file to download smaller batches (raise plan_shards.num_shards) or "
        "fewer at once (lower source.concurrent_shards)"
    )
    if budget_gb is not None and estimate.peak_gb > budget_gb:
        raise InputError(
            f"{needs}, but your limit on disk space, source.disk_budget_gb, is {budget_gb:.1f} GB",
            "the download to fit within that limit",
            f"{use_less}, or raise source.disk_budget_gb",
        )
    if estimate.needed_gb > free_gb:
        raise InputError(
            f"{needs}; {estimate.needed_gb:.1f} GB of that are still to be written, but only "
            f"{free_gb:.1f} GB are free",
            "enough free disk space for the download",
            f"{use_less}, or free some space",
        )


def folder_size(folder: Path) -> int:
    """Return the bytes of the .dcm files below a folder; files deleted meanwhile count as 0."""
    num_bytes = 0
    for path in folder.rglob("*.dcm"):
        with contextlib.suppress(FileNotFoundError):
            num_bytes += path.stat().st_size
    return num_bytes
