"""Ask what a mask file was drawn on: which volume of a series, and which channel.

Unlike a SEG, such a file refers to no image. Only its grid can tell.
"""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.channel_registration import ChannelRegistration
from quorum.cases.settings import FolderSettings, OpenQuestionError
from quorum.core.facts import joined

_MAX_OFFERED_VOLUMES = 4


def stated_mask_image(
    images: Sequence[str], names_in_files: Sequence[str], settings: FolderSettings
) -> str:
    """Return the one of a case's images that the setting `mask_channel` names, if any."""
    wanted = (settings.mask_channel or "").casefold()
    names = _channel_names(len(images), names_in_files, settings)
    pairs = zip(images, names, strict=True)
    return next((image for image, name in pairs if name.casefold() == wanted), "")


def require_mask_volume(
    case: FolderCase,
    candidates: Sequence[str],
    choices: Mapping[str, Sequence[str]],
    settings: FolderSettings,
) -> None:
    """Check that no image on which a case's masks may lie is a volume that was taken by default.

    Args:
        case: It has mask files.
        candidates: Its `possible_grid_files`.
        choices: The table's `volume_choices`.
        settings: The folder's.

    Raises:
        OpenQuestionError: If one is.
    """
    image = next((image for image in candidates if image in choices), None)
    if image is None:
        return
    names = _channel_names(len(case.images), case.channel_names, settings)
    number = case.images.index(image)
    units = [(settings.channels or {}).get(name, "") for name in names]

    def answer(volume: str) -> str:
        channels = list(names)
        channels[number] = f"{names[number]} {volume}" if len(names) > 1 else volume
        value = dict(zip(channels, units, strict=True)) if any(units) else channels
        return f"channels: {json.dumps(value, ensure_ascii=False)}"

    first, *others = choices[image]
    # The first one, as before a contrast agent or without diffusion weighting, is least drawn on.
    offered = [*others[: _MAX_OFFERED_VOLUMES - 1], first]
    raise OpenQuestionError(
        f"a DICOM series has several volumes ({joined(choices[image])}), and its mask file doesn't "
        "say which of them it was drawn on",
        "the name of the volume that the masks belong to, or the names of several volumes to use "
        "as channels",
        *map(answer, offered),
    )


def require_mask_channel(
    case: FolderCase, candidates: Sequence[str], root: Path, settings: FolderSettings
) -> None:
    """Check that the images on which a case's masks may lie all stay in place together.

    Args:
        case: Its legend says whether any channel is to be registered.
        candidates: Its `possible_grid_files`.
        root: The folder.
        settings: The folder's.

    Raises:
        OpenQuestionError: If they don't.
    """
    registration = ChannelRegistration(case, root, candidates[0])
    if not any(map(registration.moves, candidates)):
        return
    all_names = _channel_names(len(case.images), case.channel_names, settings)
    names = [all_names[case.images.index(image)] for image in candidates]
    what = (
        "`register: rigid` moves all channels but the one that the masks were drawn on, and the "
        f"masks' headers don't say whether that is {' or '.join(names)}"
    )
    if settings.mask_channel:
        what += f"; the setting `mask_channel` names {settings.mask_channel}, which isn't a channel"
    answers = (f"mask_channel: {name!r}" for name in names)
    raise OpenQuestionError(what, "the name of that channel", *answers)


def _channel_names(
    num_images: int, names_in_files: Sequence[str], settings: FolderSettings
) -> Sequence[str]:
    """Return a name for each image: the declared one, that of its file, or else its number."""
    for names in (list(settings.channels or ()), names_in_files):
        if len(names) == len(set(names) - {""}) == num_images:
            return names
    return list(map(str, range(num_images)))
