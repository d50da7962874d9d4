"""DICOM headers, stored after the images are deleted, and the patient data in them."""

import functools
import json
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import pandas as pd
import pydicom
from pydicom.dataelem import RawDataElement, convert_raw_data_element
from pydicom.dataset import Dataset

from quorum.core.table_schemas import column_names
from quorum.core.yaml_files import Block
from quorum.images.dicom.files import independent_elements, read_elements
from quorum.images.dicom.limits import UNDEFINED_LENGTH
from quorum.images.dicom.pixels import local_path
from quorum.images.dicom.series_info import SEXES, age_years, names_contrast_agent

UNKNOWN = "not known"

# Longer values are bulk data: overlays, private blobs.
_MAX_VALUE_BYTES = 1 << 16

# Tags as DICOM JSON writes them (PS3.6).
_TRANSFER_SYNTAX_UID = "00020010"
_PATIENT_SEX = "00100040"
_PATIENT_AGE = "00101010"
_CONTRAST_BOLUS_AGENT = "00180010"


class Demographics(NamedTuple):
    """What a header says about the patient and the contrast agent.

    A missing agent proves nothing: LIDC-IDRI's anonymised headers mostly omit it if none was
    given, but some omit it although one was.
    """

    sex: str
    age_years: float | None
    contrast: str


def header_table(slices: pd.DataFrame, root: str | Path) -> pd.DataFrame:
    """Return the table `headers`: each DICOM file's header as JSON. Volume files are skipped.

    Args:
        slices: Rows of the table `series_slices`.
        root: The folder that their paths are relative to.
    """
    files = slices[slices["kind"] == "dicom"].drop_duplicates("path", ignore_index=True)
    headers = [header_json(local_path(root, path)) for path in files["path"]]
    return files.assign(header=headers)[column_names("headers")]


def header_json(path: str | Path) -> str:
    """Return a file's header as DICOM JSON (PS3.18 annex F), on one line.

    Invalid and long values are left out. TransferSyntaxUID isn't part of a data set, but is added
    because it is needed to read the header back.
    """
    with open(path, "rb") as stream:
        dataset = read_elements(stream, defer_bytes=_MAX_VALUE_BYTES, with_pixels=False)
    _remove_bulk_data(dataset)
    # Most elements are converted through a cache, for speed; pydicom converts the rest.
    content = _pop_independent_elements(dataset)
    content |= dataset.to_json_dict(suppress_invalid_tags=True)
    transfer_syntax = str(dataset.file_meta.TransferSyntaxUID)
    content[_TRANSFER_SYNTAX_UID] = {"vr": "UI", "Value": [transfer_syntax]}
    return json.dumps(content, separators=(",", ":"), sort_keys=True)


def read_demographics(paths: Iterable[str | Path]) -> pd.DataFrame:
    """Return `series_uid` and `Demographics` of every series in tables `headers`.

    They come from each series' first header.
    """
    import pyarrow.parquet as pq  # only the pipeline has it

    rows = []
    for path in paths:
        table = pq.read_table(path, columns=["series_uid", "header"])
        for index, series_uid in table["series_uid"].to_pandas().drop_duplicates().items():
            demographics = header_demographics(table["header"][index].as_py())
            rows.append((series_uid, *demographics))
    columns = ["series_uid", *Demographics._fields]
    return pd.DataFrame(rows, columns=columns).drop_duplicates("series_uid")


def header_demographics(text: str) -> Demographics:
    """Return sex, age and contrast agent from a header in DICOM JSON."""
    header = json.loads(text)
    has_agent = names_contrast_agent(_first_text(header, _CONTRAST_BOLUS_AGENT))
    return Demographics(
        sex=SEXES.get(_first_text(header, _PATIENT_SEX).strip().upper(), UNKNOWN),
        age_years=age_years(_first_text(header, _PATIENT_AGE)),
        contrast="named in the header" if has_agent else "none named",
    )


def _first_text(header: Block, tag: str) -> str:
    """Return the first value of an element of a header in DICOM JSON, or "" if it has none."""
    values = header.get(tag, {}).get("Value") or [None]
    return str(values[0] or "")


def _remove_bulk_data(dataset: Dataset) -> None:
    """Delete the elements with long values, such as overlays, in place. Sequences stay."""
    for tag in list(dataset.keys()):
        element = dataset.get_item(tag, keep_deferred=True)
        length = element.length if isinstance(element, RawDataElement) else 0
        is_long = length > _MAX_VALUE_BYTES and length != UNDEFINED_LENGTH
        if is_long and dataset[tag].VR != "SQ":
            del dataset[tag]


def _pop_independent_elements(dataset: Dataset) -> Block:
    """Remove the elements that can be converted on their own, and return them in DICOM JSON.

    This is for speed: `_element_json` caches their conversion across files. The caller converts
    what remains in the data set.
    """
    content: Block = {}
    for element, encodings in independent_elements(dataset):
        content |= _element_json(element, encodings)
        del dataset[element.tag]
    return content


@functools.lru_cache(maxsize=10_000)
def _element_json(raw_element: RawDataElement, encodings: tuple[str, ...]) -> Block:
    """Return an element in DICOM JSON by its tag, or nothing if it is invalid.

    The slices of a series share most of their elements, so most are converted once.
    """
    with pydicom.config.strict_reading():
        try:
            element = convert_raw_data_element(raw_element, encoding=list(encodings))
            content = element.to_json_dict(bulk_data_element_handler=None, bulk_data_threshold=1024)
        except Exception:
            return {}
    return {element.tag.json_key: content}
