"""Resample a stored sample back to the grid of its files, and measure what its masks have lost."""

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations

import numpy as np
import pandas as pd
import scipy  # loads its parts on first use

from quorum.agreement.voting import reader_indices
from quorum.core.arrays import FloatArray, ReaderBits
from quorum.core.errors import InputError
from quorum.data.samples.grid import majority_objects
from quorum.data.samples.sample import Sample
from quorum.images.cores import place_instances
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.images.lesions import find_lesions, is_covered
from quorum.images.mask import Mask
from quorum.images.resampling import resample_all, resample_numbers
from quorum.images.sample_grid import as_stored
from quorum.metrics.overlap import dice_of_counts

OBJECT_COUNTS = ["num_objects", "num_merged_objects", "num_vanished_objects"]
"""The columns of the table `structure_agreement` that only instances and boxes have."""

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
# ASSUME: an object is kept from an IoU of 0.5 on, as in panoptic quality and AP50, and a class is
# mostly lost if more than half of its objects vanish (choice).
_MIN_KEPT_IOU = 0.5
_MAX_VANISHED_SHARE = 0.5
_ALLOW = "or accept the loss by adding --config 'source={allows_losses: true}'"


@dataclass(frozen=True)
class MaskRoundTrip:
    """What became of one structure of a sample: columns of the table `structure_agreement`."""

    round_trip_dice: float | None = None
    round_trip_volume_ratio: float | None = None
    num_lost_parts: int = 0
    merged_with: str | None = None
    num_objects: int | None = None
    num_merged_objects: int | None = None
    num_vanished_objects: int | None = None


def measure_round_trip(
    native: Sample,
    stored: LabelMap,
    grid: Geometry,
    structures: Sequence[str],
    lesions: Collection[str],
) -> list[MaskRoundTrip]:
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
        return [MaskRoundTrip()] * len(structures)
    original = native.masks
    geometry = as_stored(native.grid, grid)
    voxel_ratio = math.prod(grid.spacing_mm) / math.prod(geometry.spacing_mm)
    merged = _find_merged(original, stored, voxel_ratio, structures)
    # Only the boxes around the masks are resampled, with room for the kernel.
    ratios = np.divide(grid.spacing_mm, geometry.spacing_mm)
    margin = 2 * math.ceil(max(*ratios, *(1 / ratios)))
    if geometry is grid and np.array_equal(original.values, stored.values):
        return [
            MaskRoundTrip(1.0, 1.0) if bits.any() else MaskRoundTrip() for bits in original.table.T
        ]
    return [
        _compare(
            *_crop(original, number, geometry, margin),
            *_crop(stored, number, grid, margin),
            merged.get(name),
            is_lesion=name in lesions,
        )
        for number, name in enumerate(structures)
    ]


def count_lost_objects(native: Sample, grid: Geometry, legend: Legend) -> list[MaskRoundTrip]:
    """Count the majority's objects of each class, and those that merge or vanish in a shard.

    An object is kept if it has a core, and still matches its mask or box on the files' grid.
    Otherwise it has merged if other objects have more of it than the background. That includes
    being hidden by them, which no resolution mends.

    Args:
        native: The sample before resampling, with the axes of the stored one.
        grid: Its geometry in the shard.
        legend: It has an `object_kind`.
    """
    kind = legend.object_kind
    structures = [structure.name for structure in legend.structures]
    if native.is_sparse:
        return [MaskRoundTrip()] * len(structures)
    objects = majority_objects(native, legend)
    geometry = as_stored(native.grid, grid)
    numbers, is_core = place_instances(objects, kind, geometry, grid, native.ignored)
    with_core = set(np.unique(numbers[is_core]).tolist())
    if geometry is not grid:
        numbers = resample_numbers(numbers, grid, geometry)
    merged: Counter[str] = Counter()
    vanished: Counter[str] = Counter()
    for number, box in enumerate(scipy.ndimage.find_objects(numbers, len(objects)), start=1):
        each = objects[number - 1]
        if box and number in with_core:
            restored = Mask(numbers.shape, box, (numbers[box] == number) | (kind == "boxes"))
            num_shared = restored.num_shared(each.mask)
            num_either = restored.num_voxels + each.mask.num_voxels - num_shared
            if num_shared >= _MIN_KEPT_IOU * num_either:
                continue
        owners = numbers[each.mask.box][each.mask.inside]
        is_merged = np.sum((owners > 0) & (owners != number)) > np.sum(owners == 0)
        (merged if is_merged else vanished)[each.structure] += 1
    totals = Counter(each.structure for each in objects)
    return [
        MaskRoundTrip(
            num_objects=totals[name],
            num_merged_objects=merged[name],
            num_vanished_objects=vanished[name],
        )
        for name in structures
    ]


def object_losses(masks: pd.DataFrame) -> pd.DataFrame:
    """Return the `OBJECT_COUNTS` of each class, given the table `structure_agreement`."""
    counted = masks.dropna(subset="num_objects")
    return counted.groupby("structure", sort=False)[OBJECT_COUNTS].sum().astype(int)


def describe_losses(masks: pd.DataFrame) -> str:
    """Return the sums of the `OBJECT_COUNTS` in some rows of `structure_agreement`, in words."""
    total, num_merged, num_vanished = object_losses(masks).sum()
    return (
        f"of {total} objects, {num_merged} merged with or were hidden by others, and "
        f"{num_vanished} vanished"
    )


