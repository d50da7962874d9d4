"""Classification into two classes by similarity to training samples (XProtoNet)."""

from quorum.config.task import TASKS, TaskConfig
from quorum.learning.tasks.classification import Label


@TASKS.register
class PrototypesConfig(TaskConfig):
    """Classify with the network `xprotonet`, whose evidence is a few training samples."""

    name: str = "prototypes"
    label: Label = "median_without_3"
    """What to predict, as in the task `classification`. It must have two classes."""

    source = "Kim 2021, XProtoNet (arXiv 2103.10663); Chen 2019, ProtoPNet (arXiv 1806.10574)"
    is_explainable = True
