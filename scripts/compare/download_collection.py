r"""Download and verify all series of a public collection into one folder.

Example:
    python scripts/compare/download_collection.py \
        --series results/studies/interobserver/list_dataset/nsclc_interobserver.csv \
        --partial out/partial \
        --source idc \
        --out-folder out/nsclc_interobserver
"""

from pathlib import Path

from quorum.core.command_line import run_step
from quorum.core.logs import progress
from quorum.core.output_folders import publish_folder
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.data.download.public_series import download_series, remote_series
from quorum.data.download.series import DownloadConfig


@step
def download_collection(
    *, series: Path, partial: Path, out_folder: Path, config: DownloadConfig
) -> None:
    """Download and verify all series of a public collection into one folder.

    Args:
        series: Table `dataset_series`.
        partial: Folder for unfinished downloads, so that a killed job can resume.
        out_folder: Folder to write, `<series_uid>/<file>.dcm`.
        config: Where to download from.

    Raises:
        InputError: If a series can't be completed.
    """
    unfinished = partial / out_folder.name
    for remote in progress(remote_series(read_table(series, "dataset_series")), "series"):
        download_series(remote, unfinished, config)
    publish_folder(unfinished, out_folder)


if __name__ == "__main__":
    run_step(download_collection)
