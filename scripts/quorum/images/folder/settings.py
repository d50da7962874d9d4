"""What a user can say about a folder, in its file quorum.yaml."""

import re
from pathlib import Path
from typing import Annotated, Literal, TypeAlias

from pydantic import AfterValidator, BeforeValidator, PositiveFloat

from quorum.core.errors import InputError
from quorum.core.settings import Settings
from quorum.images.legend import colour_label

SETTINGS_FILE = "quorum.yaml"


def _parse_label(value: object) -> object:
    if isinstance(value, str) and re.fullmatch("#[0-9a-fA-F]{6}", value):
        return colour_label(*bytes.fromhex(value[1:]))
    # Snakemake's --config passes numbers as text.
    return int(value) if isinstance(value, str) and re.fullmatch(r"-?\d+", value) else value


def _parse_labels(value: object) -> object:
    """Return labels as a tuple, also a single one. Anything else, such as a pattern, stays."""
    if isinstance(value, list | tuple):
        return tuple(map(_parse_label, value))
    label = _parse_label(value)
    return (label,) if isinstance(label, int) else label


def _check_pattern(pattern: str) -> str:
    try:
        re.compile(pattern)
    except re.error as error:
        raise ValueError(f"not a regular expression: {error}") from error
    return pattern


_Pattern: TypeAlias = Annotated[str, AfterValidator(_check_pattern)]
_Labels: TypeAlias = Annotated[tuple[int, ...], BeforeValidator(_parse_labels)]
StructureRule: TypeAlias = Annotated[
    tuple[int, ...] | _Pattern | None, BeforeValidator(_parse_labels)
]
"""A structure's labels, a regular expression for its names, or None for its own name."""


class FolderSettings(Settings):
    """What a folder's files leave open, or say wrongly. An ordinary folder needs none of it."""

    patient: _Pattern | None = None
    """Regular expression that finds the patient in a file's name; for DICOM, in its path.

    If it has a group, that is the patient.
    """
    reader: _Pattern | None = None
    """Regular expression that finds the reader in the masks' names or descriptions.

    Masks in which it finds nobody aren't used.
    """
    masks_are: Literal["readers", "structures", "parts"] | None = None
    """What several mask files of an image are; `parts` are merged into one mask."""
    channels: dict[str, str] | None = None
    """Each channel's name and unit: `HU`, `8-bit`, `relative`, or a physical unit such as `SUV`.

    Values that are `relative`, as in MR, are scaled image by image.
    """
    structures: dict[str, StructureRule] | None = None
    """Each structure's name with its labels, its colour, or a regular expression for its names.

    With `null`, it is the segment of that name or, in masks without names, all labels together.
    """
    structures_of: dict[str, dict[str, StructureRule]] | None = None
    """For a model with other labels or names than the readers': its own, as in `structures`.

    For example, `{nnunet: {liver: 5, kidney: 'kidney_(left|right)'}}`. Other labels aren't used.
    """
    scale_of: dict[str, PositiveFloat | Literal["logits"]] | None = None
    """For a reader or model with graded masks: the value for a probability of 1, or `logits`.

    Masks are cut at half of it. The scales 1 and 255 are recognised.
    """
    background: _Labels | None = None
    """The labels that belong to no structure; by default 0."""
    ignore: _Labels | None = None
    """The labels of voxels that count in neither the loss nor the scores."""
    missing: Literal["absent", "not_drawn"] | None = None
    """What it means if a reader's masks of a case lack a structure.

    By default, a missing label is `absent`, and a missing segment or file is `not_drawn`.
    """
    spacing_mm: tuple[PositiveFloat, PositiveFloat, PositiveFloat] | None = None
    """The spacing along z, y and x of images whose files have none, such as PNGs [mm]."""
    joins_copies: bool | None = None
    """Whether cases with the same image stay in one part of the split; by default they do."""


def read_settings(root: Path, overrides: FolderSettings | None = None) -> FolderSettings:
    """Return the settings in a folder's quorum.yaml, if it has one, with those that override them.

    Raises:
        InputError: If the file is wrong.
    """
    path = root / SETTINGS_FILE
    settings = FolderSettings.read(path) if path.is_file() else FolderSettings()
    if overrides is None:
        return settings
    keys = set(FolderSettings.model_fields)
    return settings.replace(**overrides.model_dump(include=keys, exclude_none=True))


def open_question(what: str, expected: str, *lines: str) -> InputError:
    """Return the error for something that the files leave open, with the lines that settle it."""
    choices = " or ".join(f"`{line}`" for line in lines)
    return InputError(what, expected, f"add the line {choices} to {SETTINGS_FILE} in the folder")
