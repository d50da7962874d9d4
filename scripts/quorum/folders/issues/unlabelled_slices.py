"""Find the cases in which a reader left slices out, so that these never count as background."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from quorum.cases.case import FolderCase
from quorum.cases.reading import CaseMasks
from quorum.cases.settings import OpenQuestionError
from quorum.core.errors import Dropped
from quorum.folders.issues.checks import (
    ReadMasks,
    has_sparse_masks,
    holds_for_most,
    sample_evenly,
)
from quorum.folders.voxels.survey import CaseSurvey
from quorum.images.mask import Mask
from quorum.images.skipped_slices import (
    KEY_SLICE_WIDTH,
    POSSIBLE_KEY_SLICE_WIDTH,
    LoneSlices,
    key_slices,
    outside_key_slices,
    skipped_in_structures,
)

# ASSUME: if a quarter of the cases can't be scored, the user must know before the run (choice).
_MIN_SHARE_TO_ASK = 0.25
_EXPECTED = (
    "to be told whether the annotator skipped these slices (not_drawn), or the structure really "
    "isn't in them (background)"
)
_ANSWERS = ("empty_slices: not_drawn", "empty_slices: background")


def find_skipping_cases(
    cases: Sequence[FolderCase], surveys: Mapping[str, CaseSurvey], read_masks: ReadMasks
) -> set[str]:
    """Return the names of the cases whose masks skip slices, or are on one key slice.

    Raises:
        InputError: If many masks are on every few slices, or one of several structures is usually
            on a key slice.
    """
    volumes = [case for case in cases if case.masks and min(surveys[case.name].shape_vox) > 1]
    with_gaps = []
    lone_slices: dict[str, list[LoneSlices]] = {}
    for case in volumes:
        if not (_may_skip(case, surveys[case.name]) and (masks := _read(case, read_masks))):
            continue
        if _has_gaps(masks):
            with_gaps.append(case)
        elif found := _lone_slices(masks):
            lone_slices[case.name] = found
    # In a single case, a narrow lesion may be flat, and two lone slices may show two lesions.
    is_habit = 2 * len(lone_slices) > len(volumes)
    with_key_slices = {
        name for name, found in lone_slices.items() if is_habit or any(map(_is_clearly_key, found))
    }
    # Objects can't be learned from some of their slices, so there is nothing to ask.
    if volumes and not volumes[0].legend.object_kind:
        _refuse_many_gaps(with_gaps, len(volumes), read_masks)
        if not is_habit:
            _refuse_usual_key_slices(volumes, read_masks)
    return with_key_slices | {case.name for case in with_gaps}


def with_skipped_slices(case: FolderCase, skipping: Collection[str]) -> FolderCase:
    """Return a case that ignores its skipped slices, if it is among the `skipping` ones.

    Raises:
        Dropped: If it is, and its masks are instances.
    """
    if case.name not in skipping:
        return case
    if case.legend.object_kind:
        raise Dropped(
            "skipped slices",
            "an object is labelled on only some of its slices; label the others, or add "
            "`empty_slices: background` to quorum.yaml if it really isn't in them",
        )
    return replace(case, skips_slices=True)


def _refuse_many_gaps(cases: Sequence[FolderCase], num_volumes: int, read_masks: ReadMasks) -> None:
    ignoring = (replace(case, skips_slices=True) for case in cases)
    num_sparse = sum(has_sparse_masks(case, read_masks) for case in ignoring)
    if num_sparse >= _MIN_SHARE_TO_ASK * num_volumes:
        what = (
            f"the masks have empty slices between labelled ones in {num_sparse} of {num_volumes} "
            "cases, so a model would learn structures that are too small"
        )
        raise OpenQuestionError(what, _EXPECTED, *_ANSWERS)


def _refuse_usual_key_slices(volumes: Sequence[FolderCase], read_masks: ReadMasks) -> None:
    def has_key_slices(case: FolderCase) -> bool:
        masks = _read(case, read_masks)
        if masks is None or masks.is_sparse:
            return False
        spacing_mm = masks.geometry.spacing_mm
        return any(outside_key_slices(each, spacing_mm) for each in _by_reader(masks))

    if holds_for_most(sample_evenly(volumes), has_key_slices):
        what = (
            "a structure is labelled on one slice per volume, but looks thicker than that, so a "
            "model would learn that it is absent from the other slices"
        )
        raise OpenQuestionError(what, _EXPECTED, *_ANSWERS)


def _may_skip(case: FolderCase, survey: CaseSurvey) -> bool:
    """Return whether a case is worth reading. The survey has looked at all files but DICOM's."""
    has_dicom = any(source.is_dicom for source in case.masks)
    return has_dicom or any(file.skips_slices for file in survey.masks.values())


def _read(case: FolderCase, read_masks: ReadMasks) -> CaseMasks | None:
    """Return a case's masks on the slices that readers saw, with each object as a structure."""
    try:
        masks = read_masks(case)
    except Dropped:
        # Whoever uses the case reports why it can't be read.
        return None
    objects = {
        f"{reader} {number}": {reader: each.mask}
        for reader, instances in masks.instances.items()
        for number, each in enumerate(instances)
    }
    return replace(masks, by_structure=objects or masks.by_structure).as_drawn()


def _by_reader(masks: CaseMasks) -> list[list[Mask]]:
    readers = {reader for by_reader in masks.by_structure.values() for reader in by_reader}
    return [masks.structures_of(reader) for reader in readers]


def _has_gaps(masks: CaseMasks) -> bool:
    """Return whether a reader skipped slices, without marking them as ignored."""
    for structures in _by_reader(masks):
        if skipped := skipped_in_structures(structures):
            box = Mask.merge(skipped.shape, structures).box
            if masks.ignored is None or not masks.ignored[box][skipped.within(box)].any():
                return True
    return False


def _lone_slices(masks: CaseMasks) -> list[LoneSlices]:
    """Return each reader's possible key slices, unless the others are ignored already."""
    spacing_mm = masks.geometry.spacing_mm
    found = [key_slices(each, spacing_mm, POSSIBLE_KEY_SLICE_WIDTH) for each in _by_reader(masks)]
    return list(filter(None, found)) if any(found) and not masks.is_sparse else []


def _is_clearly_key(slices: LoneSlices) -> bool:
    return len(slices.indices) == 1 and slices.width >= KEY_SLICE_WIDTH
