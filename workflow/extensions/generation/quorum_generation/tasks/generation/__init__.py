"""Generate nodules from a description, by rectified flow."""

from typing import Literal

from pydantic import PositiveInt

from quorum.config.augmentation import ALL_KINDS, AugmentationKind
from quorum.config.task import TASKS, TaskConfig

# The values of the tables' column `subject`.
GENERATED = "generated"
REAL = "real"


class NoduleGeneratorConfig(TaskConfig):
    """The base class of the tasks whose models generate_nodules can use."""

    judge: str | None = None
    """A rating experiment that reads the descriptions back from the generated nodules."""
    predicts: Literal["velocity", "image"] = "image"
    """The network's output. A small network learns the `image` sooner, since it has no noise.

    Source: Li and He 2025, Back to basics (arXiv 2511.13720).
    """

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return all that keep a nodule's diameter, which is part of its description."""
        return ALL_KINDS - {"resizing"}

    def judge_experiment(self) -> str | None:
        """Return the rating experiment in `judge`."""
        return self.judge


@TASKS.register
class GenerationConfig(NoduleGeneratorConfig):
    """Generate a nodule in a given patch of lung, from a radiological description."""

    name: str = "generation"
    num_steps: PositiveInt = 20
    """Number of Euler steps from noise to the image."""

    source = "Liu 2023, Flow straight and fast: rectified flow (arXiv 2209.03003)"
