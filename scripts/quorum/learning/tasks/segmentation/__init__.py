"""Segmentation: a nodule around a given point, or the structures of whole images."""

from quorum.config.network import NetworkConfig
from quorum.config.task import TASKS, DownsamplingTaskConfig
from quorum.core.errors import InputError


@TASKS.register
class SegmentationConfig(DownsamplingTaskConfig):
    """Predict, for each voxel, the share of the readers whose mask holds it."""

    name: str = "segmentation"
    favours_ground_glass: bool = False
    """Whether one nodule of each batch is ground glass, which is rare in LIDC-IDRI's cubes."""
    favours_hard_shapes: bool = False
    """Whether one nodule of each batch is at the chest wall, has a cavity, or is large."""

    source = (
        "Milletari 2016, V-Net (arXiv 1606.04797); "
        "Isensee 2021, nnU-Net (10.1038/s41592-020-01008-z)"
    )
    predicts_masks = True
    is_planned = True
    network_kind = "segmenter"
    inferer = "segmenter"

    @property
    def oversampling(self) -> list[str]:
        """The names of the enabled settings that each choose one nodule of every batch."""
        is_enabled = {
            "favours_ground_glass": self.favours_ground_glass,
            "favours_hard_shapes": self.favours_hard_shapes,
        }
        return [name for name in is_enabled if is_enabled[name]]

    def check_training(self, network: NetworkConfig, weights: str | None, batch_size: int) -> None:
        """Refuse batches that leave no nodule to chance, and downsampling for sampled masks."""
        if max(self.downsampling) > 1 and network.num_sampled_masks:
            raise InputError(
                f"the network {network.name} samples several masks of each image, and can't do "
                "that for downsampled images (the setting task.downsampling)",
                "images at their full resolution",
                "remove task.downsampling from the experiment's YAML file, or the line "
                "`recipe_of` if that copies the setting from another experiment",
            )
        if len(self.oversampling) >= batch_size:
            raise InputError(
                f"the batch is too small for oversampling by {' and '.join(self.oversampling)}: "
                "each such setting reserves one sample of a batch for a difficult nodule, "
                "leaving none to be drawn at random",
                f"a batch size of at least {len(self.oversampling) + 1}",
                "increase batch_size in your training settings",
            )

    def required_fields(self) -> tuple[str, ...]:
        """Return the readers' ratings, if these have to show which nodules are ground glass."""
        return ("ratings",) if self.favours_ground_glass else ()
