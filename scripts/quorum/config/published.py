"""The files of config/published: results of papers.

The Snakefile imports this module, so it imports nothing slow.
"""

from pathlib import Path
from typing import Annotated, Literal, TypeAlias

import yaml
from pydantic import Field

from quorum.core.citations import Cited, Text
from quorum.core.errors import check_name, reading
from quorum.core.paths import CONFIG
from quorum.core.settings import Settings
from quorum.core.yaml_files import load_yaml

PUBLISHED = CONFIG / "published"

ScoreTopic: TypeAlias = Literal["segmentation", "distribution", "malignancy"]
Metric: TypeAlias = Literal["Dice", "IoU", "GED²", "accuracy", "AUC"]


_Share: TypeAlias = Annotated[float, Field(ge=0, le=1)]


class PublishedScore(Cited):
    """One result of a paper, with its protocol."""

    method: Text
    """Method, first author and year."""
    metric: Metric
    """What was measured."""
    value: _Share | None
    """The result; empty if none was given."""
    spread: _Share | None
    """Its standard deviation, if stated."""
    nodules: Text
    """Number and selection of the nodules or images, or `unknown`."""
    readers: Text
    """What the paper says about readers, or `unknown`."""
    consensus: Text
    """How the reference was made from the readers, or `unknown`."""
    split: Text
    """How test cases were set apart, or `unknown`."""
    input: Text = "unknown"
    """The input at prediction, or `unknown`."""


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

    method: Text
    """Method, first author and year."""
    sensitivities: Annotated[tuple[_Share, ...], Field(min_length=7, max_length=7)] | None
    """Sensitivity at 1/8, 1/4, ... 8 false positives per scan, if stated."""
    cpm: _Share
    """Competition performance metric: the mean of these."""
    split: Text
    """How test cases were set apart."""


class PublishedDetections(Settings):
    """A file of detectors' results."""

    topic: Literal["detection"]
    """The kind of results."""
    rows: tuple[PublishedDetection, ...]
    """The results."""


PublishedFile: TypeAlias = PublishedScores | PublishedDetections

_FILE_TYPES: dict[str, type[PublishedFile]] = {
    "segmentation": PublishedScores,
    "distribution": PublishedScores,
    "malignancy": PublishedScores,
    "detection": PublishedDetections,
}


def read_published_file(path: str | Path) -> PublishedFile:
    """Read a file of any topic. For a known topic, call `read` of its class.

    Raises:
        InputError: If it is missing, or doesn't fit its topic.
    """
    errors = (OSError, UnicodeDecodeError, yaml.YAMLError)
    with reading(
        f"the file of published results {path}",
        "a YAML file that lists scores from papers, like those in config/published",
        "compare it with one of those files, and correct its keys or its syntax",
        errors,
    ):
        content = load_yaml(path)
    topic = str(content.get("topic")) if isinstance(content, dict) else "none"
    check_name(topic, list(_FILE_TYPES), "topic", f"correct the key topic in {path}")
    return _FILE_TYPES[topic].parse(content, origin=str(path))
