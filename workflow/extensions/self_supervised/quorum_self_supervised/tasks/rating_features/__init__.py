"""Learn features of nodules without labels, and probe them for the radiologists' suspicion."""

from pydantic import PositiveInt

from quorum.config.task import TASKS, TaskConfig
from quorum_self_supervised.tasks.features import FeaturesConfig, LabelBudget


@TASKS.register
class RatingFeaturesConfig(TaskConfig):
    """As the task `features`, with probes that predict the suspicion of malignancy."""

    name: str = "rating_features"
    num_labels: tuple[LabelBudget, ...] = (0.1, 0.25, 0.5, None)
    """Labelled training patients of each probe: a number, a share up to 1, or empty for all."""
    min_readers: PositiveInt = 4
    """Fewest readers that a nodule needs to count in the summary."""

    source = FeaturesConfig.source
