"""What a user can say about a folder, in its file quorum.yaml."""

import json
import math
import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Literal, Never, Self, TypeAlias

import yaml
from pydantic import AfterValidator, BeforeValidator, Field, PositiveFloat

from quorum.cases.patterns import PatternEntry, parse_pattern
from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.core.user_regex import UserRegex
from quorum.images.legend import BoxUnits, colour_label

SETTINGS_FILE = "quorum.yaml"
PATTERN_KEYS = ("images", "masks", "targets", "field_of_view", "segments")


def _parse_label(value: object) -> object:
    if isinstance(value, str) and re.fullmatch("#[0-9a-fA-F]{6}", value):
        return colour_label(*bytes.fromhex(value[1:]))
    # Snakemake's --config passes numbers as text.
    return int(value) if isinstance(value, str) and re.fullmatch(r"-?\d{1,18}", value) else value


def _parse_labels(value: object) -> object:
    """Return labels as a tuple, also a single one. Anything else, such as a pattern, stays."""
    if isinstance(value, list | tuple):
        return tuple(map(_parse_label, value))
    label = _parse_label(value)
    return (label,) if isinstance(label, int) else label


def _parse_names(value: object) -> object:
    """Return names as a tuple, also a single one."""
    return tuple(value) if isinstance(value, list | tuple) else (value,)


def _parse_channels(value: object) -> object:
    """Return a list of names as channels without units."""
    return dict.fromkeys(map(str, value), "") if isinstance(value, list | tuple) else value


def _check_regex(pattern: str) -> str:
    UserRegex(pattern)
    return pattern


def _check_encoding(name: str) -> str:
    try:
        "a".encode(name)
    except LookupError as error:
        raise ValueError("it isn't the name of a text encoding") from error
    return name


def _parse_entries(value: object) -> object:
    """Return patterns as a tuple, also a single one. Fixed values become texts."""
    entries: list[PatternEntry] = []
    for entry in value if isinstance(value, list | tuple) else [value]:
        if isinstance(entry, dict):
            entries.append({k: v if isinstance(v, bool) else str(v) for k, v in entry.items()})
        else:
            entries.append(str(entry))
        parse_pattern(entries[-1])
    return tuple(entries)


_Regex: TypeAlias = Annotated[str, AfterValidator(_check_regex)]
_PatientSource: TypeAlias = Annotated[str, Field(pattern=r"^(names|cases|folder [1-9]\d?)$")]
BoxFrame: TypeAlias = Literal["upright", "stored", "first_channel"]
_Name: TypeAlias = Annotated[str, Field(coerce_numbers_to_str=True, strict=False)]
_Names: TypeAlias = Annotated[tuple[_Name, ...], BeforeValidator(_parse_names)]
_Channels: TypeAlias = Annotated[dict[str, str], BeforeValidator(_parse_channels)]
_Entries: TypeAlias = Annotated[tuple[PatternEntry, ...], BeforeValidator(_parse_entries)]
_Labels: TypeAlias = Annotated[tuple[int, ...], BeforeValidator(_parse_labels)]
StructureRule: TypeAlias = Annotated[
    tuple[int, ...] | _Regex | None, BeforeValidator(_parse_labels)
]
"""A structure's labels, a regular expression for its names, or None for its own name."""


class _Absent:
    """An attribute that a class doesn't have, even if its metaclass does."""

    def __get__(self, instance: object, owner: type) -> Never:
        raise AttributeError


class _WithoutRegister:
    # Pydantic would take the method `ABCMeta.register` for the default of a setting of that name.
    register = _Absent()


class _FolderSettingsBase(_WithoutRegister, Settings):
    """Settings that may have the key `register`."""


