"""Decide step by step what a folder's files mean: channels, structures, spacing and lesions."""

import contextlib
import functools
import statistics
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from quorum.cases import targets
from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.outlines import has_outlines
from quorum.cases.patterns import reusable_patterns
from quorum.cases.reading import CaseMasks, grid_file, possible_grid_files, read_grid, read_masks
from quorum.cases.settings import OpenQuestionError, StructureRule
from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.terminal import printable
from quorum.folders import target_brightness
from quorum.folders.described import FolderDescription
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.formats.annotated_images import AnnotatedImages
from quorum.folders.files.grouping import NO_MASK, to_cases
from quorum.folders.files.listing import list_files
from quorum.folders.files.mask_images import require_mask_channel, require_mask_volume
from quorum.folders.files.unreadable import exclude_unreadable
from quorum.folders.issues import folder_faults
from quorum.folders.issues.checks import sample_evenly
from quorum.folders.issues.unlabelled_slices import find_skipping_cases, with_skipped_slices
from quorum.folders.mask_meaning import MaskMeaning
from quorum.folders.masks import boxes, channels, numbered_lesions, readers, segments, structures
from quorum.folders.masks.binary_instances import mark_binary_masks
from quorum.folders.masks.lesion_structures import find_lesion_structures
from quorum.folders.parsers.declarations import Declaration, read_declaration
from quorum.folders.review import Review, apply_review
from quorum.folders.voxels import spacing
from quorum.folders.voxels.survey import (
    CaseSurvey,
    ImageSurveyor,
    MaskSurveyor,
    mask_values,
    survey_cases,
)
from quorum.images.channel_names import common_names, require_names
from quorum.images.legend import Channel, Legend, Structure, label_name
from quorum.images.orientation import find_planes
from quorum.names.files import natural_order

_SETTINGS = "your settings"
# ASSUME: a spacing that is a hundred times off is in another unit, such as metres (choice).
_MAX_SPACING_RATIO = 100
# Channels and structures are keys in quorum.yaml, and YAML limits a key's length.
_MAX_NAME_LENGTH = 500
_NUM_CASES_FOR_GRID = 50


