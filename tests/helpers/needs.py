"""The repository's location, and what to do if a test's requirement is missing."""

import os
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


def require(condition: bool, reason: str) -> None:
    """Skip with the reason if a requirement is missing; fail in CI, which must have all of them."""
    if condition:
        return
    if os.environ.get("CI"):
        pytest.fail(f"missing in CI: {reason}")
    pytest.skip(reason)


def require_dev_full() -> None:
    """Require the device that responds to every write like a full disk. macOS doesn't have it."""
    require(Path("/dev/full").exists(), "there is no /dev/full")


@dataclass(frozen=True)
class RealData:
    """The folder QUORUM_REAL_DATA. `real_data / "busi"` is a path, which the test then requires."""

    folder: Path

    def __truediv__(self, name: str) -> Path:
        path = self.folder / name
        require(path.exists(), f"QUORUM_REAL_DATA has no {name}")
        return path

    def optional(self, name: str) -> Path:
        """Return a path that even CI may lack, as its files can't be passed on or are too large."""
        if not (self.folder / name).exists():
            pytest.skip(f"QUORUM_REAL_DATA has no {name}")
        return self.folder / name

    def holding(self, name: str) -> Path:
        """Return the folder itself, and require that it has `name`."""
        return (self / name).parent


def slow_except(values: Iterable[object], *others: object) -> list[object]:
    """Return values for `pytest.mark.parametrize`, all marked as slow except the `others`."""
    parameters = []
    for value in values:
        arguments = value if isinstance(value, tuple) else (value,)
        marks = [] if value in others else [pytest.mark.slow]
        parameters.append(pytest.param(*arguments, marks=marks))
    return parameters
