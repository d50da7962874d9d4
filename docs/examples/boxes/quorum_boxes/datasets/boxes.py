"""Boxes of noise, bright ones and dark ones."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from pydantic import PositiveInt

from quorum.data.samples.fields import SampleField
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext

_SHAPE = (1, 8, 8, 8)
_BRIGHT_HU = 100
_NOISE_HU = 10


@dataclass(frozen=True)
class Box:
    """What it takes to make a box."""

    seed: int
    is_bright: bool


@DATASETS.register
class BoxesSource(SourceConfig):
    """A bright and a dark box for each patient."""

    citation = "made up"

    num_patients: PositiveInt = 2
    """Number of patients."""

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the one label."""
        return (SampleField("is_bright", "float32", meaning="1 for a bright box, else 0"),)

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return all boxes: a dark one and a bright one for each patient."""
        return [
            ListedSample(
                sample_id=f"box{number}",
                patient_id=f"patient{number // 2}",
                recipe=Box(seed=number, is_bright=number % 2 == 1),
            )
            for number in range(2 * self.num_patients)
        ]

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a box with its label."""
        import numpy as np

        box = listed.recipe_as(Box)
        mean_hu = _BRIGHT_HU if box.is_bright else 0
        image_hu = np.random.default_rng(box.seed).normal(mean_hu, _NOISE_HU, _SHAPE)
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            image=image_hu.astype(np.int16),
            data_kind="phantom",
            labels={"is_bright": float(box.is_bright)},
        )