class FolderDraft:
    """A description in the making. Each decision refines `cases`, and notes its origin."""

    def __init__(self, query: FolderQuery, images: ImageSurveyor) -> None:
        self.table = list_files(query)
        self.query = query
        self.annotated = AnnotatedImages(query)
        self.images = images
        self.placer = boxes.BoxPlacer(query.settings.box_frame)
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
        self.review = Review()
        self._label_maps: set[str] = set()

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
            registers_channels=self.settings.register is not None,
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
        """Read the files, and make the decisions that don't depend on the masks' checks."""
        self.survey(threads, seeks_skipped_slices=seeks_skipped_slices)
        self._require_images_of_masks()
        self.decide_channels()
        if self.table.has_boxes:
            self.read_boxes()
        self.decide_masks()
        self.decide_grid_channel(threads)
        self.decide_spacing()
        self.decide_planes()
        if self.needs_images and self.table.with_role("target"):
            self.decide_targets()
        if self.needs_images:
            cases = self.described_cases()
            folder_faults.refuse_mask_as_channel(
                cases, self.surveys, self.query.root, self.read_masks
            )

    def described_cases(self) -> tuple[FolderCase, ...]:
        """Return the usable cases, with what has been decided so far."""
        return tuple(replace(case, legend=self.legend) for case in self.cases)

    def has_whole_masks(self, case: FolderCase) -> bool:
        """Return whether a case has only label maps or outlines, which hold all structures."""
        return all(has_outlines(path) or path in self._label_maps for path in case.mask_files)

    def read_masks(self, case: FolderCase) -> CaseMasks:
        """Return the masks of a surveyed case, without opening its image again."""
        image = self.images.survey(case)
        return read_masks(case, self.query.root, image.scans, image.headers)

    def survey(self, threads: int, *, seeks_skipped_slices: bool) -> None:
        """Read each case's size and values, and exclude those that can't be read."""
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
        """Give the channels their names and units, and exclude the cases that don't have them."""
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

        names = common_names((case.images for case in with_images), len(origin_of))

        def require_same_channels(case: FolderCase) -> FolderCase:
            channels.require_suv(origin_of, self.surveys[case.name])
            require_names(case.images, names, list(origin_of))
            return case

        if self.needs_images:
            self._refine(require_same_channels)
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
        """Place each annotation's boxes on its image."""
        root = self.query.root
        relative = {str(root / row.path): row.path for row in self.table.with_role("mask")}

        def place(case: FolderCase) -> FolderCase:
            image = self.images.survey(case)
            grid = read_grid(case, image.scans, image.headers)
            for path in case.mask_files:
                try:
                    file = self.annotated.read_boxes(relative[path])
                    self.placer.place(file, path, case, grid, image.scans)
                except Dropped as fault:
                    case = case.without_file(path, fault)
            return case

        self._refine(place)
        self.placer.require_known_frame()
        if self.settings.missing == "absent":
            self.cases = boxes.add_negatives(self.cases)
        self.cases = self.placer.assign(self.cases)
        self.table.table_facts += self.placer.facts()
        self.legend = replace(self.legend, object_kind="boxes")

    def decide_masks(self) -> None:
        """Find the readers and the structures, and which labels or segments belong to each."""
        if not any(case.masks for case in self.cases):
            return
        files = mask_values(self.surveys[case.name] for case in self.cases)
        meaning = MaskMeaning(self.query, files, self.legend, self.rules)
        self.cases = meaning.split(self.cases, self.annotated)
        files = meaning.files
        self.surveys |= {
            name: replace(
                survey, masks={path: files.get(path, old) for path, old in survey.masks.items()}
            )
            for name, survey in self.surveys.items()
        }
        # The segments' names may have added readers.
        self.cases = readers.join_spellings(self.cases, self.settings)
        if self.legend.object_kind == "instances":
            if self.settings.ignore is None:
                structures.refuse_void_label(files.values(), self.legend)
            if not self.rules:
                self.cases = numbered_lesions.name_classes(self.cases, files)
        sources = (source for case in self.cases for source in case.masks)
        self._label_maps = {source.path for source in sources if not source.structure}
        meaning.decide(self.cases, self.class_order, is_guessed=self.table.is_guessed)
        self.legend = meaning.legend
        self._refine(meaning.assign)
        self.unused_segments = meaning.unused
        self.origins["structures"] = meaning.origin or self.origins["structures"]
        self._note_missing(is_always_absent=meaning.is_missing_absent)
        if self.settings.missing == "not_drawn":
            self._refine(self._without_blank_readings)
        self.origins["readers"] = self.table.reader_origin or self.table.origin
        self.cases, repeats = readers.name_repeats(self.cases)
        if self.legend.object_kind == "instances":
            outside = (*self.legend.background, *self.legend.ignored)
            self.cases = mark_binary_masks(self.cases, files, outside)
            if not all(source.is_numbered for case in self.cases for source in case.masks):
                self.origins["structures"] += "; in binary masks, each connected component is one"
        if meaning.is_missing_absent:
            self.cases = [segments.fill_absent(case, self.legend.structures) for case in self.cases]
        names = {source.reader for case in self.cases for source in case.masks}
        in_order = tuple(sorted(names, key=natural_order))
        self.legend = replace(self.legend, readers=in_order, repeats=repeats)

    def decide_grid_channel(self, threads: int) -> None:
        """Choose the channel on whose grid most masks lie."""
        names = [channel.name for channel in self.legend.channels]
        labelled = [
            case for case in self.cases if case.masks and len(case.images) == len(names) > 1
        ]
        sampled = labelled[:: max(1, len(labelled) // _NUM_CASES_FOR_GRID)]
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
        """Find whether lengths are in mm, and exclude the cases that seem to have another unit."""
        surveys = {case.name: self.surveys[case.name] for case in self.cases}
        spacing.require_one_unit(surveys, is_private=self.has_dicom)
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
        has_spacing = all(survey.has_spacing for survey in surveys.values())
        self.legend = replace(self.legend, has_spacing=has_spacing)
        self.origins["spacing"] = spacing.spacing_origin(surveys)

    def decide_planes(self) -> None:
        """Find the planes in which the images were acquired."""
        if not self.legend.has_spacing:
            return
        planes = find_planes([self.surveys[case.name].geometry for case in self.cases])
        self.legend = replace(self.legend, planes=planes)
        self.surveys = {name: survey.reoriented(planes) for name, survey in self.surveys.items()}

    def decide_targets(self) -> None:
        """Check that each target lies on its image's grid, and find the targets' units.

        Raises:
            OpenQuestionError: If one doesn't, unless the user has allowed to skip it.
        """
        surveys: dict[str, CaseSurvey] = {}

        def check(case: FolderCase) -> FolderCase:
            image, target = self.images.survey(case), self.images.survey(case.target_case)
            grid = read_grid(replace(case, legend=self.legend), image.scans, image.headers)
            target_grid = read_grid(case.target_case, target.scans, target.headers)
            targets.orientation_on_grid(case, target_grid.geometry, grid.geometry)
            surveys[case.name] = replace(self.surveys[case.name], channels=target.channels)
            return case

        self._refine(check)
        faults = (case.dropped for case in self.excluded if case.dropped)
        apart = [fault.detail for fault in faults if fault.reason == targets.OTHER_GRID]
        if apart and not self.settings.skips_unusable:
            raise OpenQuestionError(
                f"{len(apart)} of {len(apart) + len(self.cases)} targets are on another grid than "
                f"their image: {apart[0]}",
                "each target on the voxels of its image (`quorum register` aligns and resamples "
                "one), or your permission to go on without these cases",
                "skips_unusable: true",
            )
        if not self.cases:
            return
        target_cases = [case.target_case for case in self.cases]
        described = tuple(channels.describe_channels(target_cases, surveys, declared=None))
        self._state_of_targets(channels=described)
        cases = self.described_cases()
        training = [case for case in cases if case.published_part != "test"] or cases
        if targets.have_same_contrast(sample_evenly(training), self.query.root):
            self._state_of_targets(channels=self.legend.channels, is_same_contrast=True)
        elif target_brightness.may_be_lost(self.legend.channels, described):
            self._keep_brightness(training, surveys)

    def apply_review(self) -> None:
        """Use the user's corrections, and exclude what they have left out."""
        cases, self.review = apply_review(
            self.described_cases(), self.excluded, self.query, self.read_masks
        )
        self.cases = [case for case in cases if not case.dropped]
        self.excluded += [replace(case, legend=Legend()) for case in cases if case.dropped]

    def decide_skipped_slices(self) -> None:
        """Mark the cases whose masks are on every few slices only."""
        self.cases = list(self.described_cases())
        skipping = find_skipping_cases(self.cases, self.surveys, self.read_masks)
        self._refine(functools.partial(with_skipped_slices, skipping=skipping))

    def decide_lesions(self) -> None:
        """Decide which structures are lesions."""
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
        """Return the description, with the warnings of its checks."""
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
            review=self.review,
        )

    def _state_of_targets(self, **facts: object) -> None:
        self.cases = [targets.with_target_facts(case, **facts) for case in self.cases]

    def _keep_brightness(
        self, training: Sequence[FolderCase], target_surveys: Mapping[str, CaseSurvey]
    ) -> None:
        """Relate the targets to the images by an exposure, or else by fixed scales, if they can."""
        pairs = target_brightness.summarize_pairs(training, self.query.root)
        if exposures := target_brightness.find_exposures(pairs):
            self._state_of_targets(is_same_contrast=True, exposures=exposures)
        elif target_brightness.have_fixed_scales(pairs, training[0], self.settings.channels):
            names = [case.name for case in training]
            of_targets = training[0].target_case.legend.channels
            fixed = channels.as_absolute(of_targets, [target_surveys[name] for name in names])
            self._state_of_targets(channels=fixed)
            fixed = channels.as_absolute(
                self.legend.channels, [self.surveys[name] for name in names]
            )
            for channel in set(fixed) - set(self.legend.channels):
                self.origins[f"channel {channel.name}"] = "the targets' brightness depends on it"
            self.legend = replace(self.legend, channels=fixed)

    def _require_images_of_masks(self) -> None:
        choices = self.table.volume_choices
        for case in self.described_cases():
            may_move = self.legend.registers_channels and len(case.images) > 1
            has_only_files = case.masks and not any(mask.is_dicom for mask in case.masks)
            if has_only_files and (may_move or choices.keys() & case.images):
                image = self.images.survey(case)
                candidates = list(possible_grid_files(case, image.scans, image.headers))
                require_mask_volume(case, candidates, choices, self.settings)
                require_mask_channel(case, candidates, self.query.root, self.settings)

    def _grid_number(self, case: FolderCase) -> int:
        image = self.images.survey(case)
        return case.images.index(grid_file(case, image.scans, image.headers))

    def _note_missing(self, *, is_always_absent: bool) -> None:
        self.is_missing_absent = is_always_absent
        self.origins["missing"] = _SETTINGS if self.settings.missing else "assumed"
        if not (is_always_absent or self.settings.missing):
            self.is_missing_absent = any(map(self.has_whole_masks, self.cases))
            if self.is_missing_absent and not all(map(self.has_whole_masks, self.cases)):
                self.origins["missing"] += "; unlabelled in other programs' files of named segments"

    def _without_blank_readings(self, case: FolderCase) -> FolderCase:
        files = self.surveys[case.name].masks
        marking = {
            source.reading
            for source in case.masks
            if self._has_marks(case, source)
            or (source.path in files and files[source.path].covered)
        }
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
