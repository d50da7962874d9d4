"""Image-to-image translation: turn each image of a folder into its target."""

from pydantic import Field, NonNegativeFloat

from quorum.config.augmentation import AugmentationKind
from quorum.config.task import TASKS, TaskConfig

# The values of the column `version` in the task's tables.
RESTORED = "restored"
UNCHANGED = "unchanged"
FILTERED = "best filter"
RESTORED_TARGET = "restored target"


@TASKS.register
class ImageToImageConfig(TaskConfig):
    """Turn each image into its target: without noise or artefacts, or with another contrast."""

    name: str = "image_to_image"
    varied_share: float = Field(default=0.5, ge=0, le=1)
    """Share of the crops whose difference from the target is weakened, removed or strengthened.

    It teaches a denoiser to leave a clean image alone. It has no effect if the targets have another
    contrast than the images.
    """
    adversarial_weight: NonNegativeFloat = 0.0
    """Weight of a critic's loss; 0 for no critic. It sharpens images, but may invent detail.

    Source: Isola 2017, pix2pix (arXiv 1611.07004).
    """

    source = "Zhang 2017, DnCNN (arXiv 1608.03981), for learning the residual at any noise level"
    predicts_images = True
    is_planned = True
    inferer = "restorer"

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return those that interpolate nothing, and change no intensity."""
        return frozenset({"flip", "shift"})
