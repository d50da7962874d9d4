"""The description of a folder: what its files mean, and how that is known."""

import os
import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.settings import (
    FolderSettings,
    OpenQuestionError,
    UnclearRolesError,
    pattern_lines,
    read_settings,
)
from quorum.core.errors import Dropped, InputError
from quorum.core.walking import warn_of_unreadable
from quorum.folders.described import FolderDescription
from quorum.folders.draft import FolderDraft
from quorum.folders.file_table import FolderQuery
from quorum.folders.files import trials
from quorum.folders.files.formats import annotations
from quorum.folders.issues import checks
from quorum.folders.masks import channels
from quorum.folders.masks.mask_facts import conflict_warnings, refuse_doubtful_headers
from quorum.folders.voxels.spacing import require_all_axes
from quorum.folders.voxels.survey import (
    ImageSurveyor,
    mask_values,
)
from quorum.names.findings import class_warnings

_NUM_TRIED_CASES = 3
_NUM_TRIED_PARTS = 10
_NUM_CANDIDATE_CASES = 50


def describe_folder(
    root: Path,
    settings: FolderSettings | None = None,
    *,
    needs_images: bool | None = True,
    trusts_patient_ids: bool = False,
    skipped_folders: Sequence[Path] = (),
    model_channels: Sequence[str] = (),
    model_volumes: Sequence[str] = (),
    uses_review: bool = True,
    threads: int = 2,
) -> FolderDescription:
    """Read all files of a folder, and return what they mean.

    Args:
        root: The folder.
        settings: What overrides its files, and its quorum.yaml.
        needs_images: Whether the images are learned from. If not, masks need no image, and the
            images may differ in their units. With None, they are if there are any.
        trusts_patient_ids: Whether several examinations may all have the same PatientID.
        skipped_folders: Folders inside it that are no part of it, such as a model's masks.
        model_channels: Those of a model that is to be scored on it. They choose among DICOM series,
            unless the settings name channels.
        model_volumes: For each of these, the volume of a series that it was learned from.
        uses_review: Whether the user's corrections and decisions are applied.
        threads: Number of cases to read at a time.

    Raises:
        InputError: If the roles of its files are unclear, or they leave something open. The
            message has lines that settle it, each of which was tried on a few cases.
    """
    settings = read_settings(root, settings)
    query = FolderQuery(
        root,
        settings,
        needs_images,
        trusts_patient_ids,
        tuple(skipped_folders),
        () if settings.channels else tuple(model_channels),
        () if settings.channels else tuple(model_volumes),
        uses_review=uses_review,
    )
    unreadable = query.unreadable
    try:
        description = _describe_or_advise(query, threads)
        if description.files.questions:
            raise description.files.questions[0]
        if description.bias and not settings.skips_unusable:
            expected = (
                "annotations that can be read and lie inside their images, or your permission to "
                "go on without the unusable ones"
            )
            raise OpenQuestionError(description.bias, expected, "skips_unusable: true")
        return description
    except InputError:
        # That may be the cause, and no summary will say so.
        warn_of_unreadable(root, unreadable)
        raise


def _describe_or_advise(query: FolderQuery, threads: int) -> FolderDescription:
    images = ImageSurveyor(query.root)
    try:
        return _describe(query, images, threads)
    except UnclearRolesError as error:
        offered = trials.with_offers(error, query, _trial(query, images, error.what))
        if not {"images", "masks"} <= {line.partition(":")[0] for line in offered.advice}:
            annotations.refuse_foreign_format(query)
        raise offered from None
    except OpenQuestionError as question:
        raise trials.with_tried_answers(question, _trial(query, images, question.what)) from None


