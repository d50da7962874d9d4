"""Small valid tables of annotations, and the real ones, made once for all tests.

    paths = default_tables()                            # three series, seven nodules
    paths = make_tables(tmp_path, sizes=((4, 3),))      # one series, two nodules
    paths = write_tables(tmp_path, {"1": (SERIES, cube_contours(20, 100, 150, 4))})
    paths = real_tables()                               # LIDC-IDRI's own tables

Annotations are given as {annotation_id: (series_uid, contours)}, and a contour as (z_mm, rows,
columns). It runs along the first pixels outside the nodule, as in LIDC-IDRI.
"""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pandas as pd
from made_once import made_before, made_once

from quorum.chest.rating_scales import RATINGS
from quorum.config.cohort import CohortConfig, GroupingConfig
from quorum.core.table_schemas import column_names
from quorum.core.tables import write_table
from quorum.data.datasets.lidc.annotations import describe_annotations
from scripts.filter.group_annotations import group_annotations
from scripts.filter.list_series import list_series
from scripts.filter.measure_agreement import measure_agreement
from scripts.filter.read_annotations import read_annotations
from scripts.filter.select_nodules import select_nodules

SliceContour = tuple[float, np.ndarray, np.ndarray]
"""z [mm], rows and columns."""
Annotations = dict[str, tuple[str, list[SliceContour]]]
"""Each annotation's series and contours, by its id."""
NoduleSizes = Sequence[Sequence[int]]
"""For each series, the number of readers of each of its nodules."""

SERIES = "1.2.3"
NUM_SLICES = 40
SPACING_MM = 2.0
PIXEL_MM = 0.5
LOWEST_Z_MM = -100.0
DEFAULT_SIZES = ((4, 4), (4, 3), (4, 1, 5))

# As in a run's results.
REAL_TABLES = {
    "series": "list_series/series.csv",
    "slices": "list_series/slices.parquet",
    "annotations": "read_annotations/annotations.csv",
    "contours": "read_annotations/contours.parquet",
    "nodules": "group_annotations/nodules.csv",
}


def make_series(
    uids: Sequence[str] = (SERIES,), patients: Sequence[str] | None = None
) -> pd.DataFrame:
    """Return a table `series`: 40 slices of 2 mm, pixels of 0.5 mm, one patient per series."""
    return pd.DataFrame(
        {
            "series_uid": list(uids),
            "study_uid": [f"{uid}.0" for uid in uids],
            "patient_id": patients or [f"PATIENT-{k:04d}" for k in range(len(uids))],
            "pylidc_scan_id": range(1, len(uids) + 1),
            "slice_thickness_mm": SPACING_MM,
            "slice_spacing_mm": SPACING_MM,
            "pixel_spacing_mm": PIXEL_MM,
            "num_slices": NUM_SLICES,
            "num_instances": NUM_SLICES,
            "num_bytes": 21_000_000,
            "manufacturer": "GE",
            "license": "CC BY 3.0",
            "bucket": "a-bucket",
            "crdc_series_uuid": [f"uuid-{uid}" for uid in uids],
            "url": [f"s3://a-bucket/uuid-{uid}/*" for uid in uids],
        }
    )


def make_slices(uids: Sequence[str] = (SERIES,)) -> pd.DataFrame:
    """Return the table `slices` for `make_series`."""
    rows = [
        {"series_uid": uid, "slice_index": index, "z_mm": LOWEST_Z_MM + SPACING_MM * index}
        for uid in uids
        for index in range(NUM_SLICES)
    ]
    return pd.DataFrame(rows)


