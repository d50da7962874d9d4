"""Read a classifier's targets from the samples' columns."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from quorum.chest.rating_scales import RATINGS
from quorum.core.arrays import Array, FloatArray
from quorum.core.errors import InputError, check_name
from quorum.data.datasets.lidc.ratings import DROPPED, RULES, SUSPICIOUS, UNSUSPICIOUS
from quorum.data.samples.shards import SampleSet
from quorum.names.classes import class_order, positive_last
from quorum.names.findings import NO_FINDING, split_findings

_FIX = (
    "set task.label in your training settings to the column, or columns, that the classifier "
    "should predict"
)


class ClassifierLabels(NamedTuple):
    """What a classifier learns."""

    classes: list[str]
    """The name of each output. Of two exclusive classes, only the second has one."""
    target: FloatArray
    """float32 (samples, classes): 0 or 1, and nan where a label is unknown."""
    negative_class: str | None = None
    """The first of two exclusive classes."""

    def select(
        self, indices: Sequence[int], part_name: str, *, may_have_one_class: bool = False
    ) -> list[int]:
        """Return the `indices` whose samples have any label. `part_name` is only for the error.

        Raises:
            InputError: If they are all of one class; with `may_have_one_class`, only if all
                other samples are too, or if none of them has a label.
        """
        labelled = [index for index in indices if np.isfinite(self.target[index]).any()]
        target = self.target if may_have_one_class and labelled else self.target[labelled]
        has_both_values = (target == 0).any(0) & (target == 1).any(0)
        if not has_both_values.any():
            counts = zip((self.target[labelled] == 1).sum(0), self.classes, strict=True)
            listed = ", ".join(f"{count} {name}" for count, name in counts)
            raise InputError(
                f"the classifier can't be trained or scored, because {part_name} has "
                f"{len(labelled)} samples with a label, all of one class ({listed})",
                "at least two classes in every fold",
                "lower split_patients.num_folds in your config file, add patients of the other "
                "classes, or predict another column with task.label",
            )
        return labelled


def read_labels(
    samples: SampleSet, label: str | Sequence[str], positive_class: str | None = None
) -> ClassifierLabels:
    """Return the targets of all samples for `ClassificationConfig.label`.

    The label names a column of classes, a rule in `RULES` that turns the readers' ratings of
    malignancy into two classes, or several columns of 0 or 1. For `positive_class`, see the same
    settings.

    Raises:
        InputError: If the label is neither a column of single values nor a rule for the ratings,
            or `positive_class` isn't one of two classes.
    """
    columns = sorted(name for name, values in samples.columns.items() if values.ndim == 1)
    if not isinstance(label, str):
        for name in label:
            check_name(name, columns, "label", _FIX)
        target = np.stack([samples.columns[name] for name in label], 1).astype(np.float32)
        if others := set(target[np.isfinite(target)].tolist()) - {0, 1}:
            what = f"the labels {', '.join(label)} include the value {min(others):g}"
            raise InputError(
                what,
                "only 0, 1 or an empty cell (for unknown), since each of these columns is a "
                "yes-or-no label",
                "recode these columns of your table as 0 and 1; or, if a column has more than "
                "two classes, make it the only one in the setting task.label",
            )
        return ClassifierLabels(list(label), target)

    rules = list(RULES) if "ratings" in samples.columns else []
    check_name(label, sorted({*columns, *rules}), "label", _FIX)
    if label in columns:
        names = np.array([_class_name(value) for value in samples.columns[label]])
        classes = sorted({str(name) for name in names if name}, key=class_order)
        positive_class = positive_class or samples.positive_class(label, classes)
        return _one_hot(names, positive_last(classes, positive_class), missing="")
    malignancy = samples.columns["ratings"][:, RATINGS.index("malignancy")]
    names = np.array([RULES[label](ratings) for ratings in malignancy])
    classes = positive_last([UNSUSPICIOUS, SUSPICIOUS], positive_class)
    return _one_hot(names, classes, missing=DROPPED)


def read_findings(samples: SampleSet, label: str | Sequence[str]) -> ClassifierLabels | None:
    """Return a label per finding if a column lists several, as in `mass|effusion`; else None.

    A word such as `normal` means that an image has none of them, so it gets no output. In a
    folder with a column per finding, the label `class` stands for all of these columns.
    """
    if label == "class" and samples.legend.findings:
        return read_labels(samples, samples.legend.findings)
    column = samples.columns.get(label) if isinstance(label, str) else None
    if column is None or column.ndim != 1:
        return None
    findings = [split_findings(_class_name(value)) for value in column]
    combined = {name for names in findings if len(names) > 1 for name in names}
    if not combined:
        return None
    alone = {name for names in findings for name in names if not NO_FINDING.fullmatch(name)}
    classes = sorted(combined | alone, key=class_order)
    target = np.array([[name in names for name in classes] for names in findings], np.float32)
    target[[not names for names in findings]] = np.nan
    return ClassifierLabels(classes, target)


def _one_hot(names: Array, classes: list[str], missing: str) -> ClassifierLabels:
    """Return the labels for each sample's class name (n,); the name `missing` means no label.

    Of two classes, only the second gets an output.
    """
    outputs = classes[1:] if len(classes) == 2 else classes
    target = (names[:, None] == outputs).astype(np.float32)
    target[names == missing] = np.nan
    return ClassifierLabels(outputs, target, classes[0] if len(classes) == 2 else None)


def _class_name(value: object) -> str:
    """Return a class as text: whole numbers without a point, and missing ones empty."""
    if isinstance(value, float | np.floating):
        return "" if np.isnan(value) else f"{value:g}"
    return str(value)
