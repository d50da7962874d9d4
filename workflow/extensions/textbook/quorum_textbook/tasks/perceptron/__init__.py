"""Classification by the perceptron criterion."""

from quorum.config.task import TASKS, TaskConfig
from quorum.learning.tasks.classification import Label


@TASKS.register
class PerceptronConfig(TaskConfig):
    """As the task `classification`, but the network learns only from its wrong predictions."""

    name: str = "perceptron"
    label: Label = "class"
    """What to predict, as in the task `classification`."""

    source = "Rosenblatt 1958, The perceptron (10.1037/h0042519)"
    is_explainable = True
    inferer = "classifier"
