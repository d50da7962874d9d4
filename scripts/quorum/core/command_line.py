"""Run a step from the command line. Its flags and its help follow from its signature.

The parameter `out_splits: Path` is the flag `--out-splits`. The fields of a parameter
`config: SplitConfig` are flags too, such as `--num-folds`. Nested settings are one flag of JSON,
declared as `source: Annotated[SourceConfig, json_flag(DATASETS.parse)]`.
"""

import contextlib
import functools
import gc
import inspect
import itertools
import json
import logging
import os
import select
import sys
import warnings
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NoReturn, get_args

import tyro

from quorum.core.errors import InputError, Preempted, reading
from quorum.core.files import raise_for_disk_error
from quorum.core.logs import LIBRARY_LOG
from quorum.core.terminal import PrintableFormatter, say

EXIT_INPUT_ERROR = 1
EXIT_PREEMPTED = 75
"""`EX_TEMPFAIL` of sysexits.h: try again."""
EXIT_INTERRUPTED = 130
EXIT_BROKEN_PIPE = 141

_FLAG_STYLE = (
    tyro.conf.OmitArgPrefixes,
    tyro.conf.FlagConversionOff,
    tyro.conf.AvoidSubcommands,
)
_SAFE_PATH = "PYTHONSAFEPATH"

# The numbers of new objects after which Python searches for garbage.
_GC_THRESHOLD_IMPORTING = 1_000_000
_GC_THRESHOLD_WORKING = 100_000

# Importing torch and pandas creates half a million objects, none of them garbage. From here on, the
# collector doesn't search them.
gc.set_threshold(_GC_THRESHOLD_IMPORTING)


def run_step(step: Callable[..., object]) -> NoReturn:
    """Call a step with the flags of this process, and exit. Every script ends with this."""
    # A job's output is its log.
    LIBRARY_LOG.setLevel(logging.DEBUG)
    with as_command():
        call_with_flags(step, sys.argv[1:])
    sys.exit(0)


def call_with_flags[ResultT](step: Callable[..., ResultT], flags: Sequence[object]) -> ResultT:
    """Call a step with flags such as `["--samples", path]`, and return its result.

    Raises:
        SystemExit: After printing the help, or that a flag is unknown or missing.
        InputError: If a setting is outside its limits.
    """
    return step(**parse_flags(step, flags))


def parse_flags(
    step: Callable[..., object],
    flags: Sequence[object],
    *,
    program: str | None = None,
    unknown_to: str | None = None,
) -> dict[str, Any]:
    """Parse command-line flags into a step's keyword arguments, without calling the step.

    Args:
        step: A function with typed parameters.
        flags: The command line without the program's name.
        program: The program's name in the help.
        unknown_to: A parameter that gets all flags that the step doesn't know, instead of an error.
    """
    signature = inspect.signature(step)

    @functools.wraps(step)
    def collect_arguments(*args: object, **kwargs: object) -> dict[str, Any]:
        # tyro calls the function whose flags it parses, so this replaces the step.
        return dict(signature.bind(*args, **kwargs).arguments)

    argv = _complete_switches([str(flag) for flag in flags], signature)
    if unknown_to is None:
        return tyro.cli(collect_arguments, args=argv, prog=program, config=_FLAG_STYLE)

    # tyro would change the order and spelling of foreign flags, so it only gets to see ours.
    own_flags = {f"--{name.replace('_', '-')}" for name in signature.parameters}
    own_argv, other_argv = _separate_flags(argv, own_flags)
    arguments = tyro.cli(collect_arguments, args=own_argv, prog=program, config=_FLAG_STYLE)
    return arguments | {unknown_to: other_argv}


