"""Run a step from the command line. Its flags and its help follow from its signature.

The parameter `out_splits: Path` is the flag `--out-splits`. The fields of a parameter
`config: SplitConfig` are flags too, such as `--num-folds`. Nested settings are one flag of JSON,
declared as `source: Annotated[SourceConfig, json_flag(DATASETS.parse)]`.
"""

import contextlib
import functools
import gc
import inspect
import json
import logging
import os
import select
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NoReturn, TypeVar

import tyro

from quorum.core.errors import InputError, Preempted, reading
from quorum.core.files import raise_for_disk_error

EXIT_INPUT_ERROR = 1
EXIT_PREEMPTED = 75
"""`EX_TEMPFAIL` of sysexits.h: try again."""
EXIT_INTERRUPTED = 130
EXIT_BROKEN_PIPE = 141

# Importing torch or pandas creates a million objects, none of them garbage.
_NEW_OBJECTS_PER_COLLECTION = 50_000
_FLAG_STYLE = (
    tyro.conf.OmitArgPrefixes,
    tyro.conf.FlagConversionOff,
    tyro.conf.AvoidSubcommands,
)
_Result = TypeVar("_Result")


def run_step(step: Callable[..., object]) -> NoReturn:
    """Call a step with the flags of this process, and exit. This is all that a script does."""
    with as_command():
        call_with_flags(step, sys.argv[1:])
    sys.exit(0)


def call_with_flags(step: Callable[..., _Result], flags: Sequence[object]) -> _Result:
    """Call a step with flags such as `["--samples", path]`, and return its result.

    Raises:
        SystemExit: After printing the help, or that a flag is unknown or missing.
        InputError: If a setting is outside its limits.
    """
    return step(**parse_flags(step, flags))


def parse_flags(step: Callable[..., object], flags: Sequence[object]) -> dict[str, Any]:
    """Return the arguments that `call_with_flags` would pass to a step."""

    @functools.wraps(step)
    def collect_arguments(*args: object, **kwargs: object) -> dict[str, Any]:
        return dict(inspect.signature(step).bind(*args, **kwargs).arguments)

    argv = [str(flag) for flag in flags]
    return tyro.cli(collect_arguments, args=argv, config=_FLAG_STYLE)


def json_flag(parse: Callable[[object], object]) -> object:
    """Return the annotation of a parameter whose flag is one JSON object.

    Args:
        parse: Validates the object, and returns the parameter's value.
    """

    def from_flag(words: list[str]) -> object:
        with reading(f"the flag's value {words[0]!r}", "JSON", "correct it"):
            content = json.loads(words[0])
        return parse(content)

    return tyro.constructors.PrimitiveConstructorSpec(
        nargs=1,
        metavar="JSON",
        instance_from_str=from_flag,
        is_instance=lambda _: True,
        str_from_instance=lambda value: [str(value)],
    )


@contextlib.contextmanager
def as_command() -> Iterator[None]:
    """Run a block as a whole program: log to stderr, and end expected errors in one line."""
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stderr)
    gc.set_threshold(_NEW_OBJECTS_PER_COLLECTION)
    try:
        with _explaining_disk_errors():
            yield
            sys.stdout.flush()
    except InputError as error:
        _exit(EXIT_INPUT_ERROR, f"error: {error}")
    except Preempted:
        _exit(EXIT_PREEMPTED, "ended by SIGTERM; run again to resume")
    except KeyboardInterrupt:
        _exit(EXIT_INTERRUPTED, "interrupted; run again to continue")
    except BrokenPipeError:
        if not _has_stdout_lost_its_reader():
            raise
        # Python flushes stdout once more as it exits.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.exit(EXIT_BROKEN_PIPE)
    finally:
        # Spares a last collection of all objects as Python exits.
        gc.freeze()


@contextlib.contextmanager
def _explaining_disk_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise_for_disk_error(error, error.filename or "a file")
        raise


def _exit(status: int, message: str) -> NoReturn:
    print(message, file=sys.stderr)
    sys.exit(status)


def _has_stdout_lost_its_reader() -> bool:
    """Tell a reader such as `head` that has had enough from another pipe that broke."""
    if sys.platform == "win32":
        # Windows has no poll, and reading a CT writes to no other pipe.
        return True
    poll = select.poll()
    poll.register(sys.stdout, select.POLLOUT)
    return any(event & (select.POLLERR | select.POLLHUP) for _, event in poll.poll(0))
