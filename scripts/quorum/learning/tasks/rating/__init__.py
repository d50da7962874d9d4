"""Rating: predict the radiologists' ratings of a nodule."""

from pydantic import PositiveInt

from quorum.config.task import CHEST_READER, TASKS, TaskConfig


@TASKS.register
class RatingConfig(TaskConfig):
    """Predict all nine of LIDC-IDRI's ratings of a nodule, from the image and a mask."""

    name: str = "rating"
    min_readers: PositiveInt = 4
    """Fewest readers that a nodule needs to count in the summary."""
    masks_from: str | None = None
    """A segmentation experiment with whose masks the network is scored, besides the readers'."""

    source = "Frank and Hall 2001 (doi 10.1007/3-540-44795-4_13), ordinal classification"
    is_explainable = True
    network_kind = "classifier"
    inferer = CHEST_READER

    def required_fields(self) -> tuple[str, ...]:
        """Return the readers' ratings."""
        return ("ratings",)

    def mask_experiment(self) -> str | None:
        """Return the segmentation experiment in `masks_from`."""
        return self.masks_from