def json_flag(parse: Callable[[object], object]) -> object:
    """Return the annotation of a parameter whose flag is one JSON object.

    Args:
        parse: Validates the object, and returns the parameter's value.
    """

    def from_flag(values: list[str]) -> object:
        with reading(
            f"the flag's value {values[0]!r}",
            'a value in JSON, such as {"seed": 1}',
            "correct its quotes and brackets, and put the whole value in single quotes for the "
            "shell",
        ):
            content = json.loads(values[0])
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
    """Run a block as a whole program, which logs to stderr.

    An `InputError`, SIGTERM's `Preempted` or Ctrl-C ends the process with a one-line message and
    its own exit status, instead of a traceback. No Python that the block starts, however
    indirectly, imports from the working directory.
    """
    _exempt_from_garbage_collection()
    gc.set_threshold(_GC_THRESHOLD_WORKING)
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(PrintableFormatter())
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    # These quote values from headers. pydicom logs each of them too, which the formatter cleans.
    warnings.filterwarnings("ignore", category=UserWarning, module="pydicom")
    try:
        with _explaining_disk_errors(), _safe_import_path():
            yield
            _flush_stdout()
    except InputError as error:
        _exit(EXIT_INPUT_ERROR, f"error: {error}")
    except Preempted:
        _exit(
            EXIT_PREEMPTED,
            "the job was ended by SIGTERM, for example at a cluster's time limit; run the same "
            "command again to resume",
        )
    except KeyboardInterrupt:
        _exit(EXIT_INTERRUPTED, "interrupted; run again to continue")
    except BrokenPipeError:
        if not _has_stdout_lost_its_reader():
            raise
        _discard_stdout()
        sys.exit(EXIT_BROKEN_PIPE)
    finally:
        # Python collects once more as it exits.
        _exempt_from_garbage_collection()


def _exempt_from_garbage_collection() -> None:
    """Let later collections skip the objects that exist, most of which come from imports."""
    # Triton, which torch's optimizers import, would print a page about its leaked objects.
    if "triton" not in sys.modules:
        gc.freeze()


def _complete_switches(argv: list[str], signature: inspect.Signature) -> list[str]:
    """Return the arguments with `True` after each Boolean flag that has no value."""
    annotations = {name: flag.annotation for name, flag in signature.parameters.items()}
    names = (name for name, each in annotations.items() if bool in (each, *get_args(each)))
    switches = {f"--{name.replace('_', '-')}" for name in names}
    completed = []
    for argument, following in itertools.pairwise([*argv, "--"]):
        completed.append(argument)
        if argument in switches and following.startswith("--"):
            completed.append("True")
    return completed


def _separate_flags(argv: list[str], own_flags: set[str]) -> tuple[list[str], list[str]]:
    """Split a command line in two: `own_flags` with their values and `--help`, and all the rest.

    Each of `own_flags` takes exactly one value, as `--flag value` or `--flag=value`.
    """
    matching: list[str] = []
    others: list[str] = []
    remaining = iter(argv)
    for argument in remaining:
        if argument in own_flags:
            matching += [argument, *itertools.islice(remaining, 1)]
        elif argument.partition("=")[0] in own_flags or argument in ("-h", "--help"):
            matching.append(argument)
        else:
            others.append(argument)
    return matching, others


@contextlib.contextmanager
def _safe_import_path() -> Iterator[None]:
    """Give every Python that starts during the block the flag `-P`, through its variable.

    Otherwise `python -m` and `python -c` look in the working directory first, which may be a
    download. Snakemake's jobs on a cluster and multiprocessing's workers start in these ways.
    """
    previous = os.environ.get(_SAFE_PATH, "")
    os.environ[_SAFE_PATH] = "1"
    try:
        yield
    finally:
        # Python treats an empty variable as unset.
        os.environ[_SAFE_PATH] = previous


@contextlib.contextmanager
def _explaining_disk_errors() -> Iterator[None]:
    """Turn a full disk or a missing permission in the block into an `InputError`."""
    try:
        yield
    except OSError as error:
        raise_for_disk_error(error, error.filename or "a file")
        raise


def _exit(status: int, message: str) -> NoReturn:
    try:
        _flush_stdout()
    except OSError:
        _discard_stdout()
    say(*message.split("\n"), file=sys.stderr)
    sys.exit(status)


def _flush_stdout() -> None:
    """Write the buffered output, unless the program was started with its stdout closed."""
    if sys.stdout is not None:
        sys.stdout.flush()


def _discard_stdout() -> None:
    """Drop the output that can't be written, or Python will try again at exit, and complain."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _has_stdout_lost_its_reader() -> bool:
    """Return whether it is stdout's pipe that broke, as after `| head`, and not another one."""
    if sys.platform == "win32":
        # Windows has no poll, and reading a CT writes to no other pipe.
        return True
    poll = select.poll()
    poll.register(sys.stdout, select.POLLOUT)
    return any(event & (select.POLLERR | select.POLLHUP) for _, event in poll.poll(0))
