"""The series of the catalogue's collections. Each search of the pinned index takes seconds."""

import pandas as pd
from made_once import made_once

from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from scripts.download.list_dataset import list_dataset


def series_of(name: str) -> pd.DataFrame:
    """Return list_dataset's table of an entry, made once for all tests."""

    def make(folder):
        datasets = CONFIG / "datasets.yaml"
        list_dataset(datasets=datasets, dataset=name, out_series=folder / "series.csv")

    return read_table(made_once(f"series_of_{name}", make) / "series.csv", "dataset_series")
