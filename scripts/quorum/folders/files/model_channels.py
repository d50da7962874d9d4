"""Exclude a new image whose files don't show which of a model's channels is which."""

import contextlib
import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import DropReason, InputError
from quorum.folders.files.series_channels import UNCLEAR_CHANNELS
from quorum.images.channel_names import are_same_names
from quorum.images.image_files import read_header
from quorum.images.legend import COLOURS, Legend
from quorum.images.limits import BadFile
from quorum.images.tiff_files import channel_names

_NUMBER = re.compile(r"(^| )\d+$")


def with_known_order(
    case: FolderCase, legend: Legend, declared: Sequence[str], *, is_numbered: bool = False
) -> FolderCase:
    """Return a case, which is `dropped` if the order of its channels would have to be assumed.

    Args:
        case: A new image.
        legend: The model's.
        declared: What the case's folder calls its channels, in their order; empty if it doesn't.
        is_numbered: Whether only the numbers of its files have paired them with the channels.
    """
    names = tuple(channel.name for channel in legend.channels)
    # Of channels that training knew only by their numbers, users know no more either.
    are_named = len({_NUMBER.sub("", name) for name in names}) > 1
    if case.dropped or names == COLOURS or not are_named or are_same_names(declared, names):
        return case
    doubt = ""
    if is_numbered and not legend.has_numbered_channels:
        doubt = "unlike in training, this image's files have numbers instead of channels' names"
    elif len(case.images) == 1 and not case.is_series:
        # Reading the image reports what is wrong with its file.
        with contextlib.suppress(InputError, BadFile):
            doubt = _doubt_about_stack(Path(case.images[0]), legend)
    if not doubt:
        return case
    line = ", ".join(f"{channel.name}: {channel.unit}" for channel in legend.channels)
    detail = (
        f"{doubt}; if its channels are {', '.join(names)}, write `channels: {{{line}}}` into "
        f"{SETTINGS_FILE} in the images' folder, in the order that the image has"
    )
    return replace(case, dropped=DropReason(UNCLEAR_CHANNELS, detail))


def _doubt_about_stack(path: Path, legend: Legend) -> str:
    """Return why one file may not hold a model's channels in their order; empty if it does."""
    num_channels, _ = read_header(path)
    if num_channels != len(legend.channels):
        return ""
    names = [channel.name for channel in legend.channels]
    expected = [channel.name_in_file or channel.name for channel in legend.channels]
    if stated := channel_names(path):
        if are_same_names(stated, names) or are_same_names(stated, expected):
            return ""
        return f"{path.name} has the channels {', '.join(stated)}, not {', '.join(expected)}"
    patterns = legend.image_patterns.items()
    had_own_files = any(channel or "{channel" in pattern for pattern, channel in patterns)
    if had_own_files and not legend.has_numbered_channels:
        return "unlike in training, this image has all its channels in one file, without names"
    return ""
