r"""Download and verify one shard of series.

Example:
    python scripts/download/download_images.py \
        --assignment results/plan_shards/shard00.parquet \
        --series results/list_series/series.csv \
        --partial out/partial \
        --source idc \
        --out-folder out/images \
        --out-files out/files.csv \
        --out-manifest out/manifest.csv
"""

from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

import pandas as pd

from quorum.config.samples import SamplesConfig
from quorum.core.errors import InputError
from quorum.core.files import remove
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.store import ResultStore
from quorum.core.tables import read_table, table_of
from quorum.data.download.public_series import remote_series
from quorum.data.download.series import DownloadConfig, SeriesDownload
from quorum.data.download.shard_download import (
    DownloadProgress,
    ShardPaths,
    check_disk,
    earlier_records,
    parent_snakemake,
    publish_shard,
    unfinished_shard,
)
from quorum.data.download.transfers import RemoteSeries
from quorum.data.download.verified import keep_verified, verified_folder
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.data.samples.saved_shards import restore_download, shard_key
from quorum.images.settings import ImageChecksConfig

_CHECKS_FLAG = json_flag(lambda block: ImageChecksConfig.parse(block, "--checks"))
_SAMPLES_FLAG = json_flag(lambda block: SamplesConfig.parse(block, "--samples"))


@step
def download_images(
    *,
    assignment: Path,
    series: Path,
    shards: Path | None = None,
    description: Path | None = None,
    partial: Path,
    out_folder: Path,
    out_files: Path,
    out_manifest: Path,
    config: DownloadConfig,
    concurrent_shards: int = 1,
    disk_budget_gb: float | None = None,
    is_kept: bool = False,
    saved_shards: Path | None = None,
    checks: Annotated[ImageChecksConfig | None, _CHECKS_FLAG] = None,
    samples: Annotated[SamplesConfig | None, _SAMPLES_FLAG] = None,
) -> None:
    """Download and verify one shard of series.

    A series is complete if the numbers of files and bytes match the index, every file has the right
    SeriesInstanceUID and the source's MD5, and SOPInstanceUIDs are unique. Missing or wrong files
    are downloaded again, with growing pauses. One rename publishes the finished shard.

    Source: Imaging Data Commons, https://portal.imaging.datacommons.cancer.gov (public S3 buckets).

    Args:
        assignment: Table `listed_samples`: the shard's samples.
        series: Table `series` or `dataset_series`: where each series is, and its size.
        shards: Table `shard_sizes`, to check the disk space for all shards instead of this one.
        description: The JSON file of list_samples; needed with `saved_shards`.
        partial: Folder for unfinished downloads. No rule declares it, so a killed job can resume.
        out_folder: Folder to write, `<series_uid>/<file>.dcm`. Its name is the shard's.
        out_files: Table `files` to write.
        out_manifest: Table `manifest` to write, with each file's SHA-256.
        config: Where to download from.
        concurrent_shards: Number of shards that have their images on the disk at a time.
        disk_budget_gb: Maximum disk space for all shards [GB]; by default all free space.
        is_kept: Whether the images stay on the disk. If so, a repeated job only verifies them.
        saved_shards: The store's folder of shards. If it has the shard that these images would
            become, and they aren't kept, none is downloaded.
        checks: The block `check_images`, with which that shard is made.
        samples: Likewise, the block `make_samples`.

    Raises:
        InputError: If the disk is too small, or a series can't be completed.
    """
    store = saved_shards and ResultStore(saved_shards)
    if store and description and not is_kept:
        data_set = read_description(description)
        settings = checks or ImageChecksConfig(), samples or SamplesConfig()
        key = shard_key(assignment, data_set.source, data_set.spacing_mm, *settings)
        if restore_download(store, key, out_folder, [out_files, out_manifest]):
            remove(verified_folder(out_folder))
            return

    wanted = _wanted_series(assignment, read_table(series, table_of(series)))
    paths = ShardPaths(partial=partial, folder=out_folder, files=out_files, manifest=out_manifest)
    all_shards = read_table(shards, "shard_sizes") if shards else _only_shard(paths.name, wanted)
    snakemake = parent_snakemake()

    with unfinished_shard(paths, wanted) as folder:
        check_disk(all_shards, paths, concurrent_shards=concurrent_shards, budget_gb=disk_budget_gb)
        if config.source == "tcia":
            LOG.info("TCIA creates each series' zip while sending it: slower than idc")
        progress = DownloadProgress(sum(each.num_bytes for each in wanted), all_shards, paths)
        records = earlier_records(paths, wanted)
        if not records or (store and store.is_forced(paths.name)):
            records = SeriesDownload(folder, config).run(wanted, progress.line)
        if snakemake is not None and not snakemake.is_running():
            # Snakemake would delete a dead run's outputs, and download them again.
            raise InputError(
                "this download has finished, but the Snakemake run that started it has stopped in "
                "the meantime",
                "that run to be still going, so that it can record the download as finished",
                "run the same command again; the series downloaded so far are verified and kept "
                f"in {partial}",
            )
        publish_shard(records, paths)

    num_downloaded = len({record.series_uid for record in records})
    log_counts("series", came_in=len(wanted), went_out=num_downloaded)
    if is_kept:
        keep_verified(out_folder, out_manifest)


def _wanted_series(assignment: Path, index: pd.DataFrame) -> list[RemoteSeries]:
    """Return the series of a shard's images and masks, sorted by UID."""
    wanted_uids: set[str] = set()
    for sample in read_listing(assignment):
        wanted_uids.update(sample.series_uids, sample.mask_uids)
    if unknown := sorted(wanted_uids - set(index["series_uid"])):
        raise InputError(
            f"{len(unknown)} series to download, such as {unknown[0]}, are not in the index of "
            "public images (the Imaging Data Commons), which may have been updated since "
            f"{assignment} listed them",
            "only series that the installed index has",
            "add --forcerun list_series plan_shards to your training command, which lists the "
            "series again",
        )
    return remote_series(index[index["series_uid"].isin(wanted_uids)].sort_values("series_uid"))


def _only_shard(name: str, wanted: list[RemoteSeries]) -> pd.DataFrame:
    """Return the table `shard_sizes` of a download that consists of this shard."""
    num_bytes = sum(series.num_bytes for series in wanted)
    row = {"shard": name, "num_series": len(wanted), "num_bytes": num_bytes, "samples_mb": 0}
    return pd.DataFrame([row])


if __name__ == "__main__":
    run_step(download_images)
