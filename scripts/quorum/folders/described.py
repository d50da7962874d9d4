"""What is known of a folder once its files are read."""

import functools
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet, StatedImage
from quorum.cases.leaks import Membership, find_leaks
from quorum.cases.outside_files import outside_files, outside_warning
from quorum.cases.reading import read_masks
from quorum.cases.settings import FolderSettings
from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.cases.shortcuts import find_shortcuts
from quorum.core.errors import DropReason
from quorum.core.facts import Fact
from quorum.core.walking import UnusedFile
from quorum.folders.file_table import FileTable
from quorum.folders.issues import checks
from quorum.folders.issues.acquisition import with_acquisition
from quorum.folders.masks import channels
from quorum.folders.review import Review
from quorum.folders.voxels.survey import (
    CaseSurvey,
)
from quorum.images.blank_channels import EMPTY_CHANNEL
from quorum.images.duplicates import find_duplicates
from quorum.images.legend import COLOURS, Channel, Legend, Structure

# ASSUME: a channel that half of the cases lack is optional, and a model learns to do without it. So
# is a colour that a tenth lack, such as the stain in negative controls (choice).
_OPTIONAL_CHANNEL_SHARE = 0.5
_OPTIONAL_COLOUR_SHARE = 0.1

_DISPUTED = DropReason(
    "conflicting duplicates", "a duplicate of its image has another label or mask"
)


@dataclass(frozen=True, eq=False)
class FolderDescription:
    """All that is known of a folder, with the evidence. Only a `StatedDataSet` leaves `folders`."""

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
    review: Review = field(default_factory=Review)
    """The user's corrections and decisions, which the cases have already."""
    models: Mapping[str, tuple[Fact, ...]] = field(default_factory=dict)
    """The readers that `add_reader` added, each with how its masks were read."""
    object_counts: Mapping[str, int] = field(default_factory=dict)
    """The number of each class's instances or boxes, once `measure_masks` has read them all."""

    @property
    def channels(self) -> tuple[Channel, ...]:
        """The images' channels; empty if there are only masks."""
        return self.legend.channels

    def blank_channels(self) -> dict[str, list[str]]:
        """Return the cases that lack a channel which most have, by the channel's name."""
        cases_of = defaultdict(list)
        for case in self.cases:
            surveyed = self.surveys[case.name].channels
            for channel, values in zip(self.channels, surveyed, strict=False):
                if values.low == values.high and len(surveyed) > 1:
                    cases_of[channel.name].append(case.name)
        return {
            name: cases
            for name, cases in cases_of.items()
            if len(cases) / len(self.cases)
            < (_OPTIONAL_COLOUR_SHARE if name in COLOURS else _OPTIONAL_CHANNEL_SHARE)
        }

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
        """The usable cases that a study leaves out, by name: leaks, disputes, empty channels."""
        group_of = self.duplicate_groups
        leaks = find_leaks(
            [
                Membership(case.name, case.patient, case.published_part, group_of.get(case.name))
                for case in self.cases
            ]
        )
        undisputed = self.without_disputes(self.cases)
        disputed = {case.name: case.dropped for case in undisputed if case.dropped}
        incomplete = {
            name: DropReason(EMPTY_CHANNEL, f"its channel {channel} has one value everywhere")
            for channel, names in self.blank_channels().items()
            for name in names
        }
        return leaks | disputed | incomplete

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

    def scaled_like(self, earlier: Sequence[Channel]) -> FolderDescription:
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
        self.stated().require_cases()

    def stated(self) -> StatedDataSet:
        """Return what was decided, without the evidence."""
        return StatedDataSet(
            root=self.root,
            cases=self.cases,
            excluded=self.excluded,
            legend=self.legend,
            images={
                name: StatedImage(survey.shape_vox, survey.spacing_mm, survey.perceptual_hash)
                for name, survey in self.surveys.items()
            },
            settings=self.settings,
            is_private=self.is_private,
            review=self.review.labels,
        )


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
