r"""Assign samples to shards, the units of parallel work, and estimate each one's disk space.

Example:
    python scripts/filter/plan_shards.py \
        --samples results/list_samples/samples.parquet \
        --num-shards 2 \
        --out-shards out/shard00.parquet out/shard01.parquet \
        --out-summary out/summary.csv
"""

import math
from collections.abc import Mapping
from contextlib import nullcontext
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.config.samples import ShardsConfig
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.pseudonyms import as_private_as
from quorum.core.tables import Row, read_columns, write_table
from quorum.data.samples.listing import read_listing, write_listing
from quorum.data.samples.sample import ListedSample


@step
def plan_shards(
    *,
    samples: Path,
    series: Path | None = None,
    out_shards: list[Path],
    out_summary: Path,
    config: ShardsConfig,
    sample_mb: float = 0.0,
) -> None:
    """Assign samples to shards, the units of parallel work, and estimate each one's disk space.

    A patient's shard is the SHA-256 of the patient's ID modulo the number of shards, so if the list
    changes, only the affected shards do. The log says how much a public source would have to send.

    Args:
        samples: Table `listed_samples`.
        series: Table `series` or `dataset_series`, with the sizes of series that are downloaded.
        out_shards: Tables `listed_samples` to write, `shard00.parquet` and so on; may be empty.
        out_summary: Table `shard_sizes` to write.
        config: The number of shards.
        sample_mb: Expected disk space of a sample that is made from such series [MB].

    Raises:
        InputError: If `out_shards` doesn't name one file per shard, in order.
    """
    _require_shard_files(out_shards, config.num_shards)
    listed = read_listing(samples)
    shards: list[list[ListedSample]] = [[] for _ in out_shards]
    for sample in listed:
        shards[shard_of(sample.patient_id, config.num_shards)].append(sample)
    log_counts("samples", came_in=len(listed), went_out=sum(map(len, shards)))

    has_real_ids = any(sample.is_private for sample in listed)
    privacy = as_private_as(samples, *out_shards) if has_real_ids else nullcontext()
    with privacy:
        for path, shard in zip(out_shards, shards, strict=True):
            write_listing(shard, path)

    bytes_by_series = {}
    if series:
        bytes_by_series = dict(read_columns(series, "series_uid", "num_bytes").to_numpy())
    summary = pd.DataFrame(
        _summarize(number, shard, bytes_by_series, sample_mb) for number, shard in enumerate(shards)
    )
    if bytes_by_series:
        LOG.info(
            "to download from a public source: %d of %d series, %.1f GB",
            summary["num_series"].sum(),
            len(bytes_by_series),
            summary["num_bytes"].sum() / 1e9,
        )
    write_table(summary, out_summary, "shard_sizes")


def shard_of(patient_id: str, num_shards: int) -> int:
    """Return a patient's shard, from 0; changing the cohort never moves a patient."""
    return int(sha256_text(patient_id), 16) % num_shards


def shard_name(number: int) -> str:
    """Return a shard's name, for example `shard03`."""
    return f"shard{number:02d}"


def _require_shard_files(paths: list[Path], num_shards: int) -> None:
    expected = [shard_name(number) for number in range(num_shards)]
    if [path.stem for path in paths] != expected:
        raise InputError(
            "plan_shards.py writes one file for each batch of scans (shard), but --out-shards "
            f"names {' '.join(path.name for path in paths)}",
            f"{num_shards} files named {expected[0]} to {expected[-1]}, in that order",
            "pass these names to --out-shards, or change the number of batches with --num-shards",
        )


def _summarize(
    number: int, samples: list[ListedSample], bytes_by_series: Mapping[str, int], sample_mb: float
) -> Row:
    """Return a shard's row of the table `shard_sizes`."""
    series_uids = {series_uid for sample in samples for series_uid in sample.series_uids}
    mask_uids = {mask_uid for sample in samples for mask_uid in sample.mask_uids}
    num_bytes = sum(bytes_by_series.get(uid, 0) for uid in series_uids | mask_uids)
    return {
        "shard": shard_name(number),
        "num_series": len(series_uids),
        "num_samples": len(samples),
        "num_bytes": num_bytes,
        "samples_mb": math.ceil(sum(sample_mb for sample in samples if sample.series_uids)),
    }


if __name__ == "__main__":
    run_step(plan_shards)
