"""Types that several settings share. Triples are in the order of the arrays' axes: (z, y, x)."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Literal, TypeAlias, cast

from pydantic import AfterValidator, Field, NonNegativeInt, PositiveFloat, PositiveInt

from quorum.core.errors import InputError

Shape: TypeAlias = tuple[PositiveInt, PositiveInt, PositiveInt]
Shift: TypeAlias = tuple[NonNegativeInt, NonNegativeInt, NonNegativeInt]
Spacing: TypeAlias = tuple[PositiveFloat, PositiveFloat, PositiveFloat]
Axis: TypeAlias = Literal["z", "y", "x"]

_Share: TypeAlias = Annotated[float, Field(gt=0, le=1)]
_MethodName: TypeAlias = Annotated[str, Field(pattern=r"^[A-Za-z]\w*$")]
Consensus: TypeAlias = _Share | _MethodName
"""How the readers' masks are combined; see `quorum.agreement.consensus.consensus_method`."""

KeepModels: TypeAlias = bool | Literal["auto"]
"""Whether models of other code are kept; see `quorum.learning.training.upgrades.may_keep`."""

Window: TypeAlias = tuple[float, float]
"""The lowest and the highest of a range of intensities."""


def list_windows(windows: Window | tuple[Window, ...]) -> tuple[Window, ...]:
    """Return each channel's window, or only one if all channels share it."""
    is_shared = not isinstance(windows[0], tuple)
    return cast(tuple[Window, ...], (windows,) if is_shared else windows)


def join_windows(windows: Sequence[Window]) -> Window | tuple[Window, ...]:
    """Undo `list_windows`. Windows that are all the same become a shared one."""
    return windows[0] if len(set(windows)) == 1 else tuple(windows)


def _require_widths(windows: Window | tuple[Window, ...]) -> Window | tuple[Window, ...]:
    if not windows or any(lower >= upper for lower, upper in list_windows(windows)):
        raise ValueError(
            "an intensity window needs its lower end first, and then a higher one, as in [-1000, "
            "400]"
        )
    return join_windows(list_windows(windows))


Windows: TypeAlias = Annotated[Window | tuple[Window, ...], AfterValidator(_require_widths)]
"""One window for all channels, or a window for each."""


def expand_path(path: str, key: str, published_at: str | None = None) -> Path:
    """Return the path in a setting, with `~` and environment variables such as `$DATA` filled in.

    Args:
        path: The setting's value.
        key: The setting's name, for the error message.
        published_at: Where to get the file, likewise.

    Raises:
        InputError: If a variable isn't set, or the path doesn't exist.
    """
    if Path(path).exists():
        return Path(path)
    if path.startswith("$"):
        variable = Path(path).parts[0].strip("${}")
        if not os.environ.get(variable):
            raise InputError(
                f"the setting {key} uses ${variable}, which is not set in your shell",
                "an environment variable that names a folder",
                f"run `export {variable}=/path/to/folder` first, or write the full path into "
                f"{key} in your config file",
            )
    expanded = os.path.expandvars(os.path.expanduser(path))
    if not Path(expanded).exists():
        fix = f"correct {key} in your config file"
        if published_at:
            fix = f"get it at {published_at}, or {fix}"
        raise InputError(
            f"the setting {key} is {expanded!r}, which doesn't exist",
            "an existing file or folder",
            fix,
        )
    return Path(expanded)
