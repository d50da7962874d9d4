"""The list of a data set's samples, as a table `listed_samples` that jobs on any node can read.

What the split and the shards need has a column each. All else is JSON in the column `recipe`.
"""

import dataclasses
import json
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from quorum.core.errors import DropReason
from quorum.core.stand_ins import Identifier, hide
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.sample import ListedSample, Position

_TABLE = "listed_samples"


def write_listing(samples: Iterable[ListedSample], path: Path) -> None:
    """Write samples as the table `listed_samples`."""
    write_table([_to_row(sample) for sample in samples], path, _TABLE)


def read_listing(path: Path) -> list[ListedSample]:
    """Return the samples of a table `listed_samples`, in its order.

    Raises:
        InputError: If the table is missing or damaged.
    """
    return samples_in(read_table(path, _TABLE))


def samples_in(table: pd.DataFrame) -> list[ListedSample]:
    """Return the samples of a table `listed_samples` that has been read, in its order."""
    names = list(table.columns)
    rows = table.to_numpy(object, na_value=None)
    return [_from_row(dict(zip(names, row, strict=True))) for row in rows]


def positions_by_series(samples: Iterable[ListedSample]) -> dict[str, pd.DataFrame | None]:
    """Return where the samples are in each series that they need, sorted by the series' UIDs.

    Returns:
        For each series a table with `sample_id` and the fields of `Position`, or None if none of
        its samples has a position, because they use the whole series.
    """
    rows_by_series: dict[str, list[Row]] = {}
    for sample in samples:
        for series_uid in sample.series_uids:
            rows_by_series.setdefault(series_uid, [])
        if sample.position is not None:
            row: Row = {"sample_id": sample.sample_id, **sample.position._asdict()}
            rows_by_series[sample.series_uids[0]].append(row)

    column_types = dict.fromkeys(Position._fields, float)
    return {
        series_uid: pd.DataFrame(rows).astype(column_types) if rows else None
        for series_uid, rows in sorted(rows_by_series.items())
    }


def _to_row(sample: ListedSample) -> Row:
    """Return a sample as a row; what has no column of its own goes into `recipe`, as JSON."""
    details = {
        "recipe": sample.recipe,
        "mask_uids": sample.mask_uids,
        "place": sample.position,
        "covariates": dict(sample.covariates),
        "dropped": sample.dropped,
        "is_unsegmented": sample.is_unsegmented,
        "is_sparse": sample.is_sparse,
        "is_private": sample.is_private,
        "is_listed_later": sample.is_listed_later,
        "copy_group": sample.duplicate_group,
        "files_digest": sample.files_digest,
        "image_digest": sample.image_digest,
    }
    return {
        "sample_id": sample.sample_id,
        "patient_id": sample.patient_id,
        "original_patient_id": sample.original_patient_id,
        "class": sample.category,
        "strata": sample.strata,
        "published_part": sample.published_part,
        "images": [str(series_uid) for series_uid in sample.series_uids],
        "recipe": json.dumps(details, default=_to_json_value),
    }


def _from_row(row: Mapping[Any, Any]) -> ListedSample:
    """Undo `_to_row`, for a row from pandas whose missing values are None."""
    details = json.loads(row["recipe"])
    if details["is_private"]:
        # This job's log must not show what the listing has replaced by pseudonyms.
        for uid in row["images"]:
            patient = Identifier(row["original_patient_id"] or "", "patient", uid)
            hide([patient, Identifier(uid)])
    return ListedSample(
        sample_id=row["sample_id"],
        patient_id=row["patient_id"],
        original_patient_id=row["original_patient_id"],
        recipe=details["recipe"],
        category=row["class"],
        strata=row["strata"],
        published_part=row["published_part"],
        series_uids=tuple(row["images"]),
        mask_uids=tuple(details["mask_uids"]),
        position=Position(*details["place"]) if details["place"] else None,
        covariates=details["covariates"],
        dropped=DropReason(*details["dropped"]) if details["dropped"] else None,
        is_unsegmented=details["is_unsegmented"],
        is_sparse=details["is_sparse"],
        is_private=details["is_private"],
        is_listed_later=details["is_listed_later"],
        duplicate_group=details["copy_group"],
        files_digest=details["files_digest"],
        image_digest=details["image_digest"],
    )


def _to_json_value(value: object) -> object:
    """Convert what `json` can't write: dataclasses, paths, and NumPy's and pandas' values."""
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, np.ndarray | np.generic):
        return value.tolist()
    if value is pd.NA:
        return None
    if isinstance(value, Path):
        return str(value)
    raise TypeError(
        f"a ListedSample of the data set's plugin has a value of the type {type(value).__name__}, "
        "which can't be written as JSON; use numbers, strings, lists, dictionaries, paths or "
        "dataclasses"
    )
