"""Word the warnings of `compare` and `evaluate` for a page that is shared without names.js."""

import contextlib
import logging
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from quorum.core.facts import WITHHELD, without_example
from quorum.core.logs import LOG

# As in `2 files can't be read, such as`.
_COUNT_WITH_EXAMPLES = re.compile(r"\d+ [a-z\d' ]+, such as ")


class PublicText(str):
    """An argument of a logged warning that names no file and no person, so that a page shows it."""

    __slots__ = ()


@contextlib.contextmanager
def recording_warnings(records: list[logging.LogRecord]) -> Iterator[None]:
    """Add the warnings of `LOG` in a block to a list. They are still logged."""

    def note(record: logging.LogRecord) -> bool:
        if record.levelno == logging.WARNING:
            records.append(record)
        return True

    # A handler would silence the warnings of a caller who hasn't set up logging.
    LOG.addFilter(note)
    try:
        yield
    finally:
        LOG.removeFilter(note)


def shared_warnings(
    of_folder: Sequence[str], logged: Iterable[logging.LogRecord], pseudonyms: Mapping[str, str]
) -> list[str]:
    """Return the warnings of a folder, and one of each kind of logged warning, with its count.

    Any argument of a logged warning may name a patient. So it is withheld, unless it is a number,
    a `PublicText`, or a name that has one of the `pseudonyms`.
    """
    by_kind: dict[tuple[object, ...], dict[str, str]] = defaultdict(dict)
    for record in logged:
        message = record.getMessage()
        if without_example(message).endswith(tuple(of_folder)):
            continue
        arguments = tuple(_shared_argument(each, pseudonyms) for each in record.args or ())
        text = str(record.msg) % arguments if arguments else message
        kind = (record.msg, *(each for each in arguments if isinstance(each, PublicText)))
        # A file that is read twice warns twice.
        by_kind[kind][message] = text.removeprefix("warning: ")
    warnings = list(of_folder)
    for first, *others in (texts.values() for texts in by_kind.values()):
        warnings.append(f"{first} (and {len(others):,} more like it)" if others else first)
    return warnings


def _shared_argument(argument: object, pseudonyms: Mapping[str, str]) -> object:
    if isinstance(argument, int | float | PublicText):
        return argument
    text = str(argument)
    if _COUNT_WITH_EXAMPLES.match(text):
        return without_example(text)
    return pseudonyms.get(text, WITHHELD)
