"""What a protocol is given, and what it returns."""

from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self, TypeAlias

import numpy as np
import pandas as pd

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.lidc.marks import AnnotationTables
from quorum.metrics.bootstrap import Estimate


class Measurement(NamedTuple):
    """One of our numbers. A count has no interval.

    Attributes:
        interval: What `low` and `high` are, such as "95 % bootstrap interval over patients".
    """

    value: float
    low: float = np.nan
    high: float = np.nan
    interval: str | None = None

    @classmethod
    def from_bootstrap(cls, estimate: Estimate, resampled: str) -> Self:
        """Return an estimate for which these units, such as "patients", were resampled."""
        if np.isnan(estimate.low):
            return cls(estimate.value)
        interval = f"95 % bootstrap interval over {resampled}"
        return cls(estimate.value, estimate.low, estimate.high, interval)


NOT_MEASURED = Measurement(np.nan)
"""For a measurement whose data are missing, such as one test set. Its figure is `not run`."""

Measurements: TypeAlias = dict[str, Measurement]
"""By the names that a paper's figures and caveats refer to."""


@dataclass(frozen=True)
class PaperInputs:
    """The files of the tables so named, and the folders of a paper's files, checkpoints, study."""

    series: Path | None = None
    slices: Path | None = None
    annotations: Path | None = None
    contours: Path | None = None
    nodules: Path | None = None
    files: Path | None = None
    checkpoints: Path | None = None
    study_results: Path | None = None

    def read_annotations(self) -> AnnotationTables:
        """Return all of LIDC-IDRI's annotations."""
        return AnnotationTables(
            annotations=_read_required(self.annotations, "annotations"),
            contours=_read_required(self.contours, "contours"),
            slices=_read_required(self.slices, "slices"),
            series=_read_required(self.series, "series"),
        )

    def read_nodules(self) -> pd.DataFrame:
        """Return the table `nodules`, with all of pylidc's groups."""
        return _read_required(self.nodules, "nodules")

    def require_files(self) -> Path:
        """Return the folder of the paper's files.

        Raises:
            InputError: If the paper names none.
        """
        return _require(
            self.files,
            "--files",
            "list the files to download under `files` in the paper's YAML file",
        )

    def require_checkpoints(self) -> Path:
        """Return the folder for a training's checkpoints.

        Raises:
            InputError: If there is none.
        """
        return _require(
            self.checkpoints,
            "--checkpoints",
            "add --checkpoints with a new folder, in which the training can save its progress",
        )

    def require_study(self) -> Path:
        """Return the results folder of the protocol's study.

        Raises:
            InputError: If there is none.
        """
        return _require(
            self.study_results,
            "--study-results",
            "train the paper's models first, and pass their results folder as --study-results",
        )


def _require(path: Path | None, flag: str, fix: str) -> Path:
    if path is None:
        raise InputError(
            f"the code that reproduces this paper needs {flag}, which is missing",
            f"{flag} followed by a path",
            fix,
        )
    return path


def _read_required(path: Path | None, table: str) -> pd.DataFrame:
    fix = (
        "set needs_annotations = True in the paper's protocol class, so that the pipeline passes "
        "this table"
    )
    return read_table(_require(path, f"--{table}", fix), table)
