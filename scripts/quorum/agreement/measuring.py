"""Measure one structure of one case: the rows that it adds to the tables of a comparison."""

from collections.abc import Iterable, Mapping
from functools import partial

import numpy as np

from quorum.agreement.measures import COMMON_MEASURES, DICE, EmptyMasks, Measure
from quorum.agreement.rules import Reference, ScoringRules
from quorum.agreement.scoring import (
    ALL_SCORES,
    CaseScores,
    Measurer,
    all_measures,
    lesion_scorer,
    score_case,
)
from quorum.agreement.settings import COMPARED_METHODS, MeasuringConfig
from quorum.agreement.structure import StructureMasks
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.images.lesions import match_readers, number_masks
from quorum.images.mask import Mask
from quorum.images.settings import MinLesionSize
from quorum.metrics.masks import MaskPair, added_path_length_mm, surface_dice
from quorum.metrics.scale import pixel_size_mm

PAIR_MEASURES = (*COMMON_MEASURES, "surface_dice", "added_path_length_mm")

# Against single readers, a model's summary has only the Dice. The table `pairs` has the distances.
_SUMMARIZED_SCORES: Mapping[Reference, Measurer] = {
    **ALL_SCORES,
    "readers": partial(all_measures, has_distances=False),
}

# The negative and the positive end of the axes x, y and z.
_PATIENT_SIDES = ("right", "left", "anterior", "posterior", "inferior", "superior")
_IMAGE_SIDES = ("left", "right", "top", "bottom", "first slices", "last slices")


def measure_structure(
    structure: StructureMasks,
    consensus: Mapping[str, Mask],
    config: MeasuringConfig,
    rules: ScoringRules,
    *,
    has_instances: bool,
) -> dict[str, list[Row]]:
    """Return rows by the table's name, without the columns that name the case and the structure.

    `consensus` has the structure's mask by each of `COMPARED_METHODS`. If the masks are unions of
    instances, their connected components don't count as lesions, and their votes are left to
    `CaseObjects`.
    """
    tolerance_mm = config.tolerance_for(pixel_size_mm(structure.spacing_mm))
    measure = partial(_measure, tolerance_mm=tolerance_mm)
    scored = score_case(
        structure, rules, {"readers": measure, "repeats": measure, "others": only_dice}
    )
    rows = {
        "pairs": pair_rows(scored),
        "repeats": _repeat_rows(scored),
        "masks": _mask_rows(scored, has_lesions=not has_instances),
        "cases": [_case_row(structure, consensus)],
    }
    if structure.models:
        in_full = score_case(structure, rules, _SUMMARIZED_SCORES)
        rows["scores"] = [
            row | {"name": name} for name in structure.models for row in in_full.rows(name)
        ]
    if has_instances:
        return rows
    lesions = _Lesions(structure, rules.min_lesion)
    sides = _side_rows(scored, lesions)
    votes = scored.votes(consensus.values())
    return rows | {"votes": [votes.as_row()], "lesions": lesions.rows(), "sides": sides}


def pair_rows(scored: CaseScores) -> list[Row]:
    """Return a row for each two readers, and then for each model and reader."""
    return [
        {
            "reader_a": each.subject,
            "reader_b": each.reader,
            "is_model": each.is_model,
            **each.values,
        }
        for each in sorted(scored.against("readers"), key=lambda score: score.is_model)
    ]


def measure_pair(
    pair: MaskPair, empty: EmptyMasks, measures: Iterable[Measure]
) -> dict[str, float]:
    """Return some measures of two masks of which neither is the reference, and their volumes."""
    values = {measure.name: measure.between_readers(pair, empty) for measure in measures}
    return values | {
        "volume_a_mm3": pair.subject.volume_mm3,
        "volume_b_mm3": pair.reference.volume_mm3,
    }


only_dice: Measurer = partial(measure_pair, measures=[DICE])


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
                    "center_lps_mm": center_mm.round(structure.geometry.decimals - 1).tolist(),
                }
            )
        return rows


def _measure(pair: MaskPair, empty: EmptyMasks, tolerance_mm: float) -> dict[str, float]:
    return measure_pair(pair, empty, COMMON_MEASURES.values()) | {
        "surface_dice": surface_dice(pair, tolerance_mm),
        "added_path_length_mm": added_path_length_mm(pair, tolerance_mm),
        "added_path_length_back_mm": added_path_length_mm(pair.swapped, tolerance_mm),
    }


def _repeat_rows(scored: CaseScores) -> list[Row]:
    readings = scored.masks.readings
    return [
        {"reader": each.reader, "num_readings": len(readings[each.reader]), **each.values}
        for each in scored.against("repeats")
    ]


def _mask_rows(scored: CaseScores, *, has_lesions: bool) -> list[Row]:
    """Return a row per reader and model. A reader is compared with the other readers."""
    masks = scored.masks
    mean_size = np.mean([reader.num_voxels for reader in masks.readers.values()])
    whole = {**masks.whole_readers, **masks.whole_models}
    rows = []
    for name, mask in (masks.readers | masks.models).items():
        row: Row = {"reader": name, "is_model": name in masks.models, "volume_mm3": mask.volume_mm3}
        row["dice_others"] = scored.mean_dice("others", [name])
        has_reference = masks.readers.keys() - {name}
        if has_reference and mean_size:
            row["volume_bias"] = mask.num_voxels / mean_size - 1
        if has_reference and has_lesions:
            _, counts = lesion_scorer(scored).score(whole[name], left_out=name)
            row["num_lesions_found"] = counts.num_found
            row["num_lesions_missed"] = counts.num_lesions - counts.num_found
            row["num_lesions_extra"] = counts.num_false_positives
        rows.append(row)
    return rows


def _case_row(structure: StructureMasks, consensus: Mapping[str, Mask]) -> Row:
    num_readers = len(structure.readers)
    votes = structure.votes[structure.votes > 0].astype(np.int64)
    # Summed over all pairs of readers.
    intersections = (votes * (votes - 1) // 2).sum()
    unions = intersections + (votes * (num_readers - votes)).sum()
    voxel_mm3 = structure.spacing_mm.prod()
    return {
        "num_readers": num_readers,
        "is_2d": structure.is_2d,
        "pixel_mm": pixel_size_mm(structure.spacing_mm),
        "conformity_index": intersections / unions if unions else np.nan,
        "pair_consensus": None,
        **structure.volumes(),
        **{
            f"volume_{name}_mm3": consensus[name].num_voxels * voxel_mm3
            for name in COMPARED_METHODS
        },
    }


def _side_rows(scored: CaseScores, lesions: _Lesions) -> list[Row]:
    """Return the mean distance between readers' surfaces on each side of their lesions.

    A surface voxel belongs to the side towards which it is farthest from its lesion's centre.
    Only lesions that both readers of a pair marked count.
    """
    structure = scored.masks
    is_anatomical = structure.has_spacing and not structure.is_2d
    direction = structure.geometry.direction if is_anatomical else np.eye(3)
    names = _PATIENT_SIDES if is_anatomical else _IMAGE_SIDES
    sums_mm = np.zeros(len(names))
    counts = np.zeros(len(names))
    numbers = number_masks([lesion.union for lesion in lesions.matched], structure.votes.shape)
    for score in scored.against("readers"):
        pair = score.pairs[0]
        if score.is_model or not pair.has_surfaces:
            continue
        is_shared = lesions.is_marked_by[score.subject] & lesions.is_marked_by[score.reader]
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