def ring(row: int, column: int, half: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the rows and the columns of a square contour, each (8 * half,).

    Its sides are `half` pixels away from the centre (row, column). So it encloses a mask that is
    2 * half - 1 pixels wide.
    """
    rising = np.arange(-half, half)
    low = np.full_like(rising, -half)
    high = np.full_like(rising, half)
    # The top, right, bottom and left side.
    rows = np.concatenate([low, rising, high, -rising])
    columns = np.concatenate([rising, high, -rising, low])
    return row + rows, column + columns


def cube_contours(
    slice_index: int, row: int, column: int, half: int, num_slices: int = 3
) -> list[SliceContour]:
    """Return the same `ring` on each of `num_slices` slices around `slice_index`."""
    first = slice_index - num_slices // 2
    return [
        (LOWEST_Z_MM + SPACING_MM * index, *ring(row, column, half))
        for index in range(first, first + num_slices)
    ]


def make_contours(annotations: Annotations) -> pd.DataFrame:
    """Return the table `contours` of some annotations."""
    table = []
    for annotation_id, (uid, contours) in annotations.items():
        for index, (z_mm, rows, columns) in enumerate(contours):
            is_inclusion = True
            table.append((annotation_id, uid, index, z_mm, is_inclusion, list(rows), list(columns)))
    return pd.DataFrame(table, columns=column_names("contours"))


def make_marks(annotations: Annotations, series: pd.DataFrame) -> pd.DataFrame:
    """Return the ids and the ratings (all 3) of some annotations."""
    patient_of = dict(zip(series["series_uid"], series["patient_id"], strict=True))
    marks = pd.DataFrame({"annotation_id": list(annotations)})
    marks["series_uid"] = [uid for uid, _ in annotations.values()]
    marks["patient_id"] = marks["series_uid"].map(patient_of)
    marks["session"] = pd.Series(pd.NA, index=marks.index, dtype="Int64")
    marks["mark_id"] = marks["annotation_id"]
    return marks.assign(**dict.fromkeys(RATINGS, 3))


def make_annotations(sizes: NoduleSizes = DEFAULT_SIZES) -> Annotations:
    """Return annotations of blocks, with ids from 1, in the series 1.2.0, 1.2.1 and so on.

    A series' nodules lie below each other on the middle slice, too far apart to touch. The readers
    of one nodule differ by a pixel or two in size and place.
    """
    annotations = {}
    for series, readers_per_nodule in enumerate(sizes):
        for nodule, num_readers in enumerate(readers_per_nodule):
            for reader in range(num_readers):
                contours = cube_contours(
                    slice_index=NUM_SLICES // 2,
                    row=100 + 60 * nodule,
                    column=150 + reader % 2,
                    half=4 + (reader + nodule) % 3,
                )
                annotation_id = str(len(annotations) + 1)
                annotations[annotation_id] = (f"1.2.{series}", contours)
    return annotations


def write_tables(
    folder: Path, annotations: Annotations, patients: Sequence[str] | None = None
) -> dict[str, Path]:
    """Write series, slices, annotations and contours; return their paths by name."""
    uids = sorted({uid for uid, _ in annotations.values()})
    series = make_series(uids, patients)
    contours = make_contours(annotations)
    tables = {
        "series": series,
        "slices": make_slices(uids),
        "contours": contours,
        "annotations": describe_annotations(make_marks(annotations, series), contours, series),
    }
    paths = {name: Path(folder, Path(REAL_TABLES[name]).name) for name in tables}
    for name, table in tables.items():
        write_table(table, paths[name], name)
    return paths


def default_tables() -> dict[str, Path]:
    """Return the paths of `make_tables` with its defaults, made once; treat them as read-only."""
    folder = made_once("default_tables", make_tables)
    return {name: folder / Path(file).name for name, file in REAL_TABLES.items()}


def make_tables(
    folder: Path, sizes: NoduleSizes = DEFAULT_SIZES, patients: Sequence[str] | None = None
) -> dict[str, Path]:
    """Write all tables up to the `nodules` of group_annotations; return their paths by name."""
    paths = write_tables(folder, make_annotations(sizes), patients)
    nodules = Path(folder, "nodules.csv")
    group_annotations(**paths, out_nodules=nodules, config=GroupingConfig())
    return paths | {"nodules": nodules}


def real_tables() -> dict[str, Path]:
    """Return the paths of LIDC-IDRI's tables by name: the tiny run's if it exists, or new ones."""
    run = made_before("tiny_run")
    folder = run / "results" if run else made_once("real_tables", _make_real_tables)
    return {name: folder / file for name, file in REAL_TABLES.items()}


def real_agreement() -> dict[str, Path]:
    """Return the paths of LIDC-IDRI's `nodules` with four readers, and of their `agreement`."""
    folder = made_once("real_agreement", _measure_real_agreement)
    return {name: folder / f"{name}.csv" for name in ("nodules", "agreement")}


def _measure_real_agreement(folder: Path) -> None:
    tables = real_tables()
    geometry = {name: tables[name] for name in ("series", "slices")}
    select_nodules(
        **geometry,
        nodules=tables["nodules"],
        out_nodules=folder / "nodules.csv",
        out_attrition=folder / "attrition.csv",
        config=CohortConfig(min_annotations=4, max_annotations=4, num_patients=None),
    )
    measure_agreement(
        **geometry,
        nodules=folder / "nodules.csv",
        contours=tables["contours"],
        out_agreement=folder / "agreement.csv",
        threads=2,
    )


def _make_real_tables(folder: Path) -> None:
    """Write `REAL_TABLES` from pylidc's database, with the first three steps of a run."""
    paths = {name: folder / file for name, file in REAL_TABLES.items()}
    nodules = paths.pop("nodules")
    list_series(out_series=paths["series"], out_slices=paths["slices"])
    read_annotations(
        series=paths["series"],
        out_annotations=paths["annotations"],
        out_contours=paths["contours"],
    )
    group_annotations(**paths, out_nodules=nodules, config=GroupingConfig())
