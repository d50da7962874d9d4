"""Generate nodules from a description, with a generative adversarial network (GAN)."""

from typing import TYPE_CHECKING

from pydantic import NonNegativeFloat

from quorum.config.task import TASKS
from quorum_generation.tasks.generation import NoduleGeneratorConfig

if TYPE_CHECKING:
    from quorum.training.run_spec import RunSpec
    from quorum.training.task import AnyTask


@TASKS.register
class AdversarialConfig(NoduleGeneratorConfig):
    """As the task `generation`, in a single step that is learned against a critic."""

    name: str = "adversarial"
    pixel_weight: NonNegativeFloat = 10.0
    """Weight of the mean absolute difference from the real nodule, beside the critic's loss."""

    source = (
        "Goodfellow 2014 (arXiv 1406.2661); Isola 2017, pix2pix (arXiv 1611.07004) for the L1 loss"
    )

    def create(self, run: "RunSpec") -> "AnyTask":
        """Return the task that trains and scores a run's network."""
        from quorum_generation.tasks.adversarial.task import AdversarialTask

        return AdversarialTask(run, self.pixel_weight)