class FolderSettings(_FolderSettingsBase):
    """Where a folder's files are, and what they leave open. An ordinary folder needs none of it."""

    images: _Entries | None = None
    """One or more patterns of the images' paths, such as `{part}/images/{case}.png`.

    The wildcards are case, patient, reader, repeat, structure, channel, class, part and site. Each
    can have a regular expression, as in Snakemake. `*` matches anything within a name. An entry
    such as `{pattern: ..., site: bern}` gives all of its files a fixed value.
    """
    masks: _Entries | None = None
    """One or more patterns of the masks' paths, such as `{reader}/{case}.png`.

    With `{pattern: ..., merge: true}`, the files of one case, reader and structure are merged.
    """
    targets: _Entries | None = None
    """One or more patterns of the images to restore to, such as `full_dose/{case}.nii.gz`.

    A study then learns to turn each image into its target, which must have the same voxels.
    """
    field_of_view: _Entries | None = None
    """One or more patterns of masks outside of which all voxels are ignored."""
    segments: _Entries | None = None
    """One or more patterns of the names of segments, such as `{structure}_{reader}`.

    Segments that match none aren't used.
    """
    files: str | None = None
    """A table instead of patterns: as `quorum inspect` writes it, or with an image per row."""
    review: str | None = None
    """The folder of your corrections and decisions, if it isn't `quorum_review` in this one."""
    patient: _Regex | None = None
    """Regular expression that finds the patient in a case's name; for DICOM, in a file's path.

    If it has a group, that is the patient.
    """
    patients_from: _PatientSource | None = None
    """Who the patients are, where no wildcard, table or header says so.

    With `names`, only the names of files and folders count, such as `P7_left`. With `cases`, each
    case is another patient. With `folder 2`, the second folder of each path is the patient.
    """
    names_in_parts: Literal["same_patients", "different_patients"] | None = None
    """Who the patients are whose name occurs in several parts of the folder's own split.

    The `same_patients` stay in the test set, and their other cases are left out. `quorum evaluate`
    also takes it for the names that the folder shares with a model's training patients.
    """
    channels: _Channels | None = None
    """Each channel's name and unit: `HU`, `8-bit`, `relative`, or a physical unit such as `SUV`.

    Values that are `relative`, as in MR, are scaled image by image. With `SUV`, a DICOM series of
    PET is converted, and its case is excluded if its headers don't allow that.

    A list such as `[CT, PET]` gives only the names. In a folder of DICOM files, several names join
    each examination's series: each name must be one series' modality, folder or description.
    A name may also be that of a volume within a series, such as `b800`, `echo 2` or `phase 2`.
    """
    register: Literal["rigid"] | None = None  # type: ignore[assignment]
    """How to align channels that are in different frames of reference, or in files of their own.

    They are moved onto the channel that the masks lie on. A model does the same with new images.
    """
    mask_channel: _Name | None = None
    """With `register`, the channel that mask files were drawn on, and that therefore stays.

    Quorum asks for this if a mask's header fits several channels, or none.
    """
    series_are_registered: bool | None = None
    """Whether to overlay a case's DICOM series even if their frames of reference differ."""
    structures: dict[str, StructureRule] | None = None
    """Each structure's name with its labels, its colour, or a regular expression for its names.

    With `null`, it is the segment of that name or, in masks without names, all labels together.
    """
    instances: bool | None = None
    """Whether each number in a mask, each mask file or each outline is an object of its own.

    In binary masks, each connected component is one. The structures are then the objects' classes.
    If masks look numbered, Quorum asks for this.
    """
    boxes: bool | None = None
    """Whether to learn the folder's boxes. By default they are, unless it has masks or classes."""
    box_anchor: Literal["corner", "centre"] | None = None
    """What x and y are in a spreadsheet that has the boxes' widths and heights."""
    box_units: BoxUnits | None = None
    """The units in a spreadsheet of boxes. Fractions and percent refer to the image's size."""
    box_frame: BoxFrame | None = None
    """What the boxes' pixels count, if the files leave that open. Quorum then asks for this.

    For photographs with an EXIF rotation, it is the `upright` or the `stored` image. For DICOM
    series with different grids, `first_channel` confirms that it is the first one's.
    """
    lesions: _Names | None = None
    """The structures that are lesions, which are counted, scored, kept or dropped one by one.

    By default, that is guessed from their names and masks. With `[]`, all are organs or vessels.
    The classes of instances and boxes always count as lesions.
    """
    structures_of: dict[str, dict[str, StructureRule]] | None = None
    """For a model or reader with other labels or names than the rest: its own, as in `structures`.

    For example, `{nnunet: {liver: 5, kidney: 'kidney_(left|right)'}}`. In `quorum evaluate`,
    a model has the name of its experiment.
    """
    scale_of: dict[str, PositiveFloat | Literal["logits"]] | None = None
    """For a reader or model with soft masks: the value for a probability of 1, or `logits`.

    Masks are thresholded at half of it. The scales 1 and 255 are recognised.
    """
    background: _Labels | None = None
    """The labels that belong to no structure; by default 0."""
    ignore: _Labels | None = None
    """The labels of voxels that count in neither the loss nor the scores."""
    missing: Literal["absent", "not_drawn"] | None = None
    """What it means if a reader's masks of a case lack a structure.

    By default, a missing label is `absent`, and a missing segment or file is `not_drawn`. If you
    set `not_drawn`, an image in which a reader marked nothing is unlabelled too, and no negative.
    Among boxes, `absent` makes the images without a file or row negatives.
    """
    empty_slices: Literal["background", "not_drawn"] | None = None
    """What the empty slices between labelled ones mean, if masks are on every few slices only.

    By default, they are ignored in the cases that look so, and many such cases stop the run. With
    `not_drawn`, the skipped slices count in neither the loss nor the scores.
    """
    positive_class: Annotated[str, Field(coerce_numbers_to_str=True)] | None = None
    """Which of two classes sensitivity is measured on; by default a guess from their names."""
    spacing_mm: tuple[PositiveFloat, PositiveFloat, PositiveFloat] | None = None
    """The spacing along z, y and x of images whose files have none, such as PNGs [mm].

    If a file has only some, as a stack without a slice distance does, this gives the others.
    """
    encoding: Annotated[str, AfterValidator(_check_encoding)] | None = None
    """The encoding of CSV files that aren't in UTF-8, such as `cp1252` or `gbk`."""
    join_by: dict[str, str | None] | None = None
    """For a spreadsheet, the column that names the cases, as in `{labels.csv: patient_id}`.

    With `patient_id = folder 1`, it also says what the cells match, and `patient_id + visit` joins
    by two columns. `null` ignores the spreadsheet. Where this is needed, Quorum offers lines.
    """
    patient_column: str | None = None
    """The spreadsheet's column that names the patients, unless it has a name such as `MRN`."""
    class_column: str | None = None
    """The spreadsheet's column that has the classes, unless it has a name such as `diagnosis`."""
    findings: tuple[str, ...] | None = None
    """The spreadsheet's columns that each say whether a case has a finding.

    By default, these are all columns of 1 and 0, or yes and no, if there are no classes or masks.
    """
    blank_cells: Literal["unknown", "negative"] | None = None
    """What a blank means for a finding: by default `unknown`, if its column also has negatives."""
    uncertain_cells: Literal["unknown", "negative", "positive"] | None = None
    """What -1 means for a finding: by default `unknown` if there are zeros, and else `negative`."""
    rename_classes: dict[_Name, _Name | None] | None = None
    """New names of classes or findings, such as `{cancer: malignant}`; `null` leaves one out."""
    merged_classes: dict[_Name, tuple[_Name, ...]] | None = None
    """For `quorum evaluate`: the model's classes that form one of the folder's.

    With `{other: [normal, benign]}`, the probabilities of these two are added.
    """
    skips_unusable: bool | None = None
    """Whether to go on if over a fifth of the annotations are unreadable or outside the images.

    Likewise if any of the `targets` is on another grid than its image.
    """
    trusts_masks: bool | None = None
    """Whether to train on masks that seem wrong, as when two readers' labels look swapped."""
    trusts_sform: bool | None = None
    """Whether to use a NIfTI file's sform if its qform gives other voxel sizes, or other sides."""
    joins_copies: bool | None = None
    """Whether cases with the same image stay in one part of the split; by default they do."""

    @property
    def patient_folder(self) -> int:
        """The depth of the folders that `patients_from` names, from 1; 0 if it names none."""
        return int((self.patients_from or "").partition(" ")[2] or 0)

    @classmethod
    def with_patterns(cls, **patterns: PatternEntry | Sequence[PatternEntry] | None) -> Self:
        """Return settings with only these patterns, such as `images`."""
        return cls.parse(patterns, "the list of patterns")

    def overridden_by(self, overrides: FolderSettings) -> Self:
        """Return these settings with those that are set in others."""
        keys = set(FolderSettings.model_fields)
        return self.replace(**overrides.model_dump(include=keys, exclude_none=True))


