"""List LIDC-IDRI's nodules as samples."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Self, TypeAlias

import numpy as np
import pandas as pd

from quorum.chest.rating_scales import MIDDLE, RATINGS
from quorum.core.arrays import FloatArray
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from quorum.data.samples.sample import Covariate, ListedSample, Position
from quorum.images.contours import SliceContour, contours_by_annotation
from quorum.images.scans import NoduleLocation, Raster

_NODULE_COVARIATES = ["diameter_mm", *(f"{rating}_median" for rating in RATINGS)]
_SERIES_COVARIATES = ["manufacturer", "slice_thickness_mm"]

_PlainContour: TypeAlias = tuple[float, bool, list[int], list[int]]
"""A `SliceContour` as JSON can hold it."""


@dataclass(frozen=True)
class Nodule(NoduleLocation):
    """All that is needed to cut out or simulate a nodule: the recipe of its `ListedSample`.

    Most attributes are the columns of these names in the table `nodules`.

    Attributes:
        ratings: The values of each rating, in the order of `annotation_ids`; nan if missing.
        median_ratings: The median of each rating; nan if nobody gave it.
        reader_status: How each reader marked the nodule; empty without reading sessions.
        plain_contours: See `contours`.
    """

    sample_id: str
    patient_id: str
    series_uid: str
    annotation_ids: list[str]
    diameter_mm: float
    ratings: dict[str, list[float]]
    median_ratings: dict[str, float]
    reader_status: list[int]
    plain_contours: list[list[_PlainContour]]

    @classmethod
    def from_row(cls, row: pd.Series, contours_of: Mapping[str, Sequence[SliceContour]]) -> Self:
        """Return the nodule in a row of the table `nodules`, given each annotation's contours."""
        location = {field.name: float(row[field.name]) for field in fields(NoduleLocation)}
        return cls(
            sample_id=row["sample_id"],
            patient_id=row["patient_id"],
            series_uid=row["series_uid"],
            annotation_ids=list(row["annotation_ids"]),
            **location,
            diameter_mm=float(row["diameter_mm"]),
            ratings={rating: list(row[f"{rating}_values"]) for rating in RATINGS},
            median_ratings={rating: float(row[f"{rating}_median"]) for rating in RATINGS},
            reader_status=list(row["reader_status"]),
            plain_contours=[
                [_to_plain(contour) for contour in contours_of[annotation_id]]
                for annotation_id in row["annotation_ids"]
            ],
        )

    @property
    def contours(self) -> list[list[SliceContour]]:
        """Each reader's contours, in the order of `annotation_ids`."""
        return [[_from_plain(contour) for contour in reader] for reader in self.plain_contours]

    def center_lps_mm(self, raster: Raster) -> FloatArray:
        """Return the centre (x, y, z) of the box around its contours, given its series' grid."""
        return raster.center_lps_mm(self.center_row_px, self.center_column_px, self.center_z_mm)

    @property
    def position(self) -> Position:
        """Where it is in its series."""
        return Position(
            center_z_mm=self.center_z_mm,
            min_z_mm=self.min_z_mm,
            max_z_mm=self.max_z_mm,
            min_row=self.min_row,
            max_row=self.max_row,
            min_column=self.min_column,
            max_column=self.max_column,
        )


def list_selected_nodules(nodules: Path, contours: Path, series: Path) -> list[ListedSample]:
    """Return one sample per nodule, from the files of tables `nodules`, `contours`, `series`."""
    nodule_table = read_table(nodules, "nodules")
    annotation_ids = {name for ids in nodule_table["annotation_ids"] for name in ids}
    contours_of = contours_by_annotation(read_table(contours, "contours"), annotation_ids)
    scanners = read_table(series, "series")[["series_uid", *_SERIES_COVARIATES]]
    return list_nodules(nodule_table.merge(scanners, on="series_uid", how="left"), contours_of)


def list_nodules(
    nodules: pd.DataFrame, contours_of: Mapping[str, Sequence[SliceContour]]
) -> list[ListedSample]:
    """Return one sample per nodule.

    Args:
        nodules: Table `nodules`. If it has the `manufacturer` and the `slice_thickness_mm` of each
            nodule's series, they become covariates too.
        contours_of: The contours of each annotation.
    """
    covariates: list[dict[str, Covariate]] = nodules.filter(
        [*_NODULE_COVARIATES, *_SERIES_COVARIATES]
    ).to_dict("records")
    strata = nodule_strata(nodules)
    samples = []
    for index, (_, row) in enumerate(nodules.iterrows()):
        nodule = Nodule.from_row(row, contours_of)
        samples.append(
            ListedSample(
                sample_id=nodule.sample_id,
                patient_id=nodule.patient_id,
                recipe=nodule,
                strata=strata[index],
                series_uids=(nodule.series_uid,),
                position=nodule.position,
                covariates=covariates[index],
            )
        )
    return samples


def with_benchmark_parts(samples: Sequence[ListedSample]) -> list[ListedSample]:
    """Return the samples, each with its patient's part in the frozen split lidc_v1, if any."""
    benchmark = read_table(CONFIG / "benchmarks" / "lidc_v1.csv", "benchmark_nodules")
    part_of = dict(zip(benchmark["patient_id"], benchmark["part"], strict=True))
    return [replace(sample, published_part=part_of.get(sample.patient_id)) for sample in samples]


def nodule_strata(nodules: pd.DataFrame) -> list[str]:
    """Return the strata by which the split is balanced, for each row of the table `nodules`.

    An example is `diameter1|malignancy3`: the smallest third of the diameters, and a median
    malignancy above 3 (1 is below, 2 is exactly 3). An unrated nodule has only the first part.
    """
    if nodules.empty:
        return []
    diameters_mm = nodules["diameter_mm"].to_numpy(float)
    limits_mm = np.quantile(diameters_mm, [1 / 3, 2 / 3])
    # 0, 1 or 2. A diameter that equals a limit belongs to the lower third.
    thirds = np.searchsorted(limits_mm, diameters_mm, side="left")
    sides_of_middle = np.sign(nodules["malignancy_median"].to_numpy(float) - MIDDLE)
    strata = []
    for third, side in zip(thirds, sides_of_middle, strict=True):
        stratum = f"diameter{third + 1}"
        if not np.isnan(side):
            stratum += f"|malignancy{int(side) + 2}"
        strata.append(stratum)
    return strata


def _to_plain(contour: SliceContour) -> _PlainContour:
    return contour.z_mm, contour.is_inclusion, contour.rows.tolist(), contour.columns.tolist()


def _from_plain(contour: _PlainContour) -> SliceContour:
    z_mm, is_inclusion, rows, columns = contour
    return SliceContour(z_mm, is_inclusion, np.asarray(rows), np.asarray(columns))
