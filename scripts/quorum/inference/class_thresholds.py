"""Decide on classes from their probabilities."""

from collections.abc import Mapping, Sequence
from typing import TypeAlias

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import InputError

Threshold: TypeAlias = float | Mapping[str, float]
"""The probability from which a class is predicted: the only output's, or some outputs' by name."""


def parse_thresholds(flags: Sequence[str]) -> Threshold | None:
    """Return the values of the flag --threshold: one such as `0.3`, or some such as `mass=0.3`.

    Raises:
        InputError: If one is no number, or a class has two.
    """
    expected = "one number such as 0.3, or one for each class such as malignant=0.3"
    error = InputError(
        f"--threshold is {', '.join(flags)}, which can't be understood",
        expected,
        "write it as --threshold 0.3, or as --threshold malignant=0.3 with the name of your class",
    )
    pairs = (flag.rpartition("=") for flag in flags)
    try:
        by_name = {name.strip(): float(number) for name, _, number in pairs}
    except ValueError:
        raise error from None
    if len(by_name) < len(flags) or ("" in by_name and len(flags) > 1):
        raise error
    return by_name.get("", by_name or None)


def predict_classes(
    probabilities: FloatArray, thresholds: FloatArray, is_exclusive: bool
) -> BoolArray:
    """Return which outputs are predicted, for probabilities (n, output).

    Of exclusive classes, that is the most probable one, whatever the thresholds.
    """
    if not is_exclusive:
        return probabilities >= thresholds
    is_predicted: BoolArray = np.arange(probabilities.shape[1]) == probabilities.argmax(1)[:, None]
    return is_predicted
