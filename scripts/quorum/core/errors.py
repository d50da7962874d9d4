"""The exceptions that Quorum raises on purpose."""

import contextlib
import difflib
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.core.advice import note_on_flags
from quorum.core.stand_ins import conceal
from quorum.core.terminal import printable

_MAX_LISTED_NAMES = 100
_MIN_SIMILARITY = 0.5


class InputError(Exception):
    """A fault in the input that the user can fix. Commands print it as one line.

    Examples:
        >>> try:
        ...     quorum.load_model("missing.pt")
        ... except quorum.InputError as error:
        ...     print(error.what)
        the model missing.pt can't be read (...)

    Attributes:
        what: What happened.
        expected: What was expected instead.
        fix: What to do about it, as an imperative.
    """

    def __init__(self, what: str, expected: str, fix: str) -> None:
        super().__init__(what, expected, fix)
        self.what = what
        self.expected = expected
        self.fix = fix

    def __str__(self) -> str:
        note = note_on_flags(self.fix)
        return printable(f"{self.what}; expected {self.expected}; to fix it, {self.fix}.") + note


class DiskError(InputError):
    """A disk is full, failing or closed to the user. Skipping the current item wouldn't help."""


class SeveralErrors(InputError):
    """Several faults in one message, so that the user can fix them all before trying again."""

    def __init__(self, errors: Sequence[InputError]) -> None:
        super().__init__(f"there are {len(errors)} problems", "none", "correct each")
        self.errors = errors

    def __str__(self) -> str:
        numbered = (f"({number}) {error}" for number, error in enumerate(self.errors, start=1))
        return f"{self.what}: {' '.join(numbered)}"


class Dropped(Exception):
    """An item can't become a sample. It is counted and listed, and the run goes on.

    Attributes:
        reason: A short phrase that is the same for all items of this kind, to count them by.
        detail: What is wrong with this item.
    """

    def __init__(self, reason: str, detail: str) -> None:
        super().__init__(reason, detail)
        self.reason = reason
        self.detail = detail

    def __str__(self) -> str:
        return f"{self.reason}: {self.detail}"


class DropReason(NamedTuple):
    """Why an item can't be used: the arguments of `Dropped`."""

    reason: str
    detail: str


class Preempted(Exception):
    """SIGTERM ended a job. Running it again resumes from its last checkpoint."""


@contextlib.contextmanager
def reading(
    what: str | Path,
    expected: str,
    fix: str,
    errors: type[BaseException] | tuple[type[BaseException], ...] = (OSError, ValueError),
) -> Iterator[None]:
    """Turn the errors that a damaged or missing file causes into an `InputError`.

    Args:
        what: The file, or a phrase that names it.
        expected: What the file should be.
        fix: What the user can do.
        errors: The exceptions to convert.
    """
    try:
        yield
    except errors as error:
        message = str(error) or type(error).__name__
        first_line = message.splitlines()[0]
        raise InputError(f"{what} can't be read ({first_line})", expected, fix) from error


@contextlib.contextmanager
def one_line_errors() -> Iterator[None]:
    """Turn an `InputError` in the block into an exit with a one-line message.

    This is for Snakefiles, where Snakemake would print the error with a traceback.
    """
    try:
        yield
    except InputError as error:
        raise SystemExit(conceal(f"error: {error}")) from error


def errors_of(*checks: Callable[[], object]) -> list[InputError]:
    """Run all checks, and return the distinct errors that they raise."""
    errors: list[InputError] = []
    for check in checks:
        try:
            check()
        except SeveralErrors as several:
            errors += several.errors
        except InputError as error:
            errors.append(error)
    return list({error.args: error for error in errors}.values())


def raise_together(errors: Sequence[InputError]) -> None:
    """Raise one `InputError` for all of these, if there are any."""
    if errors:
        raise errors[0] if len(errors) == 1 else SeveralErrors(errors)


def check_name(name: str, valid: Iterable[str], noun: str, fix: str) -> None:
    """Check that a name is one of the valid ones.

    Args:
        name: What the user wrote.
        valid: All valid names.
        noun: What the name stands for, such as "network".
        fix: What the user can do.

    Raises:
        InputError: If the name is unknown. It suggests the closest valid one.
    """
    valid_names = list(valid)
    if name not in valid_names:
        raise InputError(f"the {noun} {name!r} is unknown", suggest_name(name, valid_names), fix)


def suggest_name(name: str, valid: list[str]) -> str:
    """Return a phrase that offers the valid name closest to a wrong one, or lists them all."""
    closest = difflib.get_close_matches(str(name), valid, n=1, cutoff=_MIN_SIMILARITY)
    if closest:
        return f"{closest[0]!r}, the closest valid name"
    if len(valid) > _MAX_LISTED_NAMES:
        return f"a name such as {valid[0]!r}"
    return f"one of {', '.join(valid)}"