class OpenQuestionError(InputError):
    """Something that the files leave open.

    Attributes:
        answers: The alternatives that settle it. Each is one or more lines of a quorum.yaml.
    """

    def __init__(self, what: str, expected: str, *answers: str) -> None:
        choices = " or ".join(f"`{answer}`" for answer in answers)
        fix = (
            f"add the line {choices} to {SETTINGS_FILE}, a settings file that you create or edit "
            "in the data folder"
        )
        super().__init__(what, expected, fix if answers else "correct the files in the data folder")
        self.answers = answers


class UnclearJoinError(OpenQuestionError):
    """It is open how to join a table. Each answer has a comment, and so gets a line of its own."""

    def __str__(self) -> str:
        fix = (
            f"add the right one of these lines to the end of {SETTINGS_FILE}, a settings file "
            "that you create or edit in the data folder"
        )
        question = InputError(self.what, self.expected, fix)
        return "\n".join([str(question), "", *self.answers])


class UnclearRolesError(InputError):
    """The roles of a folder's files are unknown, or a guess of them has failed a check.

    Attributes:
        guess: The patterns of that guess.
        advice: Further lines: the groups of similar paths, and patterns to paste.
    """

    def __init__(
        self, what: str, guess: FolderSettings | None = None, advice: Sequence[str] = ()
    ) -> None:
        fix = (
            "write lines such as images: 'images/{case}.png' and masks: 'masks/{case}.png' into a "
            f"file {SETTINGS_FILE} in the data folder, where {{case}} stands for each case's name "
            "(`quorum inspect` suggests patterns for your files)"
        )
        super().__init__(what, "patterns that say where the images and masks are", fix)
        self.guess = guess
        self.advice = tuple(advice)

    def __str__(self) -> str:
        return "\n".join([super().__str__(), *self.advice])


