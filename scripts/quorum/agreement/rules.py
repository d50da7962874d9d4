"""The rules by which masks are scored."""

from dataclasses import dataclass
from typing import Literal, TypeAlias

from quorum.agreement.consensus import MAJORITY, Setting, method_name
from quorum.agreement.measures import EmptyMasks
from quorum.agreement.structure import StructureMasks
from quorum.core.errors import InputError
from quorum.images.settings import MIN_LESION, MIN_READERS_IOU, MinLesionSize
from quorum.metrics.masks import diagonal_mm

Reference: TypeAlias = Literal["consensus", "readers", "others", "latent", "repeats"]
"""What a mask is compared with: the consensus, single readers, the majority of all readers but one,
a phantom's true shape, or its reader's other readings."""


@dataclass(frozen=True)
class ScoringRules:
    """What one comparison applies to all of its models and readers."""

    consensus: Setting = MAJORITY
    """How the readers' masks are combined; see `consensus_method`."""
    min_lesion: MinLesionSize = MIN_LESION
    """The size below which a component is a speck."""
    readers_distance_mm: float | None = None
    """The second tolerance of the surface Dice, if it is known."""
    min_iou: float | None = None
    """The overlap at which two instances or boxes match, if the user has chosen it."""

    def __post_init__(self) -> None:
        method_name(self.consensus)  # raises an InputError for an unknown one
        if self.min_iou is not None and not 0 < self.min_iou < 1:
            raise InputError(
                f"--min-iou is {self.min_iou:g}",
                "an intersection over union above 0 and below 1",
                "write it as in --min-iou 0.5",
            )

    @property
    def pairs_iou(self) -> float:
        """The IoU at which a model's or a reader's object matches that of a single reader."""
        return self.min_iou or MIN_READERS_IOU

    def empty_masks(self, masks: StructureMasks, reference: Reference) -> EmptyMasks:
        """Return how empty masks count in a case."""
        return EmptyMasks(
            # ASSUME: the distance to an empty mask is the image's diagonal, the largest possible
            # one, as in challenges (Maier-Hein 2024, 10.1038/s41592-023-02151-z: a missing value
            # would reward an empty prediction).
            penalty_mm=diagonal_mm(masks.geometry.shape, masks.spacing_mm),
            # As in the fifth-reader test, so that the model and the reader both have a value.
            do_agree=reference == "others" and not masks.is_absent,
        )