def lost_object_warnings(masks: pd.DataFrame) -> list[str]:
    """Return a sentence for each class whose objects merge or vanish in `structure_agreement`."""
    warnings = []
    for structure, _, num_merged, num_vanished in object_losses(masks).itertuples():
        if num_merged or num_vanished:
            rows = masks[masks["structure"] == structure]
            damaged = rows[rows["num_merged_objects"] + rows["num_vanished_objects"] > 0]
            warning = (
                f"when the masks are prepared for training, some objects of {structure} are lost "
                f"in {_describe_cases(damaged, rows)}, so the model can't learn from them: "
                f"{describe_losses(rows)}"
            )
            advice = (
                "; to keep small objects, set a smaller make_samples.spacing_mm (the voxel size "
                "for training)"
            )
            warnings.append(warning + advice if num_vanished else warning)
    return warnings


def require_no_losses(
    samples: pd.DataFrame, masks: pd.DataFrame, accepted: Collection[str] = ()
) -> None:
    """Check that no channel or structure is lost in many samples, and that few samples are poor.

    Args:
        samples: Table `samples`.
        masks: Table `structure_agreement`.
        accepted: The structures that may be lost.

    Raises:
        InputError: If many are.
    """
    damaged = samples.dropna(subset="lost_channels")
    if _are_many(len(damaged), len(samples)):
        raise InputError(
            "when the images are prepared for training, the channel "
            f"{damaged['lost_channels'].iloc[0]} loses its values, by rounding or clipping, in "
            f"{_describe_cases(damaged, samples)}",
            "the prepared images to keep the values of your files",
            "state that channel's physical unit, such as SUV, under `channels` in the quorum.yaml "
            f"of your data folder, {_ALLOW}",
        )
    for structure, total, _, num_vanished in object_losses(masks).itertuples():
        if num_vanished >= _MIN_CASES and num_vanished > _MAX_VANISHED_SHARE * total:
            raise InputError(
                f"after resampling to the voxel size for training, {num_vanished} of the {total} "
                f"labelled objects of {structure} vanish from the masks",
                "voxels that are small enough for the objects",
                "set a smaller make_samples.spacing_mm (the voxel size in mm) in your config file, "
                f"{_ALLOW}",
            )
    for structure, loss in _lost_structures(masks).items():
        if structure not in accepted:
            raise InputError(
                loss,
                "a voxel size for training that is small enough to keep every structure in the "
                "masks",
                "set a smaller make_samples.spacing_mm (the voxel size in mm) in your config file, "
                f"{_ALLOW}",
            )
    measured = masks.dropna(subset="round_trip_dice")
    cases = measured.groupby("sample_id")["round_trip_dice"].mean().reset_index()
    poor = poor_rows(cases)
    if _are_many(len(poor), len(cases)):
        raise InputError(
            "resampling to the voxel size for training distorts the masks: they have a Dice below "
            f"{_MIN_GOOD_DICE} with their original files in {_describe_cases(poor, cases)} (Dice "
            f"{poor['round_trip_dice'].iloc[0]:.2f})",
            "voxels that are small enough to preserve the masks of every case",
            "set a smaller make_samples.spacing_mm (the voxel size in mm) in your config file, "
            f"{_ALLOW}",
        )


def lost_anatomy_warnings(
    masks: pd.DataFrame, lesions: Collection[str], needed_spacings_mm: Mapping[str, float]
) -> dict[str, str]:
    """Return a sentence for each structure that the planner's spacing loses, except for lesions.

    Args:
        masks: Table `structure_agreement`.
        lesions: The structures that are lesions.
        needed_spacings_mm: As in `DataSetDescription`.
    """
    warnings = {}
    for structure, loss in _lost_structures(masks[~masks["structure"].isin(lesions)]).items():
        step_mm = needed_spacings_mm.get(structure)
        spacing = (
            f"[{step_mm:g}, {step_mm:g}, {step_mm:g}]"
            if step_mm
            else ("the voxel size of the original files")
        )
        warnings[structure] = (
            f"{loss}; to keep it, set make_samples.spacing_mm (the voxel size for training) to "
            f"{spacing}"
        )
    return warnings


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
                "them; to keep them, set a smaller make_samples.spacing_mm (the voxel size for "
                "training)"
            )
    return warnings


def poor_rows(table: pd.DataFrame) -> pd.DataFrame:
    """Return a table's rows with a poor `round_trip_dice`, the worst first."""
    poor = table[table["round_trip_dice"] < _MIN_GOOD_DICE]
    return poor.sort_values("round_trip_dice", kind="stable")


def _lost_structures(masks: pd.DataFrame) -> dict[str, str]:
    """Return how each structure is lost that vanishes, merges or is mostly lost in many cases."""
    sentences: dict[str, str] = {}
    for structure, rows in masks.dropna(subset="round_trip_dice").groupby("structure"):
        losses = {"vanishes": rows[rows["round_trip_dice"] < _MIN_DICE]}
        losses |= {f"merges with {other}": part for other, part in rows.groupby("merged_with")}
        losses["is mostly lost"] = rows[rows["round_trip_dice"] < _MIN_KEPT_DICE]
        for loss, lost in losses.items():
            if _are_many(len(lost), len(rows)):
                cases = _describe_cases(lost, rows)
                sentence = f"after resampling, the structure {structure} {loss} in {cases}"
                sentences.setdefault(str(structure), sentence)
    return sentences


def _compare(
    before: ReaderBits,
    geometry: Geometry,
    after: ReaderBits,
    grid: Geometry,
    merged: str | None,
    *,
    is_lesion: bool,
) -> MaskRoundTrip:
    if not before.any():
        return MaskRoundTrip()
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
    return MaskRoundTrip(dice, num_after / num_before, num_lost_parts, merged)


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
