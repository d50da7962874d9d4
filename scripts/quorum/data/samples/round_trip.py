"""Resample a stored sample back to the grid of its files, and measure what its masks have lost."""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import combinations

import numpy as np
import pandas as pd

from quorum.agreement.consensus import reader_indices
from quorum.core.arrays import FloatArray, ReaderBits
from quorum.core.errors import InputError
from quorum.core.overlap import dice_of_counts
from quorum.data.samples.sample import Sample
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.lesions import find_lesions, is_covered
from quorum.images.mask import Mask
from quorum.images.resampling import resample_all
from quorum.images.sample_grid import as_stored

# ASSUME: a structure has vanished below a Dice of 0.25 with its file, and two have merged if less
# than a tenth of their difference is left (choice).
_MIN_DICE = 0.25
_MIN_KEPT_DIFFERENCE = 0.1
# ASSUME: a mask is poor below this Dice, which a model could then hardly exceed, and so is a case
# with that mean over its structures. Below 0.5, a mask is mostly lost (choice).
_MIN_GOOD_DICE = 0.7
_MIN_KEPT_DICE = 0.5
# ASSUME: a loss is systematic from two cases on, if these are a tenth of all (choice).
_MIN_CASES = 2
_MIN_SHARE_OF_CASES = 0.1
_ALLOW = "or accept it with source.allows_losses: true"


@dataclass(frozen=True)
class RoundTrip:
    """What became of one structure of a sample: columns of the table `structure_agreement`."""

    round_trip_dice: float | None = None
    round_trip_volume_ratio: float | None = None
    num_lost_parts: int = 0
    merged_with: str | None = None


def measure_round_trip(
    native: Sample,
    stored: LabelMap,
    grid: Geometry,
    structures: Sequence[str],
    lesions: Collection[str],
) -> list[RoundTrip]:
    """Compare each structure's masks in a shard with those that were read from the files.

    Args:
        native: The sample before resampling, with the axes of the stored one.
        stored: Its masks in the shard.
        grid: Their geometry in the shard.
        structures: Their names.
        lesions: Those of the names that are lesions.
    """
    if native.masks is None:
        return []
    if native.is_sparse:
        # A scribble has no outline to lose, and resampling keeps a label wherever one was drawn.
        return [RoundTrip()] * len(structures)
    original = native.masks
    geometry = as_stored(native.grid, grid)
    voxel_ratio = math.prod(grid.spacing_mm) / math.prod(geometry.spacing_mm)
    merged = _find_merged(original, stored, voxel_ratio, structures)
    # Only the boxes around the masks are resampled, with room for the kernel.
    ratios = np.divide(grid.spacing_mm, geometry.spacing_mm)
    margin = 2 * math.ceil(max(*ratios, *(1 / ratios)))
    if geometry is grid and np.array_equal(original.values, stored.values):
        return [RoundTrip(1.0, 1.0) if bits.any() else RoundTrip() for bits in original.table.T]
    return [
        _compare(
            *_crop(original, number, geometry, margin),
            *_crop(stored, number, grid, margin),
            merged.get(name),
            is_lesion=name in lesions,
        )
        for number, name in enumerate(structures)
    ]


def require_no_losses(samples: pd.DataFrame, masks: pd.DataFrame) -> None:
    """Check that no channel or structure is lost in many samples, and that few samples are poor.

    Args:
        samples: Table `samples`.
        masks: Table `structure_agreement`.

    Raises:
        InputError: If many are.
    """
    damaged = samples.dropna(subset="lost_channels")
    if _are_many(len(damaged), len(samples)):
        raise InputError(
            f"the channel {damaged['lost_channels'].iloc[0]} loses its values, by rounding or "
            f"clipping, in {_describe_cases(damaged, samples)}",
            "samples that keep the values of the files",
            f"give it a physical unit, such as SUV, under `channels` in quorum.yaml, {_ALLOW}",
        )
    for structure, rows in masks.dropna(subset="round_trip_dice").groupby("structure"):
        losses = {"vanishes": rows[rows["round_trip_dice"] < _MIN_DICE]}
        losses |= {f"merges with {other}": part for other, part in rows.groupby("merged_with")}
        losses["is mostly lost"] = rows[rows["round_trip_dice"] < _MIN_KEPT_DICE]
        for loss, lost in losses.items():
            if _are_many(len(lost), len(rows)):
                raise InputError(
                    f"after resampling, the structure {structure} {loss} in "
                    f"{_describe_cases(lost, rows)}",
                    "voxels that are small enough for every structure",
                    f"set a smaller make_samples.spacing_mm, {_ALLOW}",
                )
    measured = masks.dropna(subset="round_trip_dice")
    cases = measured.groupby("sample_id")["round_trip_dice"].mean().reset_index()
    poor = poor_rows(cases)
    if _are_many(len(poor), len(cases)):
        raise InputError(
            f"after resampling, the masks have a Dice below {_MIN_GOOD_DICE} with their files in "
            f"{_describe_cases(poor, cases)} with {poor['round_trip_dice'].iloc[0]:.2f}",
            "voxels that are small enough for every case",
            f"set a smaller make_samples.spacing_mm, {_ALLOW}",
        )


