"""Measure one structure of one case: the rows that it adds to the tables of a comparison."""

from collections.abc import Mapping, Sequence
from itertools import combinations

import numpy as np
import pandas as pd

from quorum.agreement.consensus import STAPLE_THRESHOLD
from quorum.agreement.lesion_scores.scoring import LesionScorer
from quorum.agreement.measures import COMMON_MEASURES
from quorum.agreement.settings import MeasuringConfig
from quorum.agreement.structure import StructureMasks
from quorum.agreement.votes import Votes
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.images.lesions import match_readers, number_masks
from quorum.images.mask import Mask
from quorum.images.settings import MinLesionSize
from quorum.metrics.masks import MaskPair, added_path_length_mm, surface_dice

PAIR_MEASURES = (*COMMON_MEASURES, "surface_dice", "added_path_length_mm")

# The negative and the positive end of the axes x, y and z.
_PATIENT_SIDES = ("right", "left", "anterior", "posterior", "inferior", "superior")
_IMAGE_SIDES = ("left", "right", "top", "bottom", "first slices", "last slices")


def measure_structure(
    structure: StructureMasks, config: MeasuringConfig, *, has_instances: bool
) -> dict[str, list[Row]]:
    """Return rows by the table's name, without the columns that name the case and the structure.

    If the masks are unions of instances, their connected components don't count as lesions, and
    there are no votes for the fifth-reader test.
    """
    readers, models = (
        {name: grid_mask.mask for name, grid_mask in masks.items()}
        for masks in (structure.readers, structure.models)
    )
    votes = Votes.count(
        readers, models, structure.spacing_mm, config.min_lesion, structure.coverage
    )
    lesion_counts = {} if has_instances else _count_lesions(structure, config.min_lesion)
    rows = {
        "pairs": _pair_rows(structure, config),
        "repeats": _repeat_rows(structure, config),
        "masks": _mask_rows(votes, lesion_counts),
        "cases": [_case_row(structure, config)],
    }
    if has_instances:
        return rows
    lesions = _Lesions(structure, config.min_lesion)
    sides = _side_rows(structure, lesions)
    return rows | {"votes": [votes.as_row()], "lesions": lesions.rows(), "sides": sides}


def _pair_rows(structure: StructureMasks, config: MeasuringConfig) -> list[Row]:
    return [
        {"reader_a": a, "reader_b": b, "is_model": a in structure.models, **_mean(pairs, config)}
        for (a, b), pairs in structure.pairs.items()
    ]


class _Lesions:
    """The components of the readers' union, and who found any reader's lesion in each."""

    def __init__(self, structure: StructureMasks, min_lesion: MinLesionSize) -> None:
        self.structure = structure
        everyone = structure.readers | structure.models
        masks = {name: Mask.of(grid_mask.mask) for name, grid_mask in everyone.items()}
        readers = [masks[name] for name in structure.readers]
        self.matched = match_readers(readers, structure.spacing_mm, min_lesion)
        self.centers_vox = np.array([lesion.union.center_vox for lesion in self.matched])
        self.is_marked_by: dict[str, BoolArray] = {
            name: np.array([lesion.is_marked_in(mask) for lesion in self.matched])
            for name, mask in masks.items()
        }

    def rows(self) -> list[Row]:
        """Return a row per lesion, the largest first."""
        structure = self.structure
        rows: list[Row] = []
        for index, lesion in enumerate(self.matched):
            if lesion.is_speck:
                continue
            marking = [name for name, is_marked in self.is_marked_by.items() if is_marked[index]]
            center_mm = structure.geometry.index_to_lps(structure.start + self.centers_vox[index])
            rows.append(
                {
                    "lesion": len(rows) + 1,
                    "marked_by": "; ".join(marking),
                    "missed_by": "; ".join(sorted(self.is_marked_by.keys() - marking)),
                    "num_marking": len(lesion.readers),
                    "num_readers": len(structure.readers),
                    "volume_any_mm3": lesion.union.num_voxels * structure.spacing_mm.prod(),
                    "center_lps_mm": center_mm.round(1).tolist(),
                }
            )
        return rows


def _mean(pairs: Sequence[MaskPair], config: MeasuringConfig) -> Row:
    """Return the mean measures of all pairs of readings."""
    rows = [_measure(pair, config) for pair in pairs]
    return rows[0] if len(rows) == 1 else dict(pd.DataFrame(rows).mean())


def _measure(pair: MaskPair, config: MeasuringConfig) -> Row:
    return {
        **{name: measure.between_readers(pair) for name, measure in COMMON_MEASURES.items()},
        "surface_dice": surface_dice(pair, config.tolerance_mm),
        "added_path_length_mm": added_path_length_mm(pair, config.tolerance_mm),
        "added_path_length_back_mm": added_path_length_mm(pair.swapped, config.tolerance_mm),
        "volume_a_mm3": pair.subject.volume_mm3,
        "volume_b_mm3": pair.reference.volume_mm3,
    }


