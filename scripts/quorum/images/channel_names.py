"""Use the names that a file gives its channels, so that their order in it doesn't matter."""

from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path

from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.core.logs import LOG
from quorum.images.legend import Channel
from quorum.images.tiff_files import channel_names


def common_names(images: Iterable[Sequence[str]], num_channels: int) -> tuple[str, ...]:
    """Return the commonest names of so many channels, given each image's files.

    There are none unless two files agree, since a label may also name its image.
    """
    paths = [Path(files[0]) for files in images if len(files) == 1 and num_channels > 1]
    counts = Counter(names for names in map(channel_names, paths) if len(names) == num_channels)
    return next((names for names, count in counts.most_common(1) if count > 1), ())


def are_same_names(names: Iterable[str], others: Iterable[str]) -> bool:
    """Return whether two lists of names differ at most in their order and case."""
    return sorted(map(str.casefold, names)) == sorted(map(str.casefold, others))


def require_names(files: Sequence[str], common: Sequence[str], channels: Sequence[Channel]) -> None:
    """Raise `Dropped` if an image's file names its channels, but not as the data set does.

    `common` is from `common_names`.
    """
    if not common or len(files) != 1:
        return
    path = Path(files[0])
    stated = channel_names(path)
    known = common, [channel.name for channel in channels]
    if stated and not any(are_same_names(stated, names) for names in known):
        raise Dropped(
            "other channels",
            f"{path.name} has the channels {', '.join(stated)}, but other images have "
            f"{', '.join(common)}; if these are the same, rename them in the file",
        )


def in_order_of(channels: Sequence[Channel], values: Array, path: Path) -> Array:
    """Return a file's values (channel, z, y, x) in the order of a data set's channels.

    If it has no names, it keeps its order. So it does with other names, but logs a warning.

    Raises:
        Dropped: If only some names are the data set's, and one of these is in another place.
    """
    stated = channel_names(path) if len(values) == len(channels) > 1 else ()
    if not stated:
        return values
    place_of = {name.casefold(): place for place, name in enumerate(stated)}
    expected = [channel.name_in_file or channel.name for channel in channels]
    for names in (expected, [channel.name for channel in channels]):
        if are_same_names(stated, names):
            order = [place_of[name.casefold()] for name in names]
            return values if order == sorted(order) else values[order]
    difference = (
        f"{path.name} has the channels {', '.join(stated)}, not {', '.join(expected)} as expected"
    )
    if any(place_of.get(name.casefold(), place) != place for place, name in enumerate(expected)):
        raise Dropped("other channels", f"{difference}; rename or reorder them in the file")
    LOG.warning(
        "warning: %s; the channels are used in the order in which the file stores them", difference
    )
    return values
