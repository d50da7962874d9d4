"""The description of a folder: what its files mean, and how that is known."""

import contextlib
import functools
import os
import re
import statistics
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path

import pandas as pd

from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.terminal import printable
from quorum.core.walking import UnusedFile, warn_of_unreadable
from quorum.folders.cases import FolderCase, MaskSource
from quorum.folders.facts import Fact
from quorum.folders.file_table import FileTable, FolderQuery, outside_files, outside_warning
from quorum.folders.files import trials
from quorum.folders.files.formats import annotations, case_table
from quorum.folders.files.formats.annotated_images import AnnotatedImages
from quorum.folders.files.grouping import NO_MASK, to_cases
from quorum.folders.files.listing import list_files
from quorum.folders.files.unreadable import exclude_unreadable
from quorum.folders.issues import checks, folder_faults
from quorum.folders.issues.leaks import Membership, find_leaks
from quorum.folders.issues.shortcut_baseline import ShortcutBaseline
from quorum.folders.issues.shortcuts import find_shortcuts, with_acquisition
from quorum.folders.issues.unlabelled_slices import find_skipping_cases, with_skipped_slices
from quorum.folders.masks import boxes, channels, numbered_lesions, readers, segments, structures
from quorum.folders.masks.lesion_structures import find_lesion_structures
from quorum.folders.masks.mask_facts import conflict_warnings, refuse_doubtful_headers
from quorum.folders.names import natural_order
from quorum.folders.parsers.declarations import Declaration, read_declaration
from quorum.folders.parsers.findings import class_warnings
from quorum.folders.parsers.outlines import has_outlines, is_yolo
from quorum.folders.parsers.patterns import reusable_patterns
from quorum.folders.settings import (
    FolderSettings,
    OpenQuestionError,
    StructureRule,
    UnclearRolesError,
    pattern_lines,
    read_settings,
)
from quorum.folders.voxels.duplicates import find_duplicates
from quorum.folders.voxels.reading import CaseMasks, grid_file, read_grid, read_masks
from quorum.folders.voxels.survey import (
    CaseSurvey,
    ImageSurveyor,
    MaskSurveyor,
    MaskValues,
    mask_values,
    survey_cases,
)
from quorum.images.exclusions import no_samples_error
from quorum.images.legend import COLOURS, UNNAMED_STRUCTURE, Channel, Legend, Structure, label_name
from quorum.images.orientation import find_planes

_SETTINGS = "your settings"
_DISPUTED = DropReason(
    "conflicting duplicates", "a duplicate of its image has another label or mask"
)
# ASSUME: a spacing that is a hundred times off is in another unit, such as metres (choice).
_MAX_SPACING_RATIO = 100
# Channels and structures are keys in quorum.yaml, and YAML limits a key's length.
_MAX_NAME_LENGTH = 500
_NUM_TRIED_CASES = 3
_NUM_TRIED_PARTS = 10
_NUM_CANDIDATE_CASES = 50


