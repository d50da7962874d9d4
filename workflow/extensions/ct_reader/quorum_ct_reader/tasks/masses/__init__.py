"""Masses: where in a whole scan is an opacity that should be aerated lung?"""

from quorum.config.augmentation import AugmentationKind
from quorum.config.task import CHEST_READER, TASKS, TaskConfig


@TASKS.register
class MassesConfig(TaskConfig):
    """Segment the masses in whole scans, learned from synthetic masses in real lungs.

    The network's voxels are twice as long as the samples', and `crop_vox` counts those.
    """

    name: str = "masses"

    source = (
        "Hu 2023, Label-free liver tumor segmentation (arXiv 2303.14869), for synthetic tumours"
    )
    inferer = CHEST_READER

    def required_fields(self) -> tuple[str, ...]:
        """Return the boxes around the nodules, by which backgrounds are chosen."""
        return ("nodules",)

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return only flips. The synthesis places and varies the crops itself."""
        return frozenset({"flip"})
