"""The index of the Imaging Data Commons: which series a collection has, and where they are.

Source: Fedorov et al. 2023, doi 10.1148/rg.230180.
"""

import importlib.util
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

from quorum.core.errors import InputError, reading, suggest_name

COLUMNS = {
    "SeriesInstanceUID": "series_uid",
    "StudyInstanceUID": "study_uid",
    "PatientID": "patient_id",
    "StudyDate": "study_date",
    "SeriesDescription": "description",
    "Modality": "modality",
    "Manufacturer": "manufacturer",
    "instanceCount": "num_instances",
    "series_size_MB": "num_bytes",
    "license_short_name": "license",
    "source_DOI": "doi",
    "aws_bucket": "bucket",
    "crdc_series_uuid": "crdc_series_uuid",
    "series_aws_url": "url",
}
"""The index's columns that are used, with our names for them."""

_MATCHING_COLUMNS = [
    "SeriesInstanceUID",
    "StudyInstanceUID",
    "SeriesNumber",
    "SeriesDescription",
    "analysis_result_id",
]
# As in idc_index.sql.
_BYTES_PER_MB = 1_000_000
_MAX_ACRONYM_LENGTH = 3
_ROWS_PER_BATCH = 1 << 14


def index_path() -> Path:
    """Return idc-index-data's Parquet index, without importing the package.

    Raises:
        InputError: If it isn't installed.
    """
    spec = importlib.util.find_spec("idc_index_data")
    if spec and spec.origin:
        path = Path(spec.origin).with_name("idc_index.parquet")
        if path.is_file():
            return path
    raise InputError(
        "the index of the Imaging Data Commons, in which Quorum looks up the public images to "
        "download, was not found",
        "the Python package idc-index-data, which includes the file idc_index.parquet",
        "install it: pip install idc-index-data",
    )


def collection_series(
    index: Path, collection: str | Sequence[str], modality: str | Sequence[str], described: str = ""
) -> pd.DataFrame:
    """Return a collection's series, with `COLUMNS`, sorted by patient and UID.

    Args:
        index: An `idc_index.parquet`.
        collection: Its `collection_id`, or several.
        modality: That of the series, or several.
        described: A regular expression that their descriptions must match.

    Raises:
        InputError: If the index can't be read, or has no such series.
    """
    _check_index(index)
    modalities = [modality] if isinstance(modality, str) else list(modality)
    collections = [collection] if isinstance(collection, str) else list(collection)
    series = _read_rows(index, {"collection_id": collections, "Modality": modalities})
    series = series[series["SeriesDescription"].fillna("").str.contains(described)]
    if series.empty:
        raise InputError(
            f"the index of the Imaging Data Commons has no {' or '.join(modalities)} series of "
            f"the collection {collection!r}",
            suggest_name(collections[0], _collection_ids(index)),
            "correct the collection's name or modality in its entry in config/datasets.yaml, the "
            "list of public data sets",
        )
    return _convert_columns(series)


def series_by_uid(index: Path, series_uids: Sequence[str]) -> pd.DataFrame:
    """Return those of some series that the index has, with `COLUMNS`, sorted by patient and UID.

    Raises:
        InputError: If the index can't be read.
    """
    _check_index(index)
    return _convert_columns(_read_rows(index, {"SeriesInstanceUID": series_uids}))


def _read_rows(index: Path, wanted: Mapping[str, Sequence[str]]) -> pd.DataFrame:
    """Return the `COLUMNS` of the rows that have one of the wanted values in each of some columns.

    The index is one group of a million rows, so pyarrow's own filters would unpack all of it first.
    """
    with pq.ParquetFile(index) as file:
        keys = file.read(list(wanted)).to_pandas()
        is_wanted = np.logical_and.reduce([keys[name].isin(wanted[name]) for name in wanted])
        parts = []
        for batch in file.iter_batches(_ROWS_PER_BATCH, columns=list(COLUMNS)):
            parts.append(batch.filter(is_wanted[: len(batch)]))
            is_wanted = is_wanted[len(batch) :]
            if not is_wanted.any():
                break
        if not parts:
            return pd.DataFrame(columns=list(COLUMNS))
    return pa.Table.from_batches(parts).to_pandas()


def _check_index(index: Path) -> None:
    fix = (
        "run `pip install -c envs/constraints.txt idc-index-data`; or, if you have set "
        "source.index to an index file of your own, correct that path"
    )
    with reading(
        f"the index {index}",
        "the Imaging Data Commons' list of public series, idc_index.parquet from the Python "
        "package idc-index-data",
        fix,
    ):
        if missing := sorted({*COLUMNS, "collection_id"} - set(pq.read_schema(index).names)):
            raise ValueError(f"it lacks the columns {', '.join(missing)}")


