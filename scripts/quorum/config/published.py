"""The files of config/published: results of papers, and guidelines.

The Snakefile imports this module, so it imports nothing slow.
"""

from collections.abc import Iterable
from pathlib import Path
from typing import Annotated, Literal, TypeAlias

import yaml
from pydantic import ConfigDict, Field, NonNegativeInt

from quorum.config.source import SourceConfig
from quorum.core.errors import check_name, reading
from quorum.core.paths import CONFIG, PROJECT
from quorum.core.settings import Settings
from quorum.core.yaml_files import load_yaml

PUBLISHED = CONFIG / "published"

ScoreTopic: TypeAlias = Literal["segmentation", "distribution", "malignancy"]
Metric: TypeAlias = Literal["Dice", "IoU", "GED²", "accuracy", "AUC"]
SizeRange: TypeAlias = tuple[float, float]
"""From the first size, and below the second [mm]."""

Course: TypeAlias = Literal["new", "growing", "slowly growing", "stable"]
"""How a nodule changed since earlier scans."""

_Text: TypeAlias = Annotated[str, Field(min_length=1)]
_Share: TypeAlias = Annotated[float, Field(ge=0, le=1)]


class Cited(Settings):
    """Where something was published."""

    model_config = ConfigDict(serialize_by_alias=True)

    source: _Text
    """The publication, and the place in it."""
    url: Annotated[str, Field(pattern="^https://")] | None
    """Its address, if it has one."""
    how_read: Literal["primary", "second_hand"] = Field(alias="read")
    """Whether it was read in the paper or its repository, or as quoted by others."""
    note: str | None
    """Anything else that a reader should know."""


class PublishedScore(Cited):
    """One result of a paper, with its protocol."""

    method: _Text
    """Method, first author and year."""
    metric: Metric
    """What was measured."""
    value: _Share | None
    """The result; empty if none was given."""
    spread: _Share | None
    """Its standard deviation, if stated."""
    nodules: _Text
    """Number and selection of the nodules or images, or `unknown`."""
    readers: _Text
    """What the paper says about readers, or `unknown`."""
    consensus: _Text
    """How the reference was made from the readers, or `unknown`."""
    split: _Text
    """How test cases were set apart, or `unknown`."""
    input: _Text = "unknown"
    """The input at prediction, or `unknown`."""
    reader_values: tuple[_Share | None, ...] = Field(default=(), max_length=2)
    """The readers' result in the same metric; two if the sign of a stated difference is unknown."""
    nearest: tuple[str, ...] = ()
    """Our experiments, the one with the closest protocol first."""


class PublishedScores(Settings):
    """A file of results on one topic."""

    topic: ScoreTopic
    """The kind of results."""
    data_sets: tuple[str, ...] = ()
    """The values of `source.kind` that they are about; empty for LIDC-IDRI's nodules."""
    rows: tuple[PublishedScore, ...]
    """The results."""


class PublishedDetection(Cited):
    """One result on LUNA16."""

    method: _Text
    """Method, first author and year."""
    sensitivities: Annotated[tuple[_Share, ...], Field(min_length=7, max_length=7)] | None
    """Sensitivity at 1/8, 1/4, ... 8 false positives per scan, if stated."""
    cpm: _Share
    """Competition performance metric: the mean of these."""
    split: _Text
    """How test cases were set apart."""


class PublishedDetections(Settings):
    """A file of detectors' results."""

    topic: Literal["detection"]
    """The kind of results."""
    rows: tuple[PublishedDetection, ...]
    """The results."""


class PublishedCount(Cited):
    """A number of nodules or scans that a paper states."""

    what: _Text
    """What was counted."""
    value: NonNegativeInt
    """The count."""
    marked_by_all: NonNegativeInt | None
    """How many of them all readers marked, if stated."""


class PublishedCounts(Settings):
    """A file of counts in LIDC-IDRI."""

    topic: Literal["counts"]
    """The kind of results."""
    rows: tuple[PublishedCount, ...]
    """The counts."""