def read_settings(root: Path, overrides: FolderSettings | None = None) -> FolderSettings:
    """Return the settings in a folder's quorum.yaml, if it has one, with those that override them.

    Raises:
        InputError: If the file is wrong.
    """
    path = root / SETTINGS_FILE
    settings = FolderSettings.read(path) if os.path.lexists(path) else FolderSettings()
    return settings.overridden_by(overrides) if overrides else settings


def settings_from_flags(
    description: Path | None, images: Sequence[str], masks: Sequence[str]
) -> FolderSettings:
    """Return the settings of the flags `--description`, `--images` and `--masks`.

    Raises:
        InputError: If the file or a pattern is wrong.
    """
    settings = FolderSettings.read(description) if description else FolderSettings()
    flags = FolderSettings.with_patterns(images=images or None, masks=masks or None)
    return settings.overridden_by(flags)


def pattern_lines(settings: FolderSettings) -> list[str]:
    """Return the lines of a quorum.yaml that hold some settings' patterns."""
    return [
        pattern_line(key, entries) for key in PATTERN_KEYS if (entries := getattr(settings, key))
    ]


def pattern_line(key: str, entries: Sequence[PatternEntry]) -> str:
    """Return a line of a quorum.yaml, such as `masks: 'masks/{case}.png'`."""
    text = yaml.safe_dump(
        list(entries), default_flow_style=True, sort_keys=False, allow_unicode=True, width=math.inf
    ).strip()
    return f"{key}: {text[1:-1] if len(entries) == 1 else text}"


def rename_line(new_names: Mapping[str, str | None], settings: FolderSettings) -> str:
    """Return the line of a quorum.yaml that renames some classes, besides those that it does."""
    earlier = (settings.rename_classes or {}).items()
    renamed = {old: new and new_names.get(new, new) for old, new in earlier} | dict(new_names)
    return f"rename_classes: {json.dumps(renamed, ensure_ascii=False)}"
