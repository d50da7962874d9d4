"""Learn features of nodules without labels, and probe them for the radiologists' suspicion."""

from typing import TYPE_CHECKING

from pydantic import PositiveInt

from quorum.config.task import TASKS, TaskConfig
from quorum.tasks.features import FeaturesConfig, LabelBudget

if TYPE_CHECKING:
    from quorum.training.run_spec import RunSpec
    from quorum.training.task import AnyTask


@TASKS.register
class RatingFeaturesConfig(TaskConfig):
    """As the task `features`, with probes that predict the suspicion of malignancy."""

    name: str = "rating_features"
    num_labels: tuple[LabelBudget, ...] = (0.1, 0.25, 0.5, None)
    """Labelled training patients of each probe: a number, a share up to 1, or empty for all."""
    min_readers: PositiveInt = 4
    """Fewest readers that a nodule needs to count in the summary."""

    source = FeaturesConfig.source

    def create(self, run: "RunSpec") -> "AnyTask":
        """Return the task that trains and scores a run's network."""
        from quorum.tasks.rating_features.task import RatingFeaturesTask

        return RatingFeaturesTask(run, self)
