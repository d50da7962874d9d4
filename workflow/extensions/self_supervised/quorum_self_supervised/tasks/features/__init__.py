"""Learn features without labels, and test them with linear probes."""

from typing import TypeAlias

from pydantic import PositiveFloat, PositiveInt

from quorum.config.task import TASKS, TaskConfig
from quorum.learning.tasks.classification import Label

DEFAULT_LABEL = "class"

# What a probe sees: the values of the column `features` in the table `probe_summary`.
LEARNED = "learned"
UNTRAINED = "untrained"
PIXELS = "pixels"
GAIN = f"{LEARNED} - {UNTRAINED}"

LabelBudget: TypeAlias = PositiveInt | PositiveFloat | None
"""A number of labelled training patients, a share of them up to 1, or None for all."""


@TASKS.register
class FeaturesConfig(TaskConfig):
    """Learn features by the network's own loss, and measure what few labels achieve with them."""

    name: str = "features"
    label: Label = DEFAULT_LABEL
    """What the probes predict, as in the task `classification`.

    If the samples lack the default column, the features are learned but not probed.
    """
    num_labels: tuple[LabelBudget, ...] = (100, 1000, None)
    """Labelled training patients of each probe: a number, a share up to 1, or empty for all."""

    source = (
        "Alain 2016, Understanding intermediate layers using linear classifier probes (1610.01644)"
    )
