"""Decide which of a folder's structures are lesions, by the rules of `images.lesions`."""

import contextlib
import math
from collections.abc import Callable, Sequence

from quorum.cases.case import FolderCase
from quorum.cases.reading import CaseMasks
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import Dropped, check_name
from quorum.images.legend import MIN_ATLAS_STRUCTURES, Legend
from quorum.images.lesions import LesionEvidence, is_lesion_by_masks, is_lesion_by_name
from quorum.images.mask import Mask

# This many cases show how a structure varies, also if half of them lack it.
_MAX_READ_CASES = 30


def find_lesion_structures(
    legend: Legend,
    declared: Sequence[str] | None,
    cases: Sequence[FolderCase],
    read_masks: Callable[[FolderCase], CaseMasks],
) -> tuple[Sequence[str], str]:
    """Return the structures that are lesions, and how that is known: declared, or guessed.

    Args:
        legend: It has all structures.
        declared: The setting `lesions`.
        cases: All cases. Some of them are read if a structure's name doesn't tell.
        read_masks: Reads one of them.

    Raises:
        InputError: If a declared name isn't that of a structure.
    """
    names = [structure.name for structure in legend.structures]
    if legend.object_kind:
        return names, f"they are the classes of {legend.object_kind}"
    if declared is not None:
        for name in declared:
            check_name(
                name,
                names,
                "structure",
                "list only structures that your masks contain under `lesions` in the file "
                f"{SETTINGS_FILE} in your data folder",
            )
        return declared, "your settings"

    is_lesion = {name: is_lesion_by_name(name) for name in names}
    unclear = [name for name in names if is_lesion[name] is None]
    basis = "the names"
    if unclear:
        basis = "the masks" if len(unclear) == len(names) else "the names and masks"
        evidence, sometimes_absent = _measure(unclear, cases, read_masks)
        for name in unclear:
            is_in_every_case = name not in sometimes_absent
            is_lesion[name] = is_lesion_by_masks(evidence[name], is_in_every_case=is_in_every_case)
    origin = f"a guess from {basis}; to correct it, list them as `lesions` in {SETTINGS_FILE}"
    return [name for name in names if is_lesion[name]], origin


def _measure(
    names: Sequence[str], cases: Sequence[FolderCase], read_masks: Callable[[FolderCase], CaseMasks]
) -> tuple[dict[str, list[LesionEvidence]], set[str]]:
    """Measure one reader's mask of each structure in some of the cases, outside any test set.

    Also return the structures that one of these cases lacks. Unlabelled isn't lacking.
    """
    labelled = [case for case in cases if case.masks]
    labelled = [case for case in labelled if case.published_part != "test"] or labelled
    evidence: dict[str, list[LesionEvidence]] = {name: [] for name in names}
    sometimes_absent = set()
    for case in labelled[:: math.ceil(len(labelled) / _MAX_READ_CASES) or 1]:
        # Whoever reads the case for its samples counts it, with its reason.
        with contextlib.suppress(Dropped):
            masks = read_masks(case)
            if masks.is_sparse:
                continue
            spacing_mm = masks.geometry.spacing_mm
            frame = _atlas_box(masks)
            for name in names:
                readers = masks.by_structure.get(name, {}).values()
                if mask := next((each for each in readers if each.num_voxels), None):
                    evidence[name].append(LesionEvidence.of(mask, spacing_mm, frame))
                elif readers:
                    sometimes_absent.add(name)
    return evidence, sometimes_absent


def _atlas_box(masks: CaseMasks) -> Sequence[slice]:
    """Return the box around an atlas, in which no place depends on the field of view; or none."""
    if len(masks.by_structure) < MIN_ATLAS_STRUCTURES:
        return ()
    every_mask = [mask for readers in masks.by_structure.values() for mask in readers.values()]
    return Mask.merge(masks.geometry.shape, every_mask).box
