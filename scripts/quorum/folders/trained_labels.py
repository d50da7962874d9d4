"""Read labels that have no names as those that a model was trained on."""

from collections.abc import Callable
from dataclasses import replace

from quorum.cases.settings import FolderSettings, OpenQuestionError
from quorum.core.errors import InputError
from quorum.folders.described import FolderDescription
from quorum.folders.voxels.survey import mask_values
from quorum.images.legend import Legend

_ORIGIN = "assumed: the labels have no names, and are the ones that the model was trained on"


def describe_as_trained(
    describe: Callable[[FolderSettings], FolderDescription],
    settings: FolderSettings,
    trained: Legend,
) -> FolderDescription:
    """Describe a folder that declares no labels. If it has a model's, they mean what they did.

    Args:
        describe: Describes the folder with some settings.
        settings: The user's.
        trained: The legend of the model's training data.
    """
    try:
        plain = describe(settings)
    except OpenQuestionError as question:
        # The training may have answered it, as for a label to ignore.
        try:
            description = _with_trained(describe, settings, trained, _structure_labels(trained))
        except InputError:
            raise question from None
        cases = (*description.cases, *description.excluded)
        has_others = any(
            file.reason == "unknown labels" for case in cases for file in case.unusable
        )
        if has_others or not _are_trained_labels(_labels_in(description), trained):
            raise
        return description

    names = {structure.name for structure in plain.structures}
    is_settled = names <= {structure.name for structure in trained.structures}
    if is_settled or any(structure.has_own_name for structure in plain.structures):
        return plain
    labels = {label for structure in plain.structures for label in structure.values}
    if len(names) < 2 or not _are_trained_labels(labels, trained):
        return plain
    return _with_trained(describe, settings, trained, labels)


def _with_trained(
    describe: Callable[[FolderSettings], FolderDescription],
    settings: FolderSettings,
    trained: Legend,
    labels: set[int],
) -> FolderDescription:
    """Describe a folder with those of the trained structures that have any of some labels."""
    structures = (each for each in trained.structures if labels.intersection(each.values))
    as_trained = FolderSettings(
        structures={structure.name: structure.values for structure in structures},
        background=trained.background,
        ignore=trained.ignored or None,
    )
    description = describe(as_trained.overridden_by(settings))
    keys = ["structures"] if settings.ignore else ["structures", "ignore"]
    return replace(description, origins={**description.origins, **dict.fromkeys(keys, _ORIGIN)})


def _are_trained_labels(labels: set[int], trained: Legend) -> bool:
    """Return whether labels are all of the training's, or most of them with their gaps.

    Any data set with fewer structures has the labels from 1 on, so these prove nothing.
    """
    expected = _structure_labels(trained)
    present = labels.difference(trained.background, trained.ignored)
    is_most = present < expected and 2 * len(present) > len(expected)
    return present == expected or (is_most and max(present) > len(present))


def _structure_labels(legend: Legend) -> set[int]:
    return {label for structure in legend.structures for label in structure.values}


def _labels_in(description: FolderDescription) -> set[int]:
    files = mask_values(description.surveys.values()).values()
    return {label for file in files for label in file.labels}