def lost_lesion_warnings(masks: pd.DataFrame, lesions: Collection[str]) -> list[str]:
    """Return a sentence for each structure of which resampling loses lesions, however small.

    Args:
        masks: Table `structure_agreement`.
        lesions: The structures that are lesions.
    """
    warnings = []
    for structure, rows in masks[masks["structure"].isin(lesions)].groupby("structure"):
        damaged = rows[rows["num_lost_parts"] > 0]
        if len(damaged):
            warnings.append(
                f"resampling loses {damaged['num_lost_parts'].sum()} of the readers' lesions of "
                f"{structure}, in {_describe_cases(damaged, rows)}, so the model can't learn from "
                "them; to keep them, set a smaller make_samples.spacing_mm"
            )
    return warnings


def poor_rows(table: pd.DataFrame) -> pd.DataFrame:
    """Return a table's rows with a poor `round_trip_dice`, the worst first."""
    poor = table[table["round_trip_dice"] < _MIN_GOOD_DICE]
    return poor.sort_values("round_trip_dice", kind="stable")


def _compare(
    before: ReaderBits,
    geometry: Geometry,
    after: ReaderBits,
    grid: Geometry,
    merged: str | None,
    *,
    is_lesion: bool,
) -> RoundTrip:
    if not before.any():
        return RoundTrip()
    num_before = num_after = num_shared = num_lost_parts = 0
    for reader in reader_indices(np.bitwise_or.reduce(before, axis=None)):
        original = (before >> reader & 1).astype(bool)
        restored = resample_all(after >> reader & 1, grid, geometry) >= 0.5
        num_before += int(original.sum())
        num_after += int(restored.sum())
        num_shared += int((original & restored).sum())
        found = find_lesions(Mask.of(original), geometry.spacing_mm)
        components = found.masks if is_lesion else found.masks + found.specks
        left = Mask.of(restored)
        num_lost_parts += sum(not is_covered(component, left) for component in components)
    dice = float(dice_of_counts(num_shared, num_before + num_after, if_empty=np.nan))
    return RoundTrip(dice, num_after / num_before, num_lost_parts, merged)


def _crop(
    masks: LabelMap, structure: int, geometry: Geometry, margin: int
) -> tuple[ReaderBits, Geometry]:
    box = masks.box(structure, margin)
    return masks.readers(structure, box), geometry.part([(side.start, side.stop) for side in box])


def _find_merged(
    original: LabelMap, stored: LabelMap, voxel_ratio: float, structures: Sequence[str]
) -> dict[str, str]:
    """Return for each structure another that it differs from in the files, but not in the shard."""
    shared_before = _count_shared(original)
    shared_after = _count_shared(stored)
    merged = {}
    for first, second in combinations(range(len(structures)), 2):
        if shared_after[first, second]:
            kept_vox = _count_differing(shared_after, first, second) * voxel_ratio
            if kept_vox < _MIN_KEPT_DIFFERENCE * _count_differing(shared_before, first, second):
                merged[structures[first]] = structures[second]
                merged[structures[second]] = structures[first]
    return merged


def _count_shared(masks: LabelMap) -> FloatArray:
    """Return the number of voxels that each two structures share: (structure, structure)."""
    is_inside = (masks.table > 0).astype(float)
    shared: FloatArray = (is_inside.T * masks.counts) @ is_inside
    return shared


def _count_differing(shared: FloatArray, first: int, second: int) -> float:
    return float(shared[first, first] + shared[second, second] - 2 * shared[first, second])


def _are_many(count: int, total: int) -> bool:
    return count >= max(_MIN_CASES, _MIN_SHARE_OF_CASES * total)


def _describe_cases(affected: pd.DataFrame, cases: pd.DataFrame) -> str:
    return f"{len(affected)} of {len(cases)} cases, such as {affected['sample_id'].iloc[0]}"
