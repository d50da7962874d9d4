"""What each input of a network with clinical data contributes."""

import functools

import pandas as pd
from torch import Tensor

from quorum.learning.training.added_inputs import clinical_widths
from quorum.learning.training.precision import Predict
from quorum.learning.training.store import Store
from quorum.learning.training.task import AnyTask


def leave_inputs_out(task: AnyTask, predict: Predict, store: Store) -> pd.DataFrame:
    """Return the task's validation metrics with no input left out, and with each in turn.

    Returns:
        Columns `left_out` (`nothing`, `image`, or a clinical column), `measure` and `value`.
    """
    rows = []
    first_channel = task.num_image_channels()
    # Each input is left out by setting its channels to 0; `nothing` has none. For `image`, this is
    # only the has-image flag, which lies between the image's channels and the clinical columns'.
    widths = {"nothing": 0} | clinical_widths(task.run.clinical)
    for name, width in widths.items():
        channels = slice(first_channel, first_channel + width)
        metrics = task.validate(functools.partial(_predict_without, predict, channels), store)
        for measure, value in metrics.items():
            rows.append({"left_out": name, "measure": measure, "value": value})
        first_channel += width
    return pd.DataFrame(rows)


def _predict_without(predict: Predict, channels: slice, inputs: Tensor, *more: Tensor) -> Tensor:
    """Return the prediction for inputs (batch, channel, z, y, x) with some channels set to 0."""
    inputs = inputs.clone()
    inputs[:, channels] = 0
    return predict(inputs, *more)
