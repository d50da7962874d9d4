"""DICOM headers, stored after the images are deleted, and the patient data in them."""

import functools
import json
import re

import pandas as pd
import pyarrow.parquet as pq
import pydicom
from pydicom.dataelem import RawDataElement, convert_raw_data_element

from quorum.images.dicom_files import read_elements
from quorum.images.dicom_pixels import local_path

MAX_VALUE_BYTES = 1 << 16  # longer values are bulk data: overlays, private blobs
UNKNOWN = "not known"
SEX = {"F": "female", "M": "male", "O": "other"}
YEARS = {"D": 1 / 365.25, "W": 7 / 365.25, "M": 1 / 12, "Y": 1.0}


def header_rows(slices: list, root) -> list:
    """Return rows of the table `headers` for rows of `series_slices`; volumes have no header."""
    files, keys = {}, ("images_uid", "series_uid", "slice_index", "sop_instance_uid")
    for row in slices:
        if row["kind"] == "dicom":
            files.setdefault(row["path"], {key: row[key] for key in keys})
    return [row | {"header": header_json(local_path(root, path))} for path, row in files.items()]


def header_json(path) -> str:
    """Return a file's header as DICOM JSON (PS3.18 annex F), on one line.

    Invalid and long values are left out. TransferSyntaxUID isn't part of a data set, but is added
    because it is needed to read the header back.
    """
    with open(path, "rb") as stream:
        data = read_elements(stream, stop_before_pixels=True, defer_size=MAX_VALUE_BYTES)
    for element in list(data.keys()):
        length = getattr(data.get_item(element), "length", 0) or 0
        if length > MAX_VALUE_BYTES and length != 0xFFFFFFFF:
            del data[element]
    encodings, content = data.original_character_set, {}
    encodings = (encodings,) if isinstance(encodings, str) else tuple(encodings)
    for tag in list(data.keys()):
        element = data.get_item(tag)
        # What a private element means, others of its data set say.
        is_alone = not tag.is_private and getattr(element, "VR", None) not in (None, "UN")
        if isinstance(element, RawDataElement) and is_alone:
            content |= element_json(element._replace(value_tell=0), encodings)
            del data[tag]
    content |= data.to_json_dict(suppress_invalid_tags=True)
    content["00020010"] = {"vr": "UI", "Value": [str(data.file_meta.TransferSyntaxUID)]}
    return json.dumps(content, separators=(",", ":"), sort_keys=True)


@functools.lru_cache(maxsize=10_000)
def element_json(element: RawDataElement, encodings: tuple) -> dict:
    """Return an element in DICOM JSON by its tag, or nothing if it is invalid.

    The slices of a series share most of their elements, so most are converted once.
    """
    with pydicom.config.strict_reading():
        try:
            found = convert_raw_data_element(element, encoding=list(encodings))
            return {found.tag.json_key: found.to_json_dict(None, 1024)}
        except Exception:
            return {}


def value_of(header: dict, tag: str):
    """Return the first value of an element of a DICOM JSON header, or None."""
    return (header.get(tag, {}).get("Value") or [None])[0]


def age_years(text) -> float | None:
    """Return an age string (such as 067Y or 010M) in years; None if it is invalid."""
    found = re.fullmatch(r"(\d+)([DWMY])", str(text or ""))
    return int(found[1]) * YEARS[found[2]] if found and int(found[1]) else None


def header_facts(text: str) -> dict:
    """Return sex, age and contrast agent from one header.

    Source: DICOM PS3.6: PatientSex (0010,0040), PatientAge (0010,1010), ContrastBolusAgent
    (0018,0010). A missing agent proves nothing: LIDC-IDRI's anonymised headers mostly omit it if
    none was given, but some omit it although one was.
    """
    header = json.loads(text)
    agent = str(value_of(header, "00180010") or "").strip()
    return {
        "sex": SEX.get(str(value_of(header, "00100040") or "").strip().upper(), UNKNOWN),
        "age_years": age_years(value_of(header, "00101010")),
        "contrast": "named in the header" if agent else "none named",
    }


def read_facts(paths) -> pd.DataFrame:
    """Return these data for every series in tables `headers`, from its first header."""
    rows = []
    for path in paths:
        table = pq.read_table(path, columns=["series_uid", "header"])
        for place, uid in table["series_uid"].to_pandas().drop_duplicates().items():
            rows.append({"series_uid": uid, **header_facts(table["header"][place].as_py())})
    columns = ["series_uid", "sex", "age_years", "contrast"]
    return pd.DataFrame(rows, columns=columns).drop_duplicates("series_uid")
