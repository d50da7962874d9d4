"""Decide which channel the masks lie on, before `register: rigid` moves the others."""

from collections.abc import Sequence
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.channel_registration import ChannelRegistration
from quorum.cases.settings import FolderSettings, OpenQuestionError


def stated_mask_image(
    images: Sequence[str], names_in_files: Sequence[str], settings: FolderSettings
) -> str:
    """Return the one of a case's images that the setting `mask_channel` names, if any."""
    wanted = (settings.mask_channel or "").casefold()
    names = _channel_names(len(images), names_in_files, settings)
    pairs = zip(images, names, strict=True)
    return next((image for image, name in pairs if name.casefold() == wanted), "")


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
