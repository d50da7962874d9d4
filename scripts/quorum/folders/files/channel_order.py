"""Match the names in the setting `channels` with those in the files' paths."""

from collections.abc import Collection, Sequence

from quorum.names.files import natural_order


def in_declared_order(in_files: Collection[str], declared: Sequence[str]) -> list[str]:
    """Return the files' channels, each in the place of the declared name that it stands for.

    Names match whatever their case, or if one starts with the other, as `T2` and `t2w` do. The
    channels that match no name, or several, fill the other places in their natural order.

    Example:
        >>> in_declared_order(["adc", "t2w"], ["T2", "ADC"])
        ['t2w', 'adc']
    """
    unplaced = sorted(in_files, key=natural_order)
    if len(declared) != len(unplaced):
        return unplaced
    placed: dict[str, str] = {}
    for are_alike in (str.__eq__, _are_same_but_for_case, _have_same_start):
        pairs = [
            (name, channel)
            for name in declared
            for channel in unplaced
            if name not in placed and are_alike(name, channel)
        ]
        for name, channel in pairs:
            if sum(name == other or channel == rival for other, rival in pairs) == 1:
                placed[name] = channel
                unplaced.remove(channel)
    return [placed[name] if name in placed else unplaced.pop(0) for name in declared]


def _are_same_but_for_case(name: str, other: str) -> bool:
    return name.casefold() == other.casefold()


def _have_same_start(name: str, other: str) -> bool:
    shorter, longer = sorted([name.casefold(), other.casefold()], key=len)
    # A single letter or digit would match by chance.
    return len(shorter) > 1 and longer.startswith(shorter)
