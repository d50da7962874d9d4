"""Scores of a structure: model and readers against every reference, on one grid and region."""

import numpy as np

from quorum.cohort.split import run_parts
from quorum.core.errors import InputError
from quorum.evaluation.measures import FARTHEST, MEASURES, NAN, Outline, Pair
from quorum.images.geometry import tight_box
from quorum.samples.consensus import consensus_mask, leave_one_out_mask

MODEL, CONSENSUS, LATENT = "model", "consensus", "latent"
# ASSUME: a nodule is hit if the IoU with the reference is at least 0.1 (the overlap at which
# nnDetection, arXiv 2106.00817, counts a nodule as found on LUNA16).
HIT_IOU = 0.1


def reference_masks(
    readers, num_readers: int, *, numbers=None, staple=None, latent=None, consensus="majority"
) -> dict:
    """Return all reference masks of a sample by name: bool (z, y, x) each.

    These are consensus, reader1 .., others1 .. (with at least 2 readers) and latent (phantoms).
    `numbers` are the readers', from 0; by default, the first ones outlined it.
    """
    masks = {CONSENSUS: consensus_mask(readers, num_readers, staple, consensus)}
    numbers = range(num_readers) if numbers is None else numbers
    masks |= {f"reader{k + 1}": (readers >> k & 1) > 0 for k in numbers}
    if num_readers > 1:
        masks |= {f"others{k + 1}": leave_one_out_mask(readers, num_readers, k) for k in numbers}
    if latent is not None:
        masks[LATENT] = np.asarray(latent) > 0
    return masks


def readers_pairs(references) -> list:
    """Return the comparisons for readers: (subject, reference) names.

    Each reader against the majority of the others, and against the consensus (which includes that
    reader), then every pair of readers once.
    """
    numbers = [int(name.removeprefix("others")) for name in references if name.startswith("others")]
    return [
        *((f"reader{k}", f"others{k}") for k in numbers),
        *((f"reader{k}", CONSENSUS) for k in numbers),
        *((f"reader{a}", f"reader{b}") for a in numbers for b in numbers if a < b),
    ]


def diagonal_mm(shape, spacing_mm) -> float:
    """Return the diagonal of a grid; 2D images have no depth."""
    sides = np.multiply(shape, spacing_mm, dtype=float)
    return float(np.linalg.norm(sides[np.array(shape) > 1]))


def score_structure(
    predicted: dict, references: dict, *, coverage, spacing_mm, size_vox=None,
    readers_distance_mm=None,
) -> list:  # fmt: skip
    """Return a structure's rows, one per offset, subject and reference, with all measures.

    `predicted` maps click offsets in mm to the model's masks. The smallest offset gets every
    measure against all `references` (of `reference_masks`), the others only overlap and volume
    against the consensus. All masks are bool (z, y, x). Only voxels with `coverage` are scored;
    their border and the array's don't count as surface. `size_vox` is the image's, if smaller than
    the arrays, and `readers_distance_mm` the second tolerance of the surface Dice.
    """
    masks = {**references, **predicted}
    window, (first, *others) = tight_box(*masks.values()), sorted(predicted)
    known = coverage[window]
    outlines = {n: Outline(one[window], spacing_mm, known=known) for n, one in masks.items()}
    pairs = [*((first, name) for name in references), *readers_pairs(references)]
    pairs += [(offset, CONSENSUS) for offset in others]
    size_vox = coverage.shape if size_vox is None else size_vox
    farthest_mm, rows = diagonal_mm(size_vox, spacing_mm), []
    for one, reference in pairs:
        offset, subject = (one, MODEL) if one in predicted else (0.0, one)
        pair = Pair(outlines[one], outlines[reference], readers_distance_mm)
        found = score_pair(pair, farthest_mm, has_distances=one not in others)
        rows.append({"offset_mm": offset, "subject": subject, "reference": reference, **found})
    return rows


def score_pair(pair: Pair, farthest_mm: float, *, has_distances=True) -> dict:
    """Return all measures of a pair, and whether it is a hit or has an empty mask."""
    found = {
        name: one.value(pair, farthest_mm)
        if has_distances or not (one.is_of_surface or one.empty == FARTHEST)
        else NAN
        for name, one in MEASURES.items()
    }
    return found | {
        # Both empty: there was nothing to find, and nothing was found.
        "is_hit": not found["iou"] < HIT_IOU,
        "volume_mm3": pair.subject.volume_mm3,
        "is_empty": pair.num_empty > 0,
        "is_penalized": pair.num_empty == 1,
    }


def readers_distance(agreement, patient_of: dict, patients: set) -> float | None:
    """Return the typical distance between readers: the median ASSD of pairs of readers, in mm.

    None without any pair. `agreement` is the table, `patient_of` maps nodules to patients.

    # ASSUME: over the run's training patients, on the native grid, so that the tolerance doesn't
    # depend on the evaluation's grid or on scored nodules (choice).
    """
    chosen = agreement["sample_id"].map(patient_of).isin(patients)
    median = agreement.loc[chosen & (agreement["kind"] == "pair"), "assd_mm"].median()
    return None if np.isnan(median) else float(median)


def refuse_other_part(part: str, patients, splits):
    """Raise an InputError unless the predicted patients belong to their part of the split."""
    own = set(splits.loc[splits["part"] == part, "patient_id"])
    if strangers := sorted(set(patients) - own):
        raise InputError(
            f"the predictions are for {part} but contain the patient {strangers[0]} "
            f"({len(strangers)} in all) from another part of the split",
            "predictions for one part of this split",
            "recreate them with predict_samples",
        )


def training_patients(run: dict, splits) -> set:
    """Return the patients that a run (by part and fold), or an ensemble's members, trained on."""
    folds = sorted({part for part in splits["part"] if part.startswith("fold")})
    if run["part"].startswith("fold") and len(folds) >= 3:
        folds = run_parts(int(run["fold"]), len(folds))["train"]
    return set(splits.loc[splits["part"].isin(folds), "patient_id"])
