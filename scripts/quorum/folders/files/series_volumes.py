"""Decide which volumes of a series are used: those with masks, a named one, or all."""

import re
from collections import Counter
from collections.abc import Sequence

from quorum.folders.file_table import FolderQuery
from quorum.folders.files.dicom_images import DicomImage, group_images
from quorum.images.dicom.frame_sets import equal_choices, first_choice

OTHER_VOLUME = "another volume of its series is used"
MISSING_VOLUME = "missing volume"

_MAX_NAMED = 6


def choose_volumes(images: Sequence[DicomImage], query: FolderQuery) -> None:
    """Leave all volumes unused but those that become cases, or the channels that a pattern gives.

    A model or the setting `channels` may name the volume. Otherwise each one with a mask is a case,
    and so is each one in prediction. A series without masks gives one volume.
    """
    volume_of = dict(
        zip(map(str.casefold, query.model_channels), query.model_volumes, strict=False)
    )
    in_channels = [image for image in images if image.first.channel]
    for siblings in group_images(in_channels, lambda image: image.series):
        channel = siblings[0].first.channel
        named = _volume_of_channel(siblings, channel, list(query.settings.channels or ()))
        _keep_one(siblings, named or volume_of.get(channel.casefold(), ""))

    others = [image for image in images if not image.first.channel]
    if wanted := _wanted_volume(others, query):
        for examination in group_images(others, lambda image: image.examination):
            _keep_named(examination, wanted)
    elif not query.is_for_prediction:
        _keep_labelled(others)


def pick_volume(siblings: Sequence[DicomImage], name: str) -> DicomImage | None:
    """Return a series' volume of this name; without a name, one with a mask, or else its first.

    A series' only volume stands for any, unless its b-value says otherwise.
    """
    if not name:
        _note_choices(siblings)
        candidates = [image for image in siblings if image.is_labelled] or siblings
        chosen = first_choice([image.frame_set for image in candidates])
        return next(image for image in candidates if image.frame_set is chosen)
    if named := [image for image in siblings if is_volume_called(image, name)]:
        return named[0]
    only = siblings[0].frame_set
    has_other_b_value = only.b_value_name and re.fullmatch(r"b\d+", name)
    return siblings[0] if len(siblings) == 1 and not has_other_b_value else None


def is_volume_called(image: DicomImage, name: str) -> bool:
    """Return whether a volume has a name, or is alone in its series and has that b-value."""
    frame_set = image.frame_set
    has_b_value = bool(name) and not frame_set.name and frame_set.b_value_name == name.casefold()
    return frame_set.is_called(name) or has_b_value


def why_missing(siblings: Sequence[DicomImage], name: str) -> str:
    """Return a sentence on a series that has no volume of this name."""
    names = [image.frame_set.name or image.frame_set.b_value_name for image in siblings]
    return f"the volume {name} is needed, but the series has {_listed(names)}"


def _listed(names: Sequence[str]) -> str:
    return ", ".join(names[:_MAX_NAMED]) + (", ..." if len(names) > _MAX_NAMED else "")


def _volume_of_channel(
    siblings: Sequence[DicomImage], channel: str, declared: Sequence[str]
) -> str:
    """Return the volume that a pattern's channel is named or declared as, like `DCE phase 2`."""
    prefix = f"{channel} ".casefold()
    own = [name for name in declared if len(declared) == 1 or name.casefold().startswith(prefix)]
    names = [channel, *(name.casefold().removeprefix(prefix) for name in own)]
    called = (name for name in names if any(each.frame_set.is_called(name) for each in siblings))
    return next(called, "")


def _note_choices(siblings: Sequence[DicomImage]) -> None:
    """Give the volumes of a series their `choices`, unless a SEG or an RTSTRUCT has chosen."""
    choices = equal_choices([image.frame_set for image in siblings])
    if len(choices) > 1 and not any(image.is_labelled for image in siblings):
        for image in siblings:
            image.choices = tuple(each.name for each in choices)


def _wanted_volume(images: Sequence[DicomImage], query: FolderQuery) -> str:
    """Return the name that the folder's or a model's only channel gives a volume, if any."""
    for channels in (list(query.settings.channels or ()), query.model_channels):
        if len(channels) == 1 and any(is_volume_called(image, channels[0]) for image in images):
            return channels[0]
    return query.model_volumes[0] if len(query.model_volumes) == 1 else ""


def _keep_one(siblings: Sequence[DicomImage], name: str) -> None:
    chosen = pick_volume(siblings, name)
    if chosen is None:
        chosen = siblings[0]
        chosen.exclude(MISSING_VOLUME, why_missing(siblings, name))
    for image in siblings:
        if image is not chosen:
            image.set_unused(OTHER_VOLUME)


def _keep_named(examination: Sequence[DicomImage], name: str) -> None:
    has_volume = any(is_volume_called(image, name) for image in examination)
    for siblings in group_images(examination, lambda image: image.series):
        if has_volume and not any(is_volume_called(image, name) for image in siblings):
            for image in siblings:
                image.set_unused(f"it isn't the volume {name}")
        else:
            _keep_one(siblings, name)
    for image in examination:
        image.is_named = True


def _keep_labelled(images: Sequence[DicomImage]) -> None:
    labelled_names = Counter(image.frame_set.name for image in images if image.is_labelled)
    usual_name = max(labelled_names, key=labelled_names.__getitem__, default="")
    for siblings in group_images(images, lambda image: image.series):
        if any(image.is_labelled for image in siblings):
            for image in siblings:
                if not image.is_labelled:
                    image.set_unused(OTHER_VOLUME)
        else:
            _note_choices(siblings)
            has_usual = any(image.frame_set.is_called(usual_name) for image in siblings)
            _keep_one(siblings, usual_name if has_usual else "")
