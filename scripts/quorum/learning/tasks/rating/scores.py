"""Rows of the table `rating_scores`, from any model that predicts shares of readers."""

import dataclasses
from collections.abc import Iterable, Mapping, Sequence
from typing import Self

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.chest.ordinal import SUSPICION_ROW, SUSPICIOUS_STEP, moments
from quorum.chest.rating_scales import RATINGS
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray, ReaderBits
from quorum.data.samples.sample import MAX_READERS
from quorum.learning.tasks.rating.calibration import suspicion_from_concepts

RATING_COLUMNS = ("ratings", "diameter_mm", "volume_native_mm3", "consensus_native_mm3")
"""The shards' columns that `RatedNodules` needs, besides `num_readers`."""

# A nodule's length is sought in steps of 5 degrees, which makes it at most 0.1 % too short.
_ANGLES_RAD = np.deg2rad(np.arange(0, 180, 5))


@dataclasses.dataclass(frozen=True)
class RatedNodules:
    """The readers' ratings of n nodules, and the sizes of their masks."""

    sample_id: Array
    num_readers: IntArray
    ratings: FloatArray
    """(n, 9, readers), with nan for what is missing."""
    diameter_mm: FloatArray
    consensus_volume_mm3: FloatArray
    reader_volumes_mm3: FloatArray
    """(n, readers)."""
    reader_diameters_mm: FloatArray
    """(n, readers), from `reader_diameters`."""

    @classmethod
    def from_columns(
        cls,
        sample_id: ArrayLike,
        columns: Mapping[str, Array],
        readers: Iterable[ReaderBits],
        spacing_mm: float,
    ) -> Self:
        """Collect them from the shards' columns, and from each nodule's masks (z, y, x)."""
        return cls(
            sample_id=np.asarray(sample_id),
            num_readers=columns["num_readers"],
            ratings=columns["ratings"],
            diameter_mm=columns["diameter_mm"],
            consensus_volume_mm3=columns["consensus_native_mm3"],
            reader_volumes_mm3=columns["volume_native_mm3"],
            reader_diameters_mm=reader_diameters(readers, spacing_mm),
        )

    def subset(self, is_kept: BoolArray) -> Self:
        """Return the nodules for which `is_kept` (nodules,) is true."""
        names = [field.name for field in dataclasses.fields(self)]
        return type(self)(**{name: getattr(self, name)[is_kept] for name in names})


def rating_scores(
    nodules: RatedNodules,
    shares: FloatArray,
    *,
    mask_source: str,
    mask_volume_mm3: FloatArray,
    concept_weights: Sequence[float],
) -> pd.DataFrame:
    """Return one row per nodule and rating, without the columns that name the run.

    Args:
        nodules: The readers' ratings.
        shares: The predicted share of readers above each level in `ordinal.STEPS`: (n, steps).
        mask_source: Whose mask the model saw, `readers` or `model`.
        mask_volume_mm3: The volume of that mask: (n,).
        concept_weights: From `calibration.fit_concepts`.
    """
    predicted = moments(shares)
    has_rated = np.isfinite(nodules.ratings[:, SUSPICION_ROW])
    suspicion_columns = {
        "from_characteristics": suspicion_from_concepts(
            predicted.mean, mask_volume_mm3, concept_weights
        ),
        "share_suspecting": shares[:, SUSPICIOUS_STEP],
        "reader_diameters_mm": _list_by_nodule(nodules.reader_diameters_mm, has_rated),
        "reader_volumes_mm3": _list_by_nodule(nodules.reader_volumes_mm3, has_rated),
    }
    tables = []
    for row, name in enumerate(RATINGS):
        reader_values = [
            values[np.isfinite(values)].astype(int).tolist() for values in nodules.ratings[:, row]
        ]
        table = pd.DataFrame(
            {
                "sample_id": nodules.sample_id,
                "num_readers": nodules.num_readers,
                "diameter_mm": nodules.diameter_mm,
                "volume_mm3": np.nanmean(nodules.reader_volumes_mm3, 1),
                "mask_source": mask_source,
                "rating": name,
                "reader_values": reader_values,
                "predicted": predicted.mean[:, row],
                "spread": predicted.spread[:, row],
            }
        )
        tables.append(table.assign(**suspicion_columns) if row == SUSPICION_ROW else table)
    return pd.concat(tables, ignore_index=True)


def reader_diameters(readers: Iterable[ReaderBits], spacing_mm: float) -> FloatArray:
    """Return the largest diameter within a slice that each reader drew [mm]; 0 without a mask.

    Args:
        readers: Each nodule's masks: (z, y, x).
        spacing_mm: The size of a pixel.

    Returns:
        (nodules, `MAX_READERS`).
    """
    diameters_px = [_diameters_px(bits) for bits in readers]
    return np.array(diameters_px).reshape(-1, MAX_READERS) * spacing_mm


def _diameters_px(readers: ReaderBits) -> FloatArray:
    """Return each reader's largest extent within any slice of masks (z, y, x): (`MAX_READERS`,)."""
    z, y, x = np.nonzero(readers)
    bits = readers[z, y, x]
    # Each voxel's position along each direction in the slice: (voxel, angle).
    projections = np.outer(y, np.sin(_ANGLES_RAD)) + np.outer(x, np.cos(_ANGLES_RAD))
    diameters = np.zeros(MAX_READERS)
    for reader in range(MAX_READERS):
        is_inside = (bits >> reader & 1) > 0
        if is_inside.any():
            # The voxels are sorted by slice, so a slice starts wherever z changes. `reduceat` takes
            # the extreme from each start to the next: (slice, angle).
            slice_starts = np.flatnonzero(np.diff(z[is_inside], prepend=-1))
            highest = np.maximum.reduceat(projections[is_inside], slice_starts)
            lowest = np.minimum.reduceat(projections[is_inside], slice_starts)
            # From centre to centre, plus half a pixel at each end.
            diameters[reader] = (highest - lowest).max() + 1
    return diameters


def _list_by_nodule(values: FloatArray, has_rated: BoolArray) -> list[list[float]]:
    """Return each nodule's values of the readers who rated it; both are (nodules, readers)."""
    pairs = zip(values, has_rated, strict=True)
    return [by_reader[is_listed].round(3).tolist() for by_reader, is_listed in pairs]