@dataclass(frozen=True, eq=False)
class FolderDescription:
    """All that is known of a folder. Whoever reads its cases has nothing left to guess."""

    root: Path
    settings: FolderSettings
    """What the user said about it."""
    files: FileTable
    """The role of each file."""
    warnings: tuple[str, ...]
    """The signs that some roles are wrong."""
    bias: str
    """The one of these that says that many annotations are unusable, if they are."""
    cases: tuple[FolderCase, ...]
    """Those that can be used."""
    excluded: tuple[FolderCase, ...]
    """The others, each with the reason in `dropped`."""
    unreadable: tuple[UnusedFile, ...]
    """The files and folders that can't be opened."""
    legend: Legend
    surveys: Mapping[str, CaseSurvey]
    """The size and the values of each usable case, by its name."""
    unused_segments: Mapping[str, int]
    """The names that belong to no structure, each with its number of cases."""
    is_missing_absent: bool
    """Whether a structure that a reader's masks lack is absent, rather than unlabelled."""
    negatives: frozenset[str]
    """The names of the cases that have masks or annotations, none of which marks anything."""
    is_private: bool
    """Whether the names of cases and patients come from DICOM, and so may be a hospital's."""
    origins: Mapping[str, str]
    """Where each fact comes from, by `cases`, `patients`, `readers`, `structures`, `lesions`,
    `ignore`, `missing`, `spacing`, and `channel <name>`."""
    models: Mapping[str, tuple[Fact, ...]] = field(default_factory=dict)
    """The readers that `add_reader` added, each with how its masks were read."""
    object_counts: Mapping[str, int] = field(default_factory=dict)
    """The number of each class's instances or boxes, once `measure_masks` has read them all."""

    @property
    def channels(self) -> tuple[Channel, ...]:
        """The images' channels; empty if there are only masks."""
        return self.legend.channels

    def blank_channels(self) -> dict[str, list[str]]:
        """Return the cases in which one of several channels is constant, by the channel's name."""
        cases_of = defaultdict(list)
        for case in self.cases:
            surveyed = self.surveys[case.name].channels
            for channel, values in zip(self.channels, surveyed, strict=False):
                if values.low == values.high and len(surveyed) > 1 and channel.name not in COLOURS:
                    cases_of[channel.name].append(case.name)
        return cases_of

    @property
    def structures(self) -> tuple[Structure, ...]:
        """What readers segmented; empty if there are no masks."""
        return self.legend.structures

    @property
    def readers(self) -> tuple[str, ...]:
        """The readers' names."""
        return self.legend.readers

    @property
    def has_spacing(self) -> bool:
        """Whether lengths are in mm. Otherwise they are in pixels."""
        return bool(self.legend.has_spacing)

    @functools.cached_property
    def duplicates(self) -> tuple[tuple[str, ...], ...]:
        """The groups of cases that have the same image.

        One patient's images may merely be alike, as two phases of a heart are.
        """
        hashes = {
            name: survey.perceptual_hash
            for name, survey in self.surveys.items()
            if survey.perceptual_hash
        }
        patient_of = {case.name: case.patient for case in self.cases}
        return tuple(
            group
            for group in find_duplicates(hashes)
            if len({patient_of.get(name) for name in group}) > 1
            or len({hashes[name].digest for name in group}) < len(group)
        )

    @functools.cached_property
    def duplicate_groups(self) -> dict[str, int]:
        """The number of each case's group of `duplicates`; empty if `joins_copies` is off."""
        groups = () if self.settings.joins_copies is False else self.duplicates
        return {name: number for number, names in enumerate(groups) for name in names}

    @property
    def label_conflicts(self) -> dict[tuple[str, ...], list[str]]:
        """The groups of `duplicates` whose labels conflict, with the label of each case."""
        case_of = {case.name: case for case in self.cases}
        labels = {
            group: _conflicting_labels([case_of[name] for name in group])
            for group in self.duplicates
            if case_of.keys() >= set(group)
        }
        return {group: texts for group, texts in labels.items() if texts}

    @functools.cached_property
    def mask_conflicts(self) -> list[tuple[str, ...]]:
        """The groups of `duplicates` that have the very same image, but contradictory masks."""
        case_of = {case.name: case for case in self.cases if case.masks}
        read = functools.partial(read_masks, root=self.root)
        return [
            group
            for group in self.duplicates
            if checks.have_conflicting_masks(
                [case_of[name] for name in group if name in case_of], self.surveys, read
            )
        ]

    @functools.cached_property
    def left_out(self) -> dict[str, DropReason]:
        """The usable cases that a study leaves out, by name: they would leak, or are disputed."""
        group_of = self.duplicate_groups
        leaks = find_leaks(
            [
                Membership(case.name, case.patient, case.published_part, group_of.get(case.name))
                for case in self.cases
            ]
        )
        undisputed = self.without_disputes(self.cases)
        return leaks | {case.name: case.dropped for case in undisputed if case.dropped}

    def without_disputes(self, cases: Sequence[FolderCase]) -> list[FolderCase]:
        """Return some of its cases without the labels that a duplicate contradicts.

        A case is `dropped` if its masks are contradicted, or if it has only those labels.
        """
        if not self.duplicate_groups:
            return list(cases)
        in_labels = set(chain.from_iterable(self.label_conflicts))
        in_masks = set(chain.from_iterable(self.mask_conflicts))

        def settle(case: FolderCase) -> FolderCase:
            if case.name in in_labels:
                case = case.without_labels(self.legend.findings)
            if case.name in in_masks or (case.name in in_labels and not case.masks):
                return replace(case, dropped=case.dropped or _DISPUTED)
            return case

        return list(map(settle, cases))

    @functools.cached_property
    def shortcuts(self) -> ShortcutBaseline | None:
        """How well its labels can be predicted without anatomy, if that can be measured."""
        cases = [with_acquisition(case, self.surveys[case.name]) for case in self.cases]
        return find_shortcuts(cases, self.duplicates)

    def scaled_like(self, earlier: Sequence[Channel]) -> "FolderDescription":
        """Return it with the scaling of an earlier study's channels, unless the user gave units."""
        if not earlier or any((self.settings.channels or {}).values()):
            return self
        inherited = channels.inherit_scaling(self.channels, earlier)
        origins = {
            f"channel {channel.name}": "the study that is fine-tuned"
            for channel in inherited
            if channel not in self.channels
        }
        legend = replace(self.legend, channels=inherited)
        cases = tuple(replace(case, legend=legend) for case in self.cases)
        return replace(self, legend=legend, cases=cases, origins={**self.origins, **origins})

    @functools.cached_property
    def outside(self) -> dict[str, str]:
        """The real path of each file that is outside the folder; those with a role come first."""
        # Files without a role count too: an .mhd file's voxels are in one.
        rows = sorted(self.files.rows, key=lambda row: row.role == "unused")
        return outside_files(self.root, (row.path for row in rows))

    @property
    def outside_warnings(self) -> list[str]:
        """A sentence on the files that are outside the folder, if there are any."""
        return [outside_warning(self.outside, is_private=self.is_private)] if self.outside else []

    @functools.cached_property
    def sparse_cases(self) -> frozenset[str]:
        """The names of the cases whose masks are scribbles, or on every few slices."""
        may_all_be = self.legend.ignored or self.legend.has_skipped_slices
        cases = [case for case in self.cases if may_all_be or case.skips_slices]
        read = functools.partial(read_masks, root=self.root)
        return frozenset(case.name for case in cases if checks.has_sparse_masks(case, read))

    def require_cases(self) -> None:
        """Raise an `InputError` with the commonest reason if no case can be used."""
        if self.cases:
            return
        rows = [(case.name, *case.dropped) for case in self.excluded if case.dropped]
        raise no_samples_error(pd.DataFrame(rows, columns=["sample_id", "reason", "detail"]))


