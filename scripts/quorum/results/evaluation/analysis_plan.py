"""The analysis plan, frozen before the test set is used, and the log of every access to that set.

Each access is a file of its own, so that parallel jobs never write to the same file, and none is
lost when Snakemake removes a job's outputs.
"""

import dataclasses
import datetime
import hashlib
import json
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Annotated, Literal, TypeAlias

import numpy as np
import pandas as pd
from pydantic import AfterValidator, Field, NonNegativeFloat, NonNegativeInt, field_validator

from quorum.agreement.fifth_reader.endpoints import PLANNED_BOOTSTRAP, Criteria
from quorum.agreement.rules import ScoringRules
from quorum.core.code_digest import code_digest
from quorum.core.errors import InputError, reading
from quorum.core.extensions import find_script
from quorum.core.files import sha256_file, sha256_text, write_text
from quorum.core.formats import ACCESS_FORMAT, ANALYSIS_PLAN_FORMAT, FROZEN_PLAN_FORMAT
from quorum.core.settings import Settings, unique
from quorum.core.table_schemas import column_names
from quorum.images.settings import MIN_LESION_MM, MinLesionSize
from quorum.metrics.bootstrap import Bootstrap

# Whole numbers stay whole, so that the digest is that of the file's content.
_Edges: TypeAlias = Annotated[tuple[int | float, ...], Field(min_length=1), AfterValidator(unique)]
_Sentence: TypeAlias = Annotated[str, Field(min_length=10)]
_Explanation: TypeAlias = Annotated[str, Field(min_length=40)]


class Endpoint(Settings):
    """One way in which the model must be as good as a reader."""

    name: Literal["others", "readers", "volume"]
    """Which endpoint: others, readers or volume."""
    meaning: _Sentence
    """Description of the endpoint."""


class IncludedNodules(Settings):
    """The nodules that the test includes. Of other structures, it includes all with two readers."""

    num_readers: int = Field(ge=4, le=8)
    """Number of readers per nodule, at least 4."""
    meaning: _Sentence
    """Description of the choice."""


class GroupEdges(Settings):
    """The boundaries between subgroups. A value on one belongs to the upper group."""

    diameter_mm: _Edges
    """By the nodule's diameter [mm]."""
    texture: _Edges | None = None
    """By the readers' median rating of texture; by default as in `RATING_GROUPS`."""
    subtlety: _Edges | None = None
    """Likewise, of subtlety."""
    spiculation: _Edges | None = None
    """Likewise, of spiculation."""
    malignancy: _Edges | None = None
    """Likewise, of malignancy."""
    slice_thickness_mm: _Edges
    """By the scan's slice thickness [mm]."""


