"""Say what was done to mask files before they were used, and which headers are in doubt."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.settings import OpenQuestionError
from quorum.core.facts import Fact, counted
from quorum.folders.voxels.survey import CaseSurvey, MaskValues, mask_values
from quorum.images.nifti_forms import IN_DOUBT, REPAIR_ADVICE


def preprocessing_facts(
    cases: Sequence[FolderCase], files: Mapping[str, MaskValues], readers: Collection[str]
) -> Iterator[Fact]:
    """Yield how many of some readers' mask files were thresholded, regridded or unusable."""
    sources = (source for case in cases for source in case.masks if source.reader in readers)
    thresholds = {source.path: source.cut for source in sources}
    for threshold, count in Counter(filter(None, thresholds.values())).items():
        yield Fact("soft masks", f"{count} with {threshold}", "the same for all; see `scale_of`")
    placements: Counter[str] = Counter(
        files[path].placement for path in thresholds if path in files
    )
    del placements["as stored"]
    if placements:
        yield Fact("masks on other grids", counted(placements), "placed by their world coordinates")
    unusable = (file for case in cases for file in case.unusable if file.reader in readers)
    if faults := {file.path: file.reason for file in unusable}:
        kind = "files of boxes" if cases[0].legend.object_kind == "boxes" else "masks"
        yield Fact(f"unusable {kind}", counted(Counter(faults.values())), "they count as missing")


def conflict_warnings(images: Mapping[str, str], masks: Mapping[str, MaskValues]) -> list[str]:
    """Return a warning for each way in which NIfTI headers contradict themselves.

    Args:
        images: The `Geometry.conflict` of each image file that has one, by path.
        masks: What the mask files hold, by path.
    """
    conflicts = {**images, **{path: file.conflict for path, file in masks.items() if file.conflict}}
    examples = {conflict: path for path, conflict in sorted(conflicts.items(), reverse=True)}
    return [
        f"the {conflict}: check left and right in {count} of the files, "
        f"such as {Path(examples[conflict]).name}"
        for conflict, count in sorted(Counter(conflicts.values()).items())
    ]


def refuse_doubtful_headers(surveys: Collection[CaseSurvey]) -> None:
    """Ask if a NIfTI header contradicts itself on the voxels' size, or on the patient's sides.

    Raises:
        InputError: If one does.
    """
    images = (path for survey in surveys for path in survey.images_in_doubt)
    masks = (path for path, file in mask_values(surveys).items() if file.is_in_doubt)
    if paths := sorted([*images, *masks]):
        raise OpenQuestionError(
            f"in {len(paths)} of the files, {IN_DOUBT}, such as {Path(paths[0]).name}",
            f"headers that agree ({REPAIR_ADVICE}), or to be told that the sform is right",
            "trusts_sform: true",
        )