def _describe(query: FolderQuery, images: ImageSurveyor, threads: int) -> FolderDescription:
    draft = FolderDraft(query, images)
    has_pairs = draft.table.with_role("image") and draft.table.with_role("mask")
    if draft.table.is_guessed and not has_pairs:
        annotations.refuse_foreign_format(query)
    seeks_skipped_slices = not query.settings.empty_slices
    draft.decide(threads, seeks_skipped_slices=seeks_skipped_slices)
    if query.uses_review:
        draft.apply_review()
    # No line can be offered for this, so it mustn't stop the trials of other questions' answers.
    require_all_axes({case.name: draft.surveys[case.name] for case in draft.cases})
    draft.decide_lesions()
    table = draft.table
    if not query.settings.trusts_sform:
        refuse_doubtful_headers(draft.surveys.values())
    cases = draft.described_cases()
    read = checks.cached_reader(cases, draft.read_masks)
    if table.has_boxes:
        warnings = [*checks.check_readers(cases, read), *_header_warnings(draft)]
        return draft.finish(warnings)
    warnings = [
        *checks.unread_masks(table, query.root),
        *checks.empty_readers(cases, read),
        *checks.unread_annotations(table, query.root),
        *checks.check_masks(cases, table, draft.read_masks, read),
    ]
    if warnings and table.is_guessed:
        guess = "; ".join(pattern_lines(table.patterns or FolderSettings()))
        raise UnclearRolesError(
            f"Quorum guessed which files are images and masks ({guess}), but the guess seems "
            f"wrong: {warnings[0]}",
            table.patterns,
        )
    if seeks_skipped_slices:
        draft.decide_skipped_slices()
        cases = draft.described_cases()
    if draft.needs_images and not query.settings.trusts_masks:
        checks.refuse_contradictions(cases, draft.read_masks, read)
    if draft.legend.object_kind == "instances":
        warnings += checks.check_instances(cases, draft.read_masks)
        warnings += checks.check_object_counts(draft.surveys)
    else:
        if draft.is_missing_absent and not query.settings.missing:
            whole = list(filter(draft.has_whole_masks, cases))
            warnings += checks.check_partial_labels(whole, draft.surveys, asks=draft.needs_images)
        if query.settings.instances is None:
            warnings += checks.check_outlines(cases, read)
        if not query.settings.background:
            checks.refuse_strokes(cases, read)
    warnings += _header_warnings(draft)
    warnings += class_warnings({case.category for case in draft.cases if case.category})
    return draft.finish(warnings)


def _trial(query: FolderQuery, images: ImageSurveyor, message: str) -> trials.Trial:
    """Return a function that describes a few cases with more settings: also those in a message."""
    words = set(re.findall(r"[^\s,]+", message))

    def describe_some(more: FolderSettings) -> trials.Outcome:
        draft = FolderDraft(replace(query, settings=query.settings.overridden_by(more)), images)
        named = [
            case
            for case in draft.cases
            if words & {case.name, *(Path(path).name for path in case.mask_files)}
        ]
        sampled = draft.cases[:: max(1, len(draft.cases) // _NUM_CANDIDATE_CASES)]
        fullest = sorted(sampled, key=_mask_content, reverse=True)[:_NUM_TRIED_CASES]
        draft.cases = list({case.name: _with_few_parts(case) for case in named + fullest}.values())
        draft.decide(threads=1, seeks_skipped_slices=False)
        cases = draft.described_cases()
        read = checks.cached_reader(cases, draft.read_masks)
        warnings = checks.check_masks(cases, draft.table, draft.read_masks, read)
        if not draft.cases and draft.excluded:
            reason = Dropped(*draft.excluded[-1].dropped or ("", ""))
            warnings = [f"the cases that were tried can't be used: {reason}"]
        return trials.Outcome(draft.table.rows, bool(draft.cases), warnings)

    return describe_some


def _with_few_parts(case: FolderCase) -> FolderCase:
    """Return a case with only the first files of each mask, which may have one for each object."""
    parts = defaultdict(list)
    for source in case.masks:
        parts[source.reading, source.structure].append(source)
    first = (source for sources in parts.values() for source in sources[:_NUM_TRIED_PARTS])
    return replace(case, masks=tuple(first))


def _mask_content(case: FolderCase) -> tuple[int, int]:
    """Return the number of a case's mask files, and the size of the one that has least to show."""
    files = filter(os.path.isfile, map(Path, case.mask_files))
    return len(case.mask_files), min((file.stat().st_size for file in files), default=0)


def _header_warnings(draft: FolderDraft) -> list[str]:
    surveys = draft.surveys.values()
    images = {path: conflict for survey in surveys for path, conflict in survey.conflicts.items()}
    warnings = conflict_warnings(images, mask_values(surveys))
    if draft.needs_images:
        warnings += channels.suv_warnings(draft.legend.channels, draft.cases, draft.surveys)
    return warnings
