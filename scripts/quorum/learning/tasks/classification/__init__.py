"""Classification: two or more exclusive classes, or several labels."""

from typing import Annotated, Literal, Self, TypeAlias

from pydantic import Field, model_validator

from quorum.config.task import TASKS, ImageLevelTaskConfig
from quorum.data.datasets.lidc.ratings import RULES

Label: TypeAlias = str | Annotated[tuple[str, ...], Field(min_length=1)]
Cost: TypeAlias = Literal["cross_entropy", "focal", "squared"]

MULTI_LABEL = "several"
"""The value of the tables' column `label` for several labels, which aren't exclusive."""


@TASKS.register
class ClassificationConfig(ImageLevelTaskConfig):
    """Predict the class of each sample, or several labels of it."""

    name: str = "classification"
    label: Label = "median_without_3"
    """What to predict.

    A column of the samples whose values are the classes, a list of columns that hold 0 or 1, or a
    rule that derives the suspicion of malignancy from LIDC-IDRI's ratings. If the column lists
    several findings, as in `mass|effusion`, each is a label of its own.
    """
    positive_class: str | None = None
    """Which of two classes sensitivity is measured on, such as `cancer` beside `healthy`.

    Empty for the one in the folder's quorum.yaml, or else the disease if the names show it, or
    else the last in alphabetical order.
    """
    cost: Cost = "cross_entropy"
    """The loss: the `cross_entropy`, the `focal` loss, or the `squared` error of the probabilities.

    The last two learn each class versus the rest.

    Source: the focal loss is from Lin 2017, arXiv 1708.02002, with its gamma of 2.
    """

    source = "Zhou 2016, class activation maps (arXiv 1512.04150), for pooling and head"
    is_planned = True
    is_explainable = True
    network_kind = "classifier"
    inferer = "classifier"

    @property
    def allows_linear_probe(self) -> bool:
        """True, unless it has another loss than the cross-entropy, as subclasses do."""
        return type(self) is ClassificationConfig and self.cost == "cross_entropy"

    def required_fields(self) -> tuple[str, ...]:
        """Return the readers' ratings, if the label is derived from them."""
        return ("ratings",) if self.label in RULES else ()

    def label_columns(self) -> tuple[str, ...]:
        """Return the columns that `label` names."""
        if isinstance(self.label, str):
            return () if self.label in RULES else (self.label,)
        return self.label

    @model_validator(mode="after")
    def _require_classes_for_a_positive_one(self) -> Self:
        if self.positive_class is not None and not isinstance(self.label, str):
            raise ValueError(
                "positive_class names the diseased one of two classes, so it needs a label that "
                "is one column of classes, not a list of columns"
            )
        return self