class AnalysisPlan(Settings):
    """The content of config/analysis_plan.yaml."""

    version: Literal[4]
    """The version of the method, which must be 4. The rules of earlier ones are gone."""
    question: _Sentence
    """The research question."""
    part: Literal["test"]
    """The part of the split that gives the verdict: test, the locked test set."""
    network: str = Field(min_length=1)
    """The reference of comparisons. Only its first access to the test set gets the verdict."""
    co_primary: tuple[Endpoint, Endpoint, Endpoint]
    """The three endpoints, which must all pass."""
    nodules: IncludedNodules
    """The nodules to include."""
    margin_dice: float = Field(gt=0, le=0.2)
    """Non-inferiority margin for Dice, above 0 and at most 0.2."""
    margin_reason: _Explanation
    """Reason for that margin."""
    margin_volume: float = Field(gt=0, le=0.2)
    """Non-inferiority margin for the relative error of the volume, above 0 and at most 0.2."""
    margin_volume_reason: _Explanation
    """Reason for that margin."""
    lesions: tuple[str, ...] = ("auto",)
    """The structures in which lesions are tested, as for `quorum compare`."""
    margin_lesions: float | None = Field(default=None, gt=0, le=0.2)
    """Non-inferiority margin for missed and false-positive lesions; without it, no test."""
    margin_lesions_reason: _Explanation | None = None
    """Reason for that margin."""
    min_lesion_mm: NonNegativeFloat = MIN_LESION_MM
    """Minimum lesion diameter, as for `quorum compare` [mm]."""
    margin_boundary: float | None = Field(default=None, gt=0, le=1)
    """Non-inferiority margin for the ratio of Hausdorff distances; without it, no test."""
    margin_boundary_reason: _Explanation | None = None
    """Reason for that margin."""
    averaging: _Explanation
    """What a network gains by averaging readers alone."""
    one_sided_alpha: float = Field(ge=0.025, le=0.025)
    """One-sided significance level. It must be 0.025, since all intervals are of 95 %."""
    interval: _Sentence
    """Description of the confidence interval."""
    resamples: int = Field(ge=2000)
    """Bootstrap resamples of patients, at least 2000."""
    seed: NonNegativeInt
    """Seed of the bootstrap."""
    min_seeds: int = Field(ge=3)
    """Minimum number of training seeds, at least 3."""
    min_patients: int = Field(ge=10)
    """Minimum number of patients for a verdict, at least 10."""
    groups: GroupEdges
    """The exploratory subgroups."""
    experiments_alpha: float = Field(gt=0, le=0.1)
    """Two-sided significance level for comparing experiments, above 0 and at most 0.1."""
    experiments_correction: Literal["holm", "fdr_bh", "bonferroni"]
    """Correction for multiple tests, by its name in statsmodels."""
    limits: _Explanation
    """Limitations of the test."""

    @field_validator("version", mode="before")
    @classmethod
    def _refuse_later_versions(cls, version: object) -> object:
        if isinstance(version, int) and version > ANALYSIS_PLAN_FORMAT.version:
            ANALYSIS_PLAN_FORMAT.checked_version(version, "the analysis plan")
        return version

    @property
    def sha256(self) -> str:
        """The digest of its content. The file's comments and defaults don't count."""
        return sha256_text(json.dumps(self.non_defaults(), sort_keys=True))

    @property
    def bootstrap(self) -> Bootstrap:
        """The resampling that it prescribes."""
        return dataclasses.replace(PLANNED_BOOTSTRAP, resamples=self.resamples, seed=self.seed)

    @property
    def min_lesion(self) -> MinLesionSize:
        """The size below which a component is a speck."""
        return MinLesionSize(diameter_mm=self.min_lesion_mm)

    @property
    def criteria(self) -> Criteria:
        """The test that it prescribes, for a structure to which all questions apply."""
        return Criteria(
            margin_dice=self.margin_dice,
            margin_volume=self.margin_volume,
            margin_lesions=self.margin_lesions,
            bootstrap=self.bootstrap,
            min_patients=self.min_patients,
            margin_boundary=self.margin_boundary,
            lesions=self.lesions,
        )

    def rules(self, consensus: str | float = "majority") -> ScoringRules:
        """Return the rules by which it has all masks scored, given the study's consensus."""
        return ScoringRules(consensus, self.min_lesion)

    def require_possible_verdict(
        self, experiment: str, num_seeds: int | None, num_patients: int | None = None
    ) -> None:
        """Check that the first use of the test set can give a verdict, before it is opened.

        `num_seeds` is None for an external model, whose verdict is only about its masks.

        Raises:
            InputError: If it can't. The message says how to open it all the same.
        """
        if experiment != self.network:
            problem = (
                f"config/analysis_plan.yaml reserves the verdict for the model {self.network}, "
                f"not for {experiment}"
            )
            fix = f"name {experiment} as `network` in config/analysis_plan.yaml"
        elif num_seeds is not None and num_seeds < self.min_seeds:
            problem = (
                f"the analysis plan requires {self.min_seeds} seeds (repeated trainings), and "
                f"{experiment} has {num_seeds}"
            )
            fix = f"set seeds to {list(range(self.min_seeds))} in your config file"
        elif num_patients is not None and num_patients < self.min_patients:
            problem = (
                f"the analysis plan requires {self.min_patients} patients, and the test set has "
                f"{num_patients}"
            )
            fix = "raise split_patients.test_fraction in your config file"
        else:
            return
        raise InputError(
            f"the test set stays locked, because {problem}. Only the first use of a test set can "
            "show whether the model is as good as a human reader, and this one would be wasted",
            "a study that meets its analysis plan before anything is scored on the test set",
            f"{fix}; or, to score on it all the same, set judge_fifth_reader.without_verdict to "
            "true",
        )


class FrozenPlan(Settings):
    """The file plan.json of the rule freeze_plan."""

    plan: AnalysisPlan
    """The analysis plan."""
    plan_sha256: str
    """Its digest."""
    frozen_utc: str
    """When it was frozen, ISO 8601."""
    made_by: Mapping[str, object] = Field(default_factory=dict)
    """The step's provenance."""

    def save(self, path: Path) -> None:
        """Write the file that `read_frozen_plan` reads."""
        content = FROZEN_PLAN_FORMAT.header | self.to_dict()
        write_text(path, json.dumps(content, indent=1, sort_keys=True) + "\n")

    def check_predictions(self, analysis_plan_sha256: str | None) -> None:
        """Check that predictions of the test set were made under this plan.

        `analysis_plan_sha256` is the plan's digest that was stored with the predictions, if any.

        Raises:
            InputError: If they were made under another plan, or under none.
        """
        if analysis_plan_sha256 != self.plan_sha256:
            other_plan = (analysis_plan_sha256 or "none")[:16]
            raise InputError(
                f"the predictions of the test set were made under the analysis plan {other_plan}, "
                "another version of config/analysis_plan.yaml than the current one",
                "predictions made under the current version, whose checksum is "
                f"{self.plan_sha256[:16]}",
                "predict the test set again: add --forcerun predict_samples to your command",
            )


