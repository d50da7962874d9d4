"""The task that version 3.0 called `prototypes`."""

from quorum.config.task import TASKS
from quorum.learning.tasks.classification import ClassificationConfig


@TASKS.register
class FormerPrototypesConfig(ClassificationConfig):
    """Classify into two classes with `xprotonet_3_0`, whose evidence is a few training samples."""

    source = "Kim 2021, XProtoNet (arXiv 2103.10663); Chen 2019, ProtoPNet (arXiv 1806.10574)"