def _convert_columns(series: pd.DataFrame) -> pd.DataFrame:
    """Return rows of the index with our names and units, sorted by patient and UID."""
    series = series.rename(columns=COLUMNS)
    series["manufacturer"] = series["manufacturer"].map(_short_manufacturer, na_action="ignore")
    series["study_date"] = series["study_date"].astype(str).str.replace("-", "")
    # Up to here, the renamed column still holds the index's megabytes.
    series["num_bytes"] = (series["num_bytes"] * _BYTES_PER_MB).round().astype("int64")
    return series.sort_values(["patient_id", "series_uid"], ignore_index=True)


def listed_series(series: pd.DataFrame, series_list: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of `series` that `series_list` names, after checking their licences.

    `series` is from `collection_series`. `series_list` has the columns series_uid and licence.

    Raises:
        InputError: If a listed series is missing, or the index gives it another licence.
    """
    licences = series_list["series_uid"].map(series.set_index("series_uid")["license"])
    wrong = series_list[licences.fillna("") != series_list["licence"]]
    if len(wrong):
        raise InputError(
            f"the index of the Imaging Data Commons lacks {len(wrong)} of the series that this "
            "data set should download, or has them under another licence, such as "
            f"{wrong['series_uid'].iloc[0]}",
            "every series in the data set's list of series to be in the index, under the licence "
            "that the list states",
            "remove or correct these series in that list (the CSV file named under series_list in "
            "config/datasets.yaml), or set source.index to a release of idc_index.parquet that has "
            "them",
        )
    return series[series["series_uid"].isin(series_list["series_uid"])]


def analysis_series_uids(index: Path, analysis_result: str) -> set[str]:
    """Return the UIDs of an analysis result's SEG series, and of the images they were drawn on.

    An analysis result is a set of annotations that was published for existing images. The index
    doesn't say which images a SEG refers to. So we take the series that has the SEG's study and
    SeriesNumber, and whose description is the end of the SEG's description. If the analysis result
    has its own, corrected copy of that series, we take the copy.

    Raises:
        InputError: If the index has no such masks, or that rule doesn't find one series for each.
    """
    fix = (
        "correct the name of the set of annotations (analysis_result) in the data set's entry in "
        "config/datasets.yaml, or set source.index to a release of idc_index.parquet that has it"
    )
    with reading(
        f"the index {index}",
        "the Imaging Data Commons' list of public series, idc_index.parquet from the Python "
        "package idc-index-data",
        fix,
    ):
        mask_filters = [("analysis_result_id", "=", analysis_result), ("Modality", "=", "SEG")]
        masks = pd.read_parquet(index, columns=_MATCHING_COLUMNS, filters=mask_filters)
        if masks.empty:
            raise ValueError(f"it has no SEG of the analysis result {analysis_result!r}")
        studies = masks["StudyInstanceUID"].unique().tolist()
        image_filters = [("StudyInstanceUID", "in", studies), ("Modality", "in", ["CT", "MR"])]
        images = pd.read_parquet(index, columns=_MATCHING_COLUMNS, filters=image_filters)

    pairs = masks.merge(images, on=["StudyInstanceUID", "SeriesNumber"], suffixes=("_mask", ""))
    descriptions = pairs[["SeriesDescription_mask", "SeriesDescription"]].fillna("").to_numpy()
    pairs = pairs.loc[[of_mask.endswith(of_images) for of_mask, of_images in descriptions]]
    is_copy = pairs["analysis_result_id"] == analysis_result
    has_copy = is_copy.groupby(pairs["SeriesInstanceUID_mask"]).transform("any")
    pairs = pairs[is_copy | ~has_copy]

    mask_uids = masks["SeriesInstanceUID"]
    num_matches = mask_uids.map(pairs["SeriesInstanceUID_mask"].value_counts())
    if len(unclear := mask_uids[num_matches != 1]):
        raise InputError(
            f"Quorum can't tell which images {len(unclear)} masks of the public annotations "
            f"{analysis_result} belong to, such as {unclear.iloc[0]}: in the index of the Imaging "
            "Data Commons, they fit no series of images, or several",
            "exactly one series of images with the same examination, series number and "
            "description as the mask",
            fix,
        )
    return {*mask_uids, *pairs["SeriesInstanceUID"]}


def _collection_ids(index: Path) -> list[str]:
    names = pq.read_table(index, columns=["collection_id"])["collection_id"].unique()
    return sorted(name for name in names.to_pylist() if name)


def _short_manufacturer(manufacturer: str) -> str:
    """Return one name, however it is spelled: GE, Siemens, Philips."""
    first_word = (manufacturer.split() or ["unknown"])[0]
    return first_word if len(first_word) <= _MAX_ACRONYM_LENGTH else first_word.capitalize()
