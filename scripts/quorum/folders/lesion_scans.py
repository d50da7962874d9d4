"""Describe a folder of CTs whose lesions are cut out as cubes."""

import functools
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from quorum.cases.review_folder import review_folder
from quorum.cases.settings import (
    SETTINGS_FILE,
    FolderSettings,
    OpenQuestionError,
    UnclearRolesError,
    read_settings,
)
from quorum.core.advice import WHOLE_IMAGES
from quorum.core.errors import InputError
from quorum.folders.described import FolderDescription
from quorum.folders.description import describe_folder
from quorum.folders.masks.numbered_lesions import are_labels_numbers, numbered_names
from quorum.folders.parsers.declarations import read_declaration
from quorum.images.legend import HU, UNNAMED_STRUCTURE


def describe_cts(
    root: Path, settings: FolderSettings, structure: str | None, threads: int
) -> FolderDescription:
    """Describe a folder to cut cubes from. Labels or names that only number lesions are joined.

    Args:
        root: The folder.
        settings: What overrides its files, and its quorum.yaml.
        structure: The lesions' structure, if the user has named it.
        threads: Number of cases to read at a time.

    Raises:
        InputError: If its files leave something open, or aren't CT volumes with masks.
    """
    originals = _describe_originals(root, settings, structure, threads)
    decided = originals.settings
    if not (decided.review or review_folder(root, decided).is_dir()):
        return originals
    # The corrections have the names of the joined structures, which weren't known before.
    reviewed = describe_folder(root, decided, threads=threads)
    return replace(reviewed, origins=originals.origins)


def _describe_originals(
    root: Path, settings: FolderSettings, structure: str | None, threads: int
) -> FolderDescription:
    describe = functools.partial(describe_folder, root, uses_review=False, threads=threads)

    def describe_joined(rules: Mapping[str, str | None]) -> FolderDescription:
        joined = settings.overridden_by(FolderSettings(structures=dict(rules)))
        description = describe(joined)
        origin = "a guess that the masks number the lesions; to correct it, list `structures`"
        return replace(description, origins={**description.origins, "structures": origin})

    given = read_settings(root, settings)
    declared = read_declaration(root)
    if given.instances is None:
        # Either way, there is a cube for each lesion, so the question isn't asked.
        settings = settings.replace(instances=declared.has_instances)
    are_declared = given.instances or given.structures or declared.structures
    try:
        description = describe(settings)
    except (OpenQuestionError, UnclearRolesError) as question:
        # Both can come from labels that seem swapped, or that seem to count objects.
        if are_declared:
            raise
        try:
            description = describe_joined({UNNAMED_STRUCTURE: None})
        except InputError:
            raise question from None
        _require_cts(description)
        if not are_labels_numbers(description.cases, root):
            raise
        return description

    _require_cts(description)
    structures = description.structures
    if are_declared or len(structures) == 1 or structure in [each.name for each in structures]:
        return description
    if rules := numbered_names(structures):
        return describe_joined(rules)
    are_unnamed = not any(each.has_own_name for each in structures)
    if are_unnamed and are_labels_numbers(description.cases, root):
        return describe_joined({UNNAMED_STRUCTURE: None})
    return description


def _require_cts(description: FolderDescription) -> None:
    description.require_cases()
    channels = description.channels
    expected = (
        "3D CT volumes with masks, because --study cubes trains on small volumes (cubes) that it "
        "cuts around each lesion in a CT"
    )
    if description.legend.object_kind == "boxes":
        raise InputError(
            "your data folder has boxes as its annotations, and no masks", expected, WHOLE_IMAGES
        )
    if all(survey.shape_vox[0] == 1 for survey in description.surveys.values()):
        raise InputError("your data folder has 2D images", expected, WHOLE_IMAGES)
    if len(channels) != 1:
        raise InputError(
            f"the images have {len(channels)} channels (such as MR sequences or colours), but a CT "
            "has one",
            expected,
            WHOLE_IMAGES,
        )
    if channels[0].unit != HU:
        raise InputError(
            f"the images don't seem to be CT: their values are {channels[0].unit}, and not HU",
            expected,
            f"{WHOLE_IMAGES}. If they are CT, add `channels: {{CT: HU}}` to {SETTINGS_FILE} in "
            "your data folder",
        )
    if not description.has_spacing:
        raise InputError("the images have no voxel size in their files", expected, WHOLE_IMAGES)
    if not description.structures:
        raise InputError("your data folder has no masks", expected, WHOLE_IMAGES)
