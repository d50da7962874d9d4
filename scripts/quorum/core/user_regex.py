"""Regular expressions from a user's file, which must not backtrack for hours."""

import math
import re
import time
from collections.abc import Sequence

from quorum.core.errors import InputError

_MAX_CPU_S = 2.0
# A hundred times what an ordinary expression needs.
_MAX_CPU_S_PER_NAME = 0.001
# The library unrolls repeats when it compiles them, so nested ones can fill the memory.
_MAX_UNROLLED = 1_000_000
_MIN_COUNT = re.compile(r"\{(\d+)|\+")


class UserRegex:
    """An untrusted regular expression, which is matched under a time limit.

    Args:
        expression: In Python's syntax.
        shown_as: What messages call it, if the user wrote something else.

    Raises:
        ValueError: If it is malformed, or too large.
    """

    def __init__(self, expression: str, shown_as: str = "") -> None:
        # The Snakefile imports this module, and its environment may lack the package.
        import regex

        counts = _MIN_COUNT.findall("".join(expression.split()))
        if math.prod(int(count or 1) + 1 for count in counts) > _MAX_UNROLLED:
            raise ValueError("the regular expression has too many repeats")
        try:
            self._compiled = regex.compile(expression)
        except (regex.error, OverflowError, RecursionError) as error:
            reason = error.msg if isinstance(error, regex.error) else error
            raise ValueError(f"the regular expression is wrong: {reason}") from error
        self._shown_as = shown_as or expression

    @property
    def group_names(self) -> list[str]:
        """The names of its groups."""
        return list(self._compiled.groupindex)

    def search(self, name: str) -> tuple[str | None, ...] | None:
        """Return its first match in a name, followed by its groups; None if there is none.

        Raises:
            InputError: If that takes too long.
        """
        try:
            match = self._compiled.search(name, timeout=_MAX_CPU_S)
        except TimeoutError as error:
            raise self._too_slow() from error
        return (match[0], *match.groups()) if match else None

    def match_each(self, names: Sequence[str]) -> list[dict[str, str] | None]:
        """Return its named groups in each name that it matches as a whole, and else None.

        Raises:
            InputError: If that takes too long.
        """
        deadline_s = time.process_time() + _MAX_CPU_S + _MAX_CPU_S_PER_NAME * len(names)
        try:
            matches = [
                self._compiled.fullmatch(name, timeout=max(deadline_s - time.process_time(), 0))
                for name in names
            ]
        except TimeoutError as error:
            raise self._too_slow() from error
        return [match.groupdict("") if match else None for match in matches]

    def _too_slow(self) -> InputError:
        return InputError(
            f"the regular expression {self._shown_as} from your settings takes too long to match",
            "a regular expression without nested or overlapping repeats, such as (a|aa)+, which "
            "are very slow",
            "simplify the expression where you set it, for example in the file quorum.yaml of your "
            "data folder",
        )