def describe_folder(
    root: Path,
    settings: FolderSettings | None = None,
    *,
    needs_images: bool | None = True,
    trusts_patient_ids: bool = False,
    skipped_folders: Sequence[Path] = (),
    model_channels: Sequence[str] = (),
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
    draft = _Draft(query, images)
    has_pairs = draft.table.with_role("image") and draft.table.with_role("mask")
    if draft.table.is_guessed and not has_pairs:
        annotations.refuse_foreign_format(query)
    seeks_skipped_slices = not query.settings.empty_slices
    draft.decide(threads, seeks_skipped_slices=seeks_skipped_slices)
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
            warnings += checks.check_partial_labels(cases, draft.surveys, asks=draft.needs_images)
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
        draft = _Draft(replace(query, settings=query.settings.overridden_by(more)), images)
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


def _conflicting_labels(cases: Sequence[FolderCase]) -> list[str]:
    """Return each case's class, or its answer to the first disputed finding; none if all agree."""
    if len({case.category for case in cases} - {None}) > 1:
        return [case.category or "unknown" for case in cases]
    for name in cases[0].legend.findings:
        answers = [case.labels[name] for case in cases]
        if 0 in answers and 1 in answers:
            words: dict[object, str] = {1: name, 0: f"no {name}"}
            return [words.get(answer, "unknown") for answer in answers]
    return []


def _mask_content(case: FolderCase) -> tuple[int, int]:
    """Return the number of a case's mask files, and the size of the one that has least to show."""
    files = filter(os.path.isfile, map(Path, case.mask_files))
    return len(case.mask_files), min((file.stat().st_size for file in files), default=0)


def split_segments(source: MaskSource, file: MaskValues | None) -> list[MaskSource]:
    """Return a source for each segment that a file names or, if there is none, the source."""
    if file is None or not file.segments:
        return [source]
    return [
        replace(source, structure=name, layer=layer, values=(value,))
        for name, layer, value in file.segments
    ]


class _Draft:
    """A description in the making. Each decision refines `cases`, and notes its origin."""

    def __init__(self, query: FolderQuery, images: ImageSurveyor) -> None:
        self.table = list_files(query)
        self.query = query
        self.annotated = AnnotatedImages(query)
        self.images = images
        self.placer = boxes.BoxPlacer()
        self.needs_images = query.needs_images is not False and bool(self.table.with_role("image"))
        self.settings = query.settings
        listed = exclude_unreadable(
            readers.join_spellings(to_cases(self.table, query), self.settings), query
        )
        self.cases = [case for case in listed if not case.dropped]
        self.has_dicom = any(row.modality for row in self.table.rows)
        self.excluded = [case for case in listed if case.dropped]
        self.surveys: dict[str, CaseSurvey] = {}
        self.unused_segments: Counter[str] = Counter()
        self.is_missing_absent = True

        declared = Declaration() if self.table.has_boxes else read_declaration(query.root)
        self.rules = self.settings.structures or dict(declared.structures)
        self.class_order = declared.class_order if self.rules == declared.structures else ()
        has_instances = self.settings.instances
        if has_instances is None:
            has_instances = declared.has_instances
        self.legend = Legend(
            background=self.settings.background or declared.background,
            ignored=self.settings.ignore or declared.ignored,
            image_patterns=reusable_patterns(self.settings.images or ()),
            has_skipped_slices=self.settings.empty_slices == "not_drawn",
            findings=tuple(self.table.findings),
            positive_class=self.settings.positive_class,
            object_kind="instances" if has_instances else None,
        )
        if has_instances:
            if self.legend.has_skipped_slices:
                what = (
                    "the setting `empty_slices: not_drawn` (only some slices are labelled) can't "
                    "be combined with instances (separately labelled objects)"
                )
                raise InputError(
                    what,
                    "objects that are labelled on all of their slices",
                    "label each object on all of its slices, and remove the line `empty_slices: "
                    "not_drawn` from the file quorum.yaml in your data folder",
                )
            self.cases = readers.change_masks(
                self.cases, lambda source: [replace(source, is_numbered=True)]
            )
            if declared.has_instances:
                self.rules = {name: _as_segments(rule) for name, rule in self.rules.items()}
        self.origins = {
            "cases": self.table.origin,
            "patients": self.table.patient_origin,
            "structures": _SETTINGS if self.settings.structures else declared.file_name,
            "ignore": _SETTINGS if self.settings.ignore else declared.file_name,
        }

    def decide(self, threads: int, *, seeks_skipped_slices: bool) -> None:
        self.survey(threads, seeks_skipped_slices=seeks_skipped_slices)
        self.decide_channels()
        if self.table.has_boxes:
            self.read_boxes()
        self.decide_masks()
        self.decide_grid_channel(threads)
        self.decide_spacing()
        self.decide_planes()
        if self.needs_images:
            cases = self.described_cases()
            folder_faults.refuse_mask_as_channel(
                cases, self.surveys, self.query.root, self.read_masks
            )

    def described_cases(self) -> tuple[FolderCase, ...]:
        return tuple(replace(case, legend=self.legend) for case in self.cases)

    def read_masks(self, case: FolderCase) -> CaseMasks:
        """Return the masks of a surveyed case, without opening its image again."""
        image = self.images.survey(case)
        return read_masks(case, self.query.root, image.scans, image.headers)

    def survey(self, threads: int, *, seeks_skipped_slices: bool) -> None:
        known = {*self.legend.background, *self.legend.ignored}
        known.update(*(rule for rule in self.rules.values() if isinstance(rule, tuple)))
        scales = self.settings.scale_of or {}
        surveyor = MaskSurveyor(
            known, self.legend.background[0], scales, threads, seeks_skipped_slices
        )
        cases, self.surveys = survey_cases(self.cases, self.images, surveyor)
        self.cases = [case for case in cases if not case.dropped]
        self.excluded += [case for case in cases if case.dropped]

    def decide_channels(self) -> None:
        counts = channels.count_channels(self.cases, self.surveys)
        if not counts:
            return

        def require_channels(case: FolderCase) -> FolderCase:
            count = len(self.surveys[case.name].channels)
            if count not in counts:
                raise Dropped(
                    "other channels",
                    f"the image's number of channels is {count}, but most images have {counts[0]}",
                )
            return case

        if self.needs_images:
            self._refine(require_channels)
        with_images = [case for case in self.cases if case.images]
        try:
            channels.require_one_modality(
                [self.surveys[case.name] for case in with_images],
                self.settings.channels,
                self.table.offered_channels,
            )
            origin_of = channels.describe_channels(
                with_images, self.surveys, self.settings.channels
            )
        except InputError:
            if self.needs_images:
                raise
            return

        def require_suv(case: FolderCase) -> FolderCase:
            channels.require_suv(origin_of, self.surveys[case.name])
            return case

        if self.needs_images:
            self._refine(require_suv)
        in_files = {row.channel for row in self.table.with_role("image")}
        are_numbered = len(in_files) > 1 and all(map(str.isdigit, in_files))
        training = (
            self.surveys[case.name] for case in with_images if case.published_part != "test"
        )
        self.legend = replace(
            self.legend,
            channels=tuple(origin_of),
            has_numbered_channels=are_numbered,
            identical_channels=channels.find_identical(training, len(origin_of)),
        )
        self.origins |= {f"channel {channel.name}": origin for channel, origin in origin_of.items()}

    def read_boxes(self) -> None:
        root = self.query.root
        relative = {str(root / row.path): row.path for row in self.table.with_role("mask")}

        def place(case: FolderCase) -> FolderCase:
            image = self.images.survey(case)
            grid = read_grid(case, image.scans, image.headers)
            for path in case.mask_files:
                try:
                    self.placer.place(self.annotated.read_boxes(relative[path]), path, case, grid)
                except Dropped as fault:
                    case = case.without_file(path, fault)
            return case

        self._refine(place)
        if self.settings.missing == "absent":
            self.cases = boxes.add_negatives(self.cases)
        self.cases = self.placer.assign(self.cases)
        self.table.table_facts += self.placer.facts()
        self.legend = replace(self.legend, object_kind="boxes")

    def decide_masks(self) -> None:
        if not any(case.masks for case in self.cases):
            return
        files = mask_values(self.surveys[case.name] for case in self.cases)
        self._split_into_segments(files)
        # The segments' names may have added readers.
        self.cases = readers.join_spellings(self.cases, self.settings)
        if self.legend.object_kind == "instances":
            if self.settings.ignore is None:
                structures.refuse_void_label(files.values(), self.legend)
            if not self.rules:
                self.cases = numbered_lesions.name_classes(self.cases, files)
        self._decide_structures(files)
        self._refine(functools.partial(self._assign_structures, files=files))
        if self.settings.missing == "not_drawn":
            self._refine(self._without_blank_readings)
        self.origins["readers"] = self.table.reader_origin or self.table.origin
        self.cases, repeats = readers.name_repeats(self.cases)
        if self.is_missing_absent:
            self.cases = [segments.fill_absent(case, self.legend.structures) for case in self.cases]
        names = {source.reader for case in self.cases for source in case.masks}
        in_order = tuple(sorted(names, key=natural_order))
        self.legend = replace(self.legend, readers=in_order, repeats=repeats)

    def decide_grid_channel(self, threads: int) -> None:
        names = [channel.name for channel in self.legend.channels]
        labelled = [
            case for case in self.cases if case.masks and len(case.images) == len(names) > 1
        ]
        sampled = labelled[:: max(1, len(labelled) // _NUM_CANDIDATE_CASES)]
        number = statistics.mode(list(map(self._grid_number, sampled)) or [0])
        if number:
            self.legend = replace(self.legend, grid_channel=names[number])
        # Images with only a class were measured on the grid of their first channel, and series on
        # that of their first SEG or RTSTRUCT, of which no structure may be in use.
        moved = [
            case
            for case in self.described_cases()
            if len(case.images) > 1
            and (case.masks or number)
            and all(mask.is_dicom for mask in case.masks)
        ]
        if moved:
            _, surveys = survey_cases(moved, self.images, MaskSurveyor((), 0, {}, threads))
            self.surveys |= surveys

    def decide_spacing(self) -> None:
        unknown = [case.name for case in self.cases if not self.surveys[case.name].has_spacing]
        if 0 < len(unknown) < len(self.cases):
            known = next(survey for survey in self.surveys.values() if survey.has_spacing)
            example = "" if self.has_dicom else f", such as {unknown[0]}"
            raise OpenQuestionError(
                f"{len(unknown)} of {len(self.cases)} images have no spacing (voxel size) in "
                f"their files{example}",
                "a voxel size for all images or for none, so please state the missing one in mm "
                "along z, y and x (the suggested line copies it from another image)",
                f"spacing_mm: [{', '.join(f'{step:g}' for step in known.spacing_mm)}]",
            )
        finest_mm = {case.name: min(self.surveys[case.name].spacing_mm) for case in self.cases}
        usual_mm = statistics.median_high(finest_mm.values() or [1])

        def require_usual_unit(case: FolderCase) -> FolderCase:
            case_mm = finest_mm[case.name]
            if max(case_mm / usual_mm, usual_mm / case_mm) > _MAX_SPACING_RATIO:
                raise Dropped(
                    "other spacing",
                    f"the image's finest voxel spacing is {case_mm:.3g} mm, but that of most "
                    f"images is {usual_mm:.3g} mm; check whether its header uses another unit "
                    "than mm",
                )
            return case

        self._refine(require_usual_unit)
        self.legend = replace(self.legend, has_spacing=not unknown)
        self.origins["spacing"] = _SETTINGS if self.settings.spacing_mm else "the files' headers"

    def decide_planes(self) -> None:
        if not self.legend.has_spacing:
            return
        planes = find_planes([self.surveys[case.name].geometry for case in self.cases])
        self.legend = replace(self.legend, planes=planes)
        self.surveys = {name: survey.reoriented(planes) for name, survey in self.surveys.items()}

    def decide_skipped_slices(self) -> None:
        self.cases = list(self.described_cases())
        skipping = find_skipping_cases(self.cases, self.surveys, self.read_masks)
        self._refine(functools.partial(with_skipped_slices, skipping=skipping))

    def decide_lesions(self) -> None:
        if not self.legend.structures:
            return
        lesions, self.origins["lesions"] = find_lesion_structures(
            self.legend, self.settings.lesions, self.described_cases(), self.read_masks
        )
        decided = tuple(
            replace(structure, is_lesion=structure.name in lesions)
            for structure in self.legend.structures
        )
        is_organ = len(decided) == 1 and not lesions and self.settings.lesions is not None
        self.legend = replace(self.legend, structures=decided, is_stated_organ=is_organ)

    def finish(self, warnings: Sequence[str]) -> FolderDescription:
        named: list[Channel | Structure] = [*self.legend.channels, *self.legend.structures]
        for name in (printable(item.name) for item in named):
            if len(name) > _MAX_NAME_LENGTH:
                expected = f"at most {_MAX_NAME_LENGTH} characters"
                raise InputError(
                    f"the name {name[:20]}... of an image channel or a segmented structure is too "
                    "long",
                    expected,
                    "shorten the name where it comes from: in your file names, in the masks' "
                    "segment names, in dataset.json or in quorum.yaml",
                )
        bias = ""
        # A collection is described in batches, which say little about the whole.
        if self.cases and not self.query.trusts_patient_ids:
            cases = folder_faults.with_dicom_faults(self.described_cases(), self.read_masks)
            lost = [case for case in self.excluded if case.unusable]
            bias = folder_faults.describe_bias([*cases, *lost], self.placer.outside)
        return FolderDescription(
            root=self.query.root,
            settings=self.settings,
            files=self.table,
            warnings=tuple(filter(None, [*warnings, bias])),
            bias=bias,
            cases=self.described_cases(),
            excluded=tuple(self.excluded),
            unreadable=tuple(self.query.unreadable),
            legend=self.legend,
            surveys={case.name: self.surveys[case.name] for case in self.cases},
            unused_segments=dict(sorted(self.unused_segments.items())),
            is_missing_absent=self.is_missing_absent,
            negatives=frozenset(case.name for case in self.cases if self._is_negative(case)),
            is_private=self.has_dicom,
            origins=self.origins,
        )

    def _grid_number(self, case: FolderCase) -> int:
        image = self.images.survey(case)
        return case.images.index(grid_file(case, image.scans, image.headers))

    def _split_into_segments(self, files: Mapping[str, MaskValues]) -> None:
        """Replace each label file that names its segments by these."""

        def split(source: MaskSource) -> Iterator[MaskSource]:
            file = files.get(source.path)
            if file is None or not file.segments:
                yield source
                return
            relative = os.path.relpath(source.path, self.query.root)
            names = self.annotated.yolo_names(relative) if is_yolo(relative) else {}
            for part in split_segments(source, file):
                name = names.get(part.structure, part.structure)
                stated = names.get(source.structure, source.structure)
                values = readers.match_segment_name(name, self.settings.segments)
                if values is not None and source.segment in ("", part.structure):
                    yield replace(
                        part,
                        segment=part.structure,
                        structure=stated or values.get("structure", name),
                        reader=values.get("reader", part.reader),
                        repeat=values.get("repeat", part.repeat),
                    )

        cases = readers.change_masks(self.cases, split)
        are_labels_declared = any(isinstance(rule, tuple) for rule in self.rules.values())
        # Declared labels count if the files only have other names, such as Segment_1.
        if not are_labels_declared or self._matches_a_rule(cases):
            self.cases = cases

    def _matches_a_rule(self, cases: list[FolderCase]) -> bool:
        sources = (source for case in cases for source in case.masks)
        return any(segments.match_segment(source, self.rules) for source in sources)

    def _decide_structures(self, files: Mapping[str, MaskValues]) -> None:
        # The structures are those of the readers who have no labels or names of their own.
        cases = readers.change_masks(
            self.cases, lambda mask: [] if self._reader_rules(mask) else [mask]
        )
        cases = cases if any(case.masks for case in cases) else self.cases
        sources = [source for case in cases for source in case.masks]
        named = [source for source in sources if source.structure]
        label_maps = {mask.path: files[mask.path] for mask in sources if not mask.structure}
        are_labels_declared = any(isinstance(rule, tuple) for rule in self.rules.values())
        if not (are_labels_declared or self.settings.background):
            structures.require_zero_background(label_maps, self.legend.ignored)

        may_be_numbered = self.settings.instances is None and not self.legend.object_kind
        if named and not are_labels_declared:
            if not self.rules:
                if may_be_numbered:
                    numbered_lesions.refuse_numbered_files(cases)
                self.rules = dict.fromkeys(segments.choose_names(cases))
                segments.refuse_synonyms(cases, list(self.rules))
                if not self.legend.object_kind:
                    self._require_binary_files(named, files)
                self.origins["structures"] = "the masks' names"
            decided = segments.named_structures(named, self.rules)
        elif self.rules:
            decided = structures.declared_structures(self.rules, self.class_order)
        elif self.legend.object_kind:
            decided = (Structure(UNNAMED_STRUCTURE),)
            self.origins["structures"] = "the objects have no classes"
        else:
            if may_be_numbered:
                described = [replace(case, legend=self.legend) for case in cases if case.masks]
                numbered_lesions.refuse_numbered_labels(described, label_maps, self.query.root)
            decided = structures.find_structures(label_maps, self.legend)
            case_table.refuse_chosen_labels(self.cases, decided)
            if len(decided) > 1:
                structures.require_shared_labels(sources, label_maps, self.legend)
                if not self.settings.missing:
                    structures.require_complete_readers(cases, files, self.legend)
            self.origins["structures"] = f"the values in all {len(label_maps)} masks"
        self.legend = replace(self.legend, structures=decided)

        # Annotation tools leave out the categories that an image doesn't show.
        may_be_partial = not all(has_outlines(source.path) for source in named)
        missing = self.settings.missing or ("not_drawn" if may_be_partial else "absent")
        # Whoever marked an image's objects has looked for all classes.
        self.is_missing_absent = missing == "absent" or bool(self.legend.object_kind)
        self.origins["missing"] = _SETTINGS if self.settings.missing else "assumed"

    def _require_binary_files(
        self, named: Sequence[MaskSource], files: Mapping[str, MaskValues]
    ) -> None:
        try:
            structures.require_binary_files(named, files, self.legend)
        except OpenQuestionError as question:
            if not self.table.is_guessed:
                raise
            raise UnclearRolesError(f"{question.what}, so it isn't one structure") from None

    def _assign_structures(self, case: FolderCase, files: Mapping[str, MaskValues]) -> FolderCase:
        masks = []
        unused = set()
        for source in case.masks:
            if not source.structure:
                file = files[source.path]
                legend = structures.with_reader_labels(self.legend, self._reader_rules(source))
                try:
                    structures.require_declared_labels(source.path, file, legend)
                    masks += structures.split_label_map(
                        source, file, legend, is_missing_absent=self.is_missing_absent
                    )
                except Dropped as fault:
                    case = case.without_file(source.path, fault)
            elif matches := segments.match_segment(source, self.rules | self._reader_rules(source)):
                masks += matches
            else:
                unused.add(source.structure)
        self.unused_segments.update(unused)
        case = segments.name_unusable(replace(case, masks=tuple(masks)), self.rules)
        if case.unusable:
            return case
        if unused and not masks and not case.category:
            names = ", ".join(sorted(unused))
            raise Dropped(
                "no mask",
                f"the case's masks are called {names}, but the structures to use are "
                f"{', '.join(self.rules)}; to use other names too, list them under `structures` "
                "in the file quorum.yaml in your data folder",
            )
        if not masks and self.settings.segments and not case.category:
            raise Dropped(
                "no mask",
                "the pattern in the setting `segments` matches none of the segment names in this "
                "case's masks",
            )
        return case

    def _without_blank_readings(self, case: FolderCase) -> FolderCase:
        marking = {source.reading for source in case.masks if self._has_marks(case, source)}
        masks = [source for source in case.masks if source.reading in marking]
        if not self.is_missing_absent:
            # With a file per class, an empty one says nothing of the other classes.
            masks = [source for source in masks if source.segment or not has_outlines(source.path)]
        if case.masks and not (masks or case.category):
            raise Dropped(
                NO_MASK,
                "nothing is marked in this image, and with the setting `missing: not_drawn`, an "
                "image without marks counts as unlabelled rather than healthy",
            )
        return replace(case, masks=tuple(masks))

    def _is_negative(self, case: FolderCase) -> bool:
        return bool(case.masks) and not any(self._has_marks(case, mask) for mask in case.masks)

    def _has_marks(self, case: FolderCase, source: MaskSource) -> bool:
        if source.is_label_file:
            labels = set(self.surveys[case.name].masks[source.path].labels)
            if source.values is None:
                return not labels <= {*self.legend.background, *self.legend.ignored}
            return not labels.isdisjoint(source.values)
        if source.coding == "SEG" and source.values:
            legend = replace(self.legend, readers=(source.reader,))
            # Whoever uses the case reports why it can't be read.
            with contextlib.suppress(Dropped):
                masks = self.read_masks(replace(case, masks=(source,), legend=legend))
                return any(mask.num_voxels for mask in masks.structures_of(source.reader))
        return bool(source.boxes or source.values)

    def _reader_rules(self, source: MaskSource) -> dict[str, StructureRule]:
        return (self.settings.structures_of or {}).get(source.reader, {})

    def _refine(self, refine: Callable[[FolderCase], FolderCase]) -> None:
        """Replace each case by what a function makes of it; exclude it if that raises `Dropped`."""

        def attempt(case: FolderCase) -> FolderCase:
            try:
                case = refine(case)
                case.require_a_usable_mask()
                return case
            except Dropped as dropped:
                return replace(case, dropped=DropReason(dropped.reason, dropped.detail))

        cases = list(map(attempt, self.cases))
        self.cases = [case for case in cases if not case.dropped]
        self.excluded += [case for case in cases if case.dropped]


def _as_segments(rule: StructureRule) -> StructureRule:
    """Return a rule for nnDetection's objects, which are segments named after their class."""
    return f"^({'|'.join(map(label_name, rule))})$" if isinstance(rule, tuple) else rule


def _header_warnings(draft: _Draft) -> list[str]:
    surveys = draft.surveys.values()
    images = {path: conflict for survey in surveys for path, conflict in survey.conflicts.items()}
    warnings = conflict_warnings(images, mask_values(surveys))
    if draft.needs_images:
        warnings += channels.suv_warnings(draft.legend.channels, draft.cases, draft.surveys)
    return warnings
