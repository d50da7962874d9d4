"""The formats of the files that users keep, with their versions.

A version rises whenever the format's content changes. `quorum.migrations` reads the earlier ones.
"""

import json
from dataclasses import dataclass
from numbers import Integral
from pathlib import Path
from typing import Any

from quorum.core.errors import InputError

VERSION_KEY = "schema_version"
"""The key, or the HDF5 attribute, under which a file states its version."""


@dataclass(frozen=True)
class StoredFormat:
    """A kind of file that every later release must be able to read."""

    name: str
    version: int
    """The one that this release writes."""
    first_version: int = 1
    """The earliest one that a release wrote. A file that states no version has this one."""

    @property
    def header(self) -> dict[str, object]:
        """The entries, or the HDF5 attributes, by which a file states its format."""
        return {"schema": self.name, VERSION_KEY: self.version}

    def checked_version(self, stated: object, origin: str | Path) -> int:
        """Return a file's version, given the one that it states, or None.

        Raises:
            InputError: If a later release wrote the file, or none did.
        """
        if stated is None:
            return self.first_version
        expected = f"the format {self.name}, up to version {self.version}"
        if not isinstance(stated, Integral) or int(stated) < self.first_version:
            raise InputError(
                f"{origin} has the version {stated!s:.20}, which no release of Quorum wrote",
                expected,
                "copy the file again if it is a copy; otherwise repeat the command that wrote it",
            )
        if int(stated) > self.version:
            raise InputError(
                f"a newer release of Quorum wrote {origin}, in version {stated} of its format",
                expected,
                "upgrade Quorum, and keep the file as it is",
            )
        return int(stated)

    def read_json(self, path: str | Path) -> tuple[dict[str, Any], int]:
        """Return the entries of a JSON file without its `header`, and its version.

        Raises:
            OSError, ValueError: If the file is missing or damaged.
            InputError: See `checked_version`.
        """
        content = json.loads(Path(path).read_text(encoding="utf-8"))
        if not isinstance(content, dict) or content.pop("schema", self.name) != self.name:
            raise ValueError("it is another kind of file")
        return content, self.checked_version(content.pop(VERSION_KEY, None), path)


SHARD_FORMAT = StoredFormat("quorum-shard", 8, first_version=5)
LATENT_FORMAT = StoredFormat("quorum-latent", 1)
CONSENSUS_FORMAT = StoredFormat("quorum-consensus", 2)
ASSIGNMENTS_FORMAT = StoredFormat("quorum-assignments", 1)
EXPERIMENT_FORMAT = StoredFormat("quorum-experiment", 3)
MODEL_FORMAT = StoredFormat("quorum-model", 9, first_version=7)
RECORD_FORMAT = StoredFormat("quorum-record", 2)
ONNX_FORMAT = StoredFormat("quorum-onnx", 3)
PREDICTIONS_FORMAT = StoredFormat("quorum-predictions", 3, first_version=3)
EXPLANATIONS_FORMAT = StoredFormat("quorum-explanations", 1)
ANALYSIS_PLAN_FORMAT = StoredFormat("quorum-analysis-plan", 4, first_version=4)
FROZEN_PLAN_FORMAT = StoredFormat("quorum-frozen-plan", 1)
ACCESS_FORMAT = StoredFormat("quorum-test-set-access", 1)
RESULTS_FORMAT = StoredFormat("quorum-results", 3, first_version=2)