class GuidelineConditions(Settings):
    """What a nodule must be like for a rule to apply. An empty condition always holds."""

    # The last range of sizes is open.
    model_config = ConfigDict(allow_inf_nan=True)

    texture: Literal["solid", "part-solid", "ground glass"] | None = None
    """Its texture."""
    course: Course | None = None
    """How it changed since earlier scans."""
    earlier_answer: _Text | None = None
    """For a stable nodule, the answer at the scan before."""
    min_stable_days: NonNegativeInt | None = None
    """For a stable nodule, how long ago it got that answer, at least."""
    is_single: bool | None = None
    """Whether it is the scan's only finding."""
    diameter_mm: SizeRange | None = None
    """Mean of its long and short axis [mm]."""
    whole_mm: SizeRange | None = None
    """The same, rounded to whole millimetres."""
    solid_diameter_mm: SizeRange | None = None
    """Mean of the long and short axis of its solid part [mm]."""


class GuidelineRule(Settings):
    """One line of a guideline's table."""

    when: GuidelineConditions
    """The nodules that it applies to."""
    answer: _Text
    """The category or recommendation."""
    advice: _Text | None = None
    """The follow-up that belongs to a category."""


class Guideline(Cited):
    """A file with a guideline for the management of lung nodules."""

    topic: Literal["guideline"]
    """The kind of file."""
    name: _Text
    """The guideline's name."""
    version: _Text
    """Its version."""
    applies_to: _Text
    """The patients and scans that it is meant for."""
    unknown: tuple[_Text, ...]
    """What its rules need, but one scan can't tell."""
    rows: tuple[GuidelineRule, ...] = Field(min_length=1)
    """The rules. The first that fits counts."""


PublishedFile: TypeAlias = PublishedScores | PublishedDetections | PublishedCounts | Guideline

_FILE_TYPES: dict[str, type[PublishedFile]] = {
    "segmentation": PublishedScores,
    "distribution": PublishedScores,
    "malignancy": PublishedScores,
    "detection": PublishedDetections,
    "counts": PublishedCounts,
    "guideline": Guideline,
}


def read_published_file(path: str | Path) -> PublishedFile:
    """Read a file of any topic. For a known topic, call `read` of its class.

    Raises:
        InputError: If it is missing, or doesn't fit its topic.
    """
    errors = (OSError, UnicodeDecodeError, yaml.YAMLError)
    with reading(f"the published results {path}", "a file of config/published", "fix it", errors):
        content = load_yaml(path)
    topic = str(content.get("topic")) if isinstance(content, dict) else "none"
    check_name(topic, list(_FILE_TYPES), "topic", f"correct the key topic in {path}")
    return _FILE_TYPES[topic].parse(content, origin=str(path))


def published_files(source: SourceConfig) -> list[str]:
    """Return the files with results on a data set, relative to the project's folder."""
    return [
        path.relative_to(PROJECT).as_posix()
        for path in sorted(PUBLISHED.glob("*.yaml"))
        if _has_results_on(read_published_file(path), source)
    ]


def read_published_scores(paths: Iterable[str | Path]) -> dict[ScoreTopic, list[PublishedScore]]:
    """Return the scores in these files by topic. Files of other topics add nothing."""
    scores: dict[ScoreTopic, list[PublishedScore]] = {}
    for path in paths:
        file = read_published_file(path)
        if isinstance(file, PublishedScores):
            scores.setdefault(file.topic, []).extend(file.rows)
    return scores


def _has_results_on(file: PublishedFile, source: SourceConfig) -> bool:
    """Return whether a file holds published results on the data set `source`.

    A guideline holds no results. A file that names no data sets is about LIDC-IDRI's nodules.
    """
    if isinstance(file, Guideline):
        return False
    if isinstance(file, PublishedScores) and file.data_sets:
        return source.kind in file.data_sets
    return source.is_lidc_nodules
