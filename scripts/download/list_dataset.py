r"""List the series of a public collection with size, licence and location.

Example:
    python scripts/download/list_dataset.py \
        --datasets config/datasets.yaml \
        --dataset rider_lung_ct \
        --out-series out/series.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import record_inputs, step
from quorum.core.tables import write_table
from quorum.data.download.catalog import idc_collection, read_series_list
from quorum.data.download.idc_index import (
    analysis_series_uids,
    collection_series,
    index_path,
    listed_series,
)


@step
def list_dataset(
    *, datasets: Path, dataset: str, index: Path | None = None, out_series: Path
) -> None:
    """List the series of a public collection with size, licence and location.

    Source: Fedorov et al. 2023, doi 10.1148/rg.230180 (Imaging Data Commons).

    Args:
        datasets: The catalogue, config/datasets.yaml. To add a collection, add an entry to it.
        dataset: The name of the collection's entry.
        index: Another release's `idc_index.parquet`; by default that of the package idc-index-data.
        out_series: Table `dataset_series` to write.

    Raises:
        InputError: If the catalogue or the index doesn't have the collection.
    """
    index = index or index_path()
    record_inputs(index=index)
    entry = idc_collection(datasets, dataset)
    series = collection_series(index, entry.collection, entry.modality, entry.described)
    if entry.series_list:
        series = listed_series(series, read_series_list(datasets, dataset))
    if entry.analysis_result:
        wanted_uids = analysis_series_uids(index, entry.analysis_result)
        series = series[series["series_uid"].isin(wanted_uids)]
    licences = ", ".join(sorted(set(series["license"])))
    LOG.info("%s: %.1f GB under %s", entry.title, series["num_bytes"].sum() / 1e9, licences)
    log_counts("series", came_in=len(series), went_out=len(series))
    write_table(series.assign(dataset=dataset), out_series, "dataset_series")


if __name__ == "__main__":
    run_step(list_dataset)
