"""Consensus methods: plugins that combine several readers' masks of one structure.

Each is a file in `methods`; docs/guides/consensus.md adds one. `readings.ImageReadings`
applies a method to an image. Studies, `quorum compare`, `quorum evaluate` and the exports all get
their consensus there.

The Snakefile imports this module, but not the methods.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, TypeAlias

import numpy as np

from quorum.core.arrays import BoolArray, IntArray
from quorum.core.errors import InputError, suggest_name
from quorum.core.registry import Registry
from quorum.images.geometry import Geometry
from quorum.images.legend import Legend

Setting: TypeAlias = str | float
"""A value of `consensus`: a method's name, a share of the readers, or one such as `reader2`."""

MAJORITY = "majority"
"""The default consensus."""
MARGIN_VOX = 8
"""The margin around the masks of a `ReaderPanel`. STAPLE counts it, and so depends on it."""

# These aren't chosen by their name, but by a value for which they stand.
_EXAMPLE_BY_METHOD = {"share": "0.75", "reader": "reader1"}


@dataclass(frozen=True, eq=False)
class ReaderPanel:
    """Two or more readers' masks of one structure in one image. At least one isn't empty.

    The arrays show the box around all masks, plus `MARGIN_VOX` as far as the image reaches.
    """

    masks: BoolArray
    """(reader, z, y, x); in 2D, z is 1. An empty mask says that the structure is absent."""
    geometry: Geometry
    """That of the box, with `spacing_mm` along z, y and x."""
    coverage: BoolArray
    """(z, y, x): False where the image has no data, or a reader marked it as unknown."""
    is_marked_by_all: bool = False
    """Whether it is one lesion, with only the readers who marked it, as in a nodule's cube."""

    @property
    def votes(self) -> IntArray:
        """How many readers drew each voxel: (z, y, x)."""
        votes: IntArray = self.masks.sum(axis=0, dtype=np.int16)
        return votes


class ConsensusMethod(ABC):
    """A way to combine readers' masks. A subclass has `title`, `definition` and `combine`.

    Attributes:
        setting: The value of `consensus` that chose it.
        title: Its name within a sentence, such as "shape-based averaging".
        definition: Whole sentences on how it decides, for the report and the model cards.
        source: The paper that it is from, with a DOI; empty if there is none.
    """

    title: str
    definition: str
    source: ClassVar[str] = ""

    def __init__(self, setting: Setting) -> None:
        self.setting = setting

    @abstractmethod
    def combine(self, panel: ReaderPanel) -> BoolArray:
        """Return the consensus of one structure: (z, y, x), in the panel's box."""

    def choose_readers(self, readings: Sequence[int], legend: Legend) -> list[int]:
        """Return whose masks to combine, of those who labelled a structure; all counted from 0.

        By default, each reader has one vote: later readings of the same person don't count.
        """
        return legend.first_readings(readings)

    def votes_to_keep_label(self, num_readers: int) -> int:
        """Return how many readers must label a voxel of a label map for it not to be background.

        They needn't agree on the label. By default, more than half must label it.
        """
        return num_readers // 2 + 1

    def for_readers(self, max_readers: int) -> ConsensusMethod:
        """Return the method as reports describe it, if no case has more readers than these."""
        return self


CONSENSUS_METHODS: Registry[ConsensusMethod] = Registry(
    "consensus method", "quorum.agreement", "consensus.methods"
)


def consensus_method(setting: Setting) -> ConsensusMethod:
    """Return the method that the setting `consensus` chooses.

    Raises:
        InputError: If there is none.
    """
    return CONSENSUS_METHODS.get(method_name(setting))(setting)


def method_name(setting: Setting) -> str:
    """Return the name of the plugin that the setting `consensus` chooses, without importing it.

    Raises:
        InputError: If there is none.
    """
    text = str(setting)
    if single_reader(text):
        return "reader"
    if re.fullmatch(r"\d*\.?\d+", text) and 0 < float(text) <= 1:
        return "share"
    if text in _EXAMPLE_BY_METHOD or not CONSENSUS_METHODS.has(text):
        names = CONSENSUS_METHODS.modules().keys() - _EXAMPLE_BY_METHOD.keys()
        raise InputError(
            f"the consensus {text!r} is unknown as a method of combining several readers' masks",
            suggest_name(text, [*sorted(names), *_EXAMPLE_BY_METHOD.values()]),
            "correct the value of `consensus` in your config file, or of --consensus. A method of "
            "your own must be a file in the folder consensus/methods of an extension that the "
            "environment variable QUORUM_EXTENSIONS lists",
        )
    return text


def method_module(setting: Setting) -> str:
    """Return the dotted name of that plugin's module, for a digest of its code."""
    return CONSENSUS_METHODS.modules()[method_name(setting)]


def single_reader(setting: Setting) -> int | None:
    """Return the number in a consensus such as `reader2`; None for any other."""
    match = re.fullmatch(r"reader([1-9]\d*)", str(setting))
    return int(match[1]) if match else None
