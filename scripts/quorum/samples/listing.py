"""The list of a data set's samples, as a table that jobs on any node can read.

What every sample has is a column; all else that `read_sample` needs is JSON in the column `recipe`.
"""

import hmac
import json
import re
from base64 import b32encode
from collections import Counter
from itertools import chain
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import Dropped
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table

TABLE = "listed_samples"
# Where a sample lies in its series, if it isn't all of it.
PLACE = ("center_z_mm", "min_z_mm", "max_z_mm", "min_row", "max_row", "min_column", "max_column")
# Words around a path or a file's name, and UIDs.
CLUES = re.compile(r"[^:;,(]*(?:/|\.[A-Za-z]\w{1,4}(?=$|[:;,)]))[^:;,)]*|\d+(?:\.\d+){5,}")
COLUMNS = ("sample_id", "patient_id", "class", "strata", "published_part", "images")


def plain(value):
    """Return a path, or a value of NumPy or pandas, as JSON knows it."""
    if isinstance(value, np.ndarray | np.generic):
        return value.tolist()
    if value is pd.NA:
        return None
    if isinstance(value, Path):
        return str(value)
    raise TypeError(f"{type(value).__name__} can't be written as JSON")


def write_rows(rows: list, path, made_by: dict):
    """Write samples, one dict each, as the table `listed_samples`."""
    table = []
    for row in rows:
        recipe = {key: value for key, value in row.items() if key not in COLUMNS}
        table.append({
            **{key: row.get(key) for key in COLUMNS},
            "images": [str(name) for name in row.get("images") or ()],
            "recipe": json.dumps(recipe, default=plain),
        })  # fmt: skip
    write_table(pd.DataFrame(table, columns=column_names(TABLE)), path, TABLE, made_by)


def read_rows(path) -> list:
    """Return the samples of a table `listed_samples` as `write_rows` got them."""
    table = read_table(path, TABLE)
    table = table.astype(object).where(table.notna(), None)
    table["images"] = [list(names) for names in table["images"]]
    return [{**json.loads(row.pop("recipe")), **row} for row in table.to_dict("records")]


def hide_names(rows: list, key: bytes) -> list:
    """Give patients of hospital files (`is_private`) pseudonyms, in place; return who is who.

    With one key, a patient has the same pseudonym in every study, so that a network that has seen
    them is still recognised. Without it, nobody can tell whose a pseudonym is.
    """
    counts, names = Counter(), []
    for row in rows:
        if row["is_private"]:
            digest = hmac.digest(key, str(row["patient_id"]).encode(), "sha256")
            who = f"P{b32encode(digest)[:10].decode()}"
            counts[who] += 1
            own = {"sample_id": f"{who}-{counts[who]}", "patient_id": who}
            names.append(own | {f"original_{name}": row[name] for name in own})
            row |= own
    return names


def dropped_row(row: dict, dropped: Dropped, root: str) -> dict:
    """Return a sample's row of `dropped_samples`, without its folder and its patient's names."""
    detail = dropped.detail.replace(f"{root}/", "")
    if row.get("is_private"):
        case = row["case"]
        files = [*chain(*case["files"]), *case["images"], *(path for path, *_ in case["masks"])]
        for path in files:
            detail = detail.replace(path.removeprefix(f"{root}/"), "its file")
        detail = CLUES.sub("its file", detail)
    ids = {name: row[name] for name in ("sample_id", "patient_id")}
    return {**ids, "reason": dropped.reason, "detail": detail}


def places_by_series(rows: list) -> dict:
    """Return each series that samples need, with their places in it; None if they are all of it."""
    found = {uid: [] for row in rows for uid in row["images"]}
    for row in rows:
        if "center_z_mm" in row:
            found[row["images"][0]].append({key: row[key] for key in ("sample_id", *PLACE)})
    types = dict.fromkeys(PLACE, float)
    found = dict(sorted(found.items()))
    return {k: pd.DataFrame(own).astype(types) if own else None for k, own in found.items()}
