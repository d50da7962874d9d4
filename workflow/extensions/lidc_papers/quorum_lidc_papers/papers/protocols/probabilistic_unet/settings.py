"""What a paper's file can set in this protocol."""

from pydantic import Field, NonNegativeFloat, NonNegativeInt, PositiveFloat, PositiveInt

from quorum.core.settings import Settings
from quorum.results.papers.protocols import PaperProtocol

NUM_READERS = 4
"""Each image has this many masks, of which up to three are empty."""
RELEASED_PX = 180
"""The side of the released images [pixels]."""


class Augmentation(Settings):
    """How a training image is deformed. Each amount is sampled uniformly, up to its limit."""

    max_rotation_degrees: NonNegativeFloat
    """Largest rotation, in either direction [degrees]."""
    max_scale_change: float = Field(ge=0, lt=1)
    """Largest change of size, as a share."""
    max_shear: NonNegativeFloat
    """Largest shift along x per pixel along y."""
    max_elastic_px: NonNegativeFloat
    """Largest displacement of each of 5 x 5 points, between which it is smooth [pixels]."""


class UNetSettings(PaperProtocol):
    """The settings of `ProbabilisticUNetProtocol`."""

    channels: tuple[PositiveInt, ...] = Field(min_length=2)
    """Channels of each level of the U-Net, the prior and the posterior."""
    num_latents: PositiveInt
    """Number of latent variables."""
    beta: NonNegativeFloat
    """Weight of the divergence between the posterior and the prior."""
    crop_px: int = Field(gt=0, le=RELEASED_PX)
    """The side of what the network sees: anywhere in training, the middle in the test [pixels]."""
    augmentation: Augmentation
    """How training images are deformed."""
    batch_size: PositiveInt
    """Number of pairs of an image and one reader's mask in a step."""
    num_steps: PositiveInt
    """Number of steps."""
    learning_rates: tuple[PositiveFloat, ...] = Field(min_length=1)
    """Adam's learning rates, each for an equal share of the steps."""
    weight_decay: NonNegativeFloat
    """Weight of half the squared norm of the kernels, which is added to the loss."""
    num_samples: int = Field(gt=0, multiple_of=NUM_READERS)
    """Number of masks that are sampled for each test image."""
    seeds: tuple[NonNegativeInt, ...] = Field(min_length=1)
    """One per run."""