def read_frozen_plan(path: str | Path | None) -> FrozenPlan:
    """Read the plan under which the test set may be used.

    Raises:
        InputError: If there is none, or if it is damaged or was edited.
    """
    expected = (
        "the file freeze_plan/plan.json, which records how the models will be judged before the "
        "test set is predicted"
    )
    if path is None:
        raise InputError(
            "the test set can't be used without a frozen analysis plan",
            expected,
            "write that file with the script freeze_plan.py, and pass it as --frozen-plan",
        )
    origin = f"the frozen plan {path}"
    with reading(
        origin,
        expected,
        "write it again, by running Snakemake with --forcerun freeze_plan",
        (OSError, ValueError),
    ):
        content, _ = FROZEN_PLAN_FORMAT.read_json(path)
    frozen = FrozenPlan.parse(content, origin)
    if frozen.plan_sha256 != frozen.plan.sha256:
        raise InputError(
            f"{path} was edited or damaged: the analysis plan in it doesn't match the digest "
            "(checksum) stored with it",
            expected,
            "restore the original file; it must not be edited once it has been written",
        )
    return frozen


def log_test_set_access(
    folder: Path | None, experiment: str, *, predictions: Iterable[Path], frozen: FrozenPlan
) -> None:
    """Log that the test set is used now. Call it before anything is scored.

    Args:
        folder: The log.
        experiment: The name of the experiment that is scored.
        predictions: The files that are scored: predicted masks, or the models.
        frozen: The plan in force.

    Raises:
        InputError: If there is no log.
    """
    if folder is None:
        raise InputError(
            "the test set can't be used without logging it, and no folder for that log was given",
            "a folder in which each use of the test set is recorded, so that repeated testing "
            "can be reported",
            "pass such a folder as --access-log",
        )
    now = datetime.datetime.now(datetime.UTC)
    access = _Access(
        time_utc=now.isoformat(timespec="seconds"),
        experiment=experiment,
        network=frozen.plan.network,
        predictions_sha256=sha256_text(" ".join(map(content_digest, predictions))),
        plan_sha256=frozen.plan_sha256,
        frozen_utc=frozen.frozen_utc,
        code_digest=code_digest(find_script("score_segmentations")),
    )
    path = folder / f"{now:%Y%m%dT%H%M%S%f}_{experiment}.json"
    write_text(path, json.dumps(ACCESS_FORMAT.header | access.to_dict(), indent=1) + "\n")


def read_test_set_accesses(folder: Path | None) -> pd.DataFrame:
    """Return the log as the table `test_set_accesses`, oldest first; empty if there is none.

    Accesses are numbered from 1. If an experiment's same predictions are scored again, they keep
    their number. Every access is exploratory, except number 1 if it is by the experiment that the
    plan names as its `network`.

    Raises:
        InputError: If an entry is damaged.
    """
    paths = sorted(folder.glob("*.json")) if folder else []
    entries = sorted(map(_read_access, paths), key=lambda access: access.time_utc)
    numbers: dict[tuple[str, str], int] = {}
    rows = []
    for access in entries:
        scored = (access.experiment, access.predictions_sha256)
        number = numbers.setdefault(scored, len(numbers) + 1)
        is_exploratory = number > 1 or access.experiment != access.network
        rows.append(access.to_dict() | {"access": number, "is_exploratory": is_exploratory})
    return pd.DataFrame(rows, columns=column_names("test_set_accesses"))


def content_digest(path: Path) -> str:
    """Return a file's SHA-256.

    Of an HDF5 file, only the arrays are hashed, so its metadata, such as when and how it was made,
    don't change the digest.
    """
    import h5py

    if not h5py.is_hdf5(path):
        return sha256_file(path)
    digest = hashlib.sha256()
    with h5py.File(path, "r") as file:
        for name in sorted(file):
            # The masks of whole images are groups, with a dataset for each sample.
            rows = file[name].values() if isinstance(file[name], h5py.Group) else file[name]
            for row in rows:
                digest.update(hashlib.sha256(np.asarray(row).tobytes()).digest())
    return digest.hexdigest()


class _Access(Settings):
    """An entry of the log. The table `test_set_accesses` describes its fields."""

    time_utc: str
    experiment: str
    network: str
    """The experiment that the plan named."""
    predictions_sha256: str
    plan_sha256: str
    frozen_utc: str
    code_digest: str


def _read_access(path: Path) -> _Access:
    expected = "an entry of the log in which Quorum records each use of the test set"
    fix = (
        "restore the file from a backup; don't delete it, because the log shows how often the "
        "test set was used"
    )
    with reading(path, expected, fix, (OSError, ValueError)):
        content, _ = ACCESS_FORMAT.read_json(path)
        return _Access.model_validate(content)