def _repeat_rows(structure: StructureMasks, config: MeasuringConfig) -> list[Row]:
    return [
        {
            "reader": name,
            "num_readings": len(masks),
            **_mean([MaskPair(*pair) for pair in combinations(masks, 2)], config),
        }
        for name, masks in structure.readings.items()
        if len(masks) > 1
    ]


def _count_lesions(structure: StructureMasks, min_lesion: MinLesionSize) -> dict[str, Row]:
    """Return each model's counts against all readers, and each reader's against the others."""
    masks = {name: Mask.of(first.mask) for name, (first, *_) in structure.readings.items()}
    readers = {name: masks[name] for name in structure.readers}
    box = list(zip(structure.start, structure.start + structure.votes.shape, strict=True))
    scorer = LesionScorer(readers, structure.geometry.part(box), structure.coverage, min_lesion)
    rows: dict[str, Row] = {}
    for name, mask in masks.items():
        if readers.keys() - {name}:
            _, counts = scorer.score(mask, left_out=name)
            rows[name] = {
                "num_lesions_found": counts.num_found,
                "num_lesions_missed": counts.num_lesions - counts.num_found,
                "num_lesions_extra": counts.num_false_positives,
            }
    return rows


def _mask_rows(votes: Votes, lesion_counts: Mapping[str, Row]) -> list[Row]:
    """Return a row per reader and model."""
    num_readers = len(votes.readers)
    mean_size = votes.sizes[:num_readers].mean()
    has_majority = num_readers > 1 and votes.sizes.any()
    dice = votes.against_others()[0] if has_majority else None
    rows = []
    for index, name in enumerate(votes.readers + votes.models):
        is_model = index >= num_readers
        size = votes.sizes[index]
        row: Row = {"reader": name, "is_model": is_model, "volume_mm3": size * votes.voxel_mm3}
        row |= lesion_counts.get(name, {})
        if is_model or num_readers > 1:
            row["volume_bias"] = size / mean_size - 1 if mean_size else np.nan
        # What only a model segmented doesn't change the readers' results.
        if dice is not None and (mean_size or (is_model and size)):
            row["dice_others"] = dice[index].mean() if is_model else dice[index, index]
        rows.append(row)
    return rows


def _case_row(structure: StructureMasks, config: MeasuringConfig) -> Row:
    num_readers = len(structure.readers)
    votes = structure.votes[structure.votes > 0].astype(np.int64)
    # Summed over all pairs of readers.
    intersections = (votes * (votes - 1) // 2).sum()
    unions = intersections + (votes * (num_readers - votes)).sum()
    voxel_mm3 = structure.spacing_mm.prod()
    return {
        "num_readers": num_readers,
        "is_2d": structure.is_2d,
        "conformity_index": intersections / unions if unions else np.nan,
        "volume_any_mm3": len(votes) * voxel_mm3,
        "volume_majority_mm3": structure.majority(config.ties).sum() * voxel_mm3,
        "volume_staple_mm3": (structure.staple >= STAPLE_THRESHOLD).sum() * voxel_mm3,
        "volume_all_mm3": (votes == num_readers).sum() * voxel_mm3,
    }


def _side_rows(structure: StructureMasks, lesions: _Lesions) -> list[Row]:
    """Return the mean distance between readers' surfaces on each side of their lesions.

    A surface voxel belongs to the side towards which it is farthest from its lesion's centre.
    Only lesions that both readers of a pair marked count.
    """
    is_anatomical = structure.has_spacing and not structure.is_2d
    direction = structure.geometry.direction if is_anatomical else np.eye(3)
    names = _PATIENT_SIDES if is_anatomical else _IMAGE_SIDES
    sums_mm = np.zeros(len(names))
    counts = np.zeros(len(names))
    numbers = number_masks([lesion.union for lesion in lesions.matched], structure.votes.shape)
    for (a, b), (pair, *_) in structure.pairs.items():
        if a in structure.models or not pair.has_surfaces:
            continue
        is_shared = lesions.is_marked_by[a] & lesions.is_marked_by[b]
        masks = (pair.subject, pair.reference)
        for mask, distances_mm in zip(masks, pair.distances_mm, strict=True):
            lesion = numbers[mask.surface] - 1
            offsets_zyx = (
                mask.surface_points_mm - lesions.centers_vox[lesion] * structure.spacing_mm
            )
            offsets = offsets_zyx[:, ::-1] @ direction.T
            side = np.stack([-offsets, offsets], axis=-1).reshape(len(offsets), -1).argmax(axis=1)
            sums_mm += np.bincount(side, distances_mm * is_shared[lesion], len(names))
            counts += np.bincount(side, is_shared[lesion], len(names))
    return [
        {"side": name, "distance_mm": sum_mm / count}
        for name, sum_mm, count in zip(names, sums_mm, counts, strict=True)
        if count
    ]
