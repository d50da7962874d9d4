"""What each step after the network gains, on nodules that weren't used to choose the steps.

Temperature, flips, threshold and post-processing are chosen on the validation fold. Here, on the
held-out fold, each step in turn is removed, or added if it wasn't chosen. The others stay.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import pandas as pd
import torch
from torch import Tensor

from quorum.core.arrays import FloatArray
from quorum.core.tables import Row
from quorum.tasks.segmentation import nodules
from quorum.tasks.segmentation.calibration import NoduleCalibration
from quorum.tasks.segmentation.nodules import PredictedCrops
from quorum.tasks.segmentation.postprocessing import STEPS, choice_of, steps_of
from quorum.training.precision import Predict
from quorum.training.run_spec import RunSpec
from quorum.training.store import Store

GAIN_COLUMNS = (
    "step",
    "is_chosen",
    "measure",
    "compared_with",
    "with_step",
    "without_step",
    "gain",
    "num_nodules",
    "num_better",
    "num_worse",
)
"""The columns of the table `gains`, without those that name the run."""


def measure_gains(
    predict: Predict,
    store: Store,
    run: RunSpec,
    calibration: NoduleCalibration,
    *,
    allow_flips: bool = True,
) -> pd.DataFrame:
    """Measure what each step after the network gains, as a table with `GAIN_COLUMNS`.

    The steps are temperature, flips, threshold, crf, component and holes. Each is compared with and
    without, while the other steps stay as the calibration chose them.

    The temperature is measured by the cross-entropy with the consensus, without flips. The others
    are measured by the mean Dice, with the crop at the cube's centre. Steps that the run may not
    use have no row.
    """
    settings = run.settings
    chosen = calibration.operating_point(allow_flips)
    flips = nodules.flip_sets(settings.flip_axes if allow_flips else ())
    batches = list(
        nodules.predict_center_crops(predict, store, run, against=settings.chosen_against)
    )
    plain = [nodules.to_probability(batch.logits, calibration.temperature) for batch in batches]
    flipped = nodules.average_over_flips(
        plain, predict, store, run, flips=flips, temperature=calibration.temperature
    )
    predictions = _Predictions(batches, plain, flipped, chosen.threshold)

    steps = ["flips", "threshold"] if len(flips) > 1 else ["threshold"]
    steps += [step for step in STEPS if step in settings.postprocess]
    chosen_steps = {"threshold", *steps_of(chosen.postprocess)}
    if chosen.is_flipped:
        chosen_steps.add("flips")

    rows = [_temperature_row(batches, calibration.temperature)]
    for step in steps:
        with_step = predictions.dice(chosen_steps | {step})
        without_step = predictions.dice(chosen_steps - {step})
        row = {
            "step": step,
            "is_chosen": step in chosen_steps,
            "measure": "dice",
            "compared_with": settings.chosen_against,
        }
        rows.append(row | _compare(with_step, without_step))
    return pd.DataFrame(rows, columns=GAIN_COLUMNS)


def clinical_gains(measures: pd.DataFrame, num_samples: int) -> pd.DataFrame:
    """Return one row of the table `gains` per input: how much better the network is with it.

    Args:
        measures: The result of `quorum.training.ablation.leave_inputs_out`.
        num_samples: The number of samples that it was measured on.
    """
    # The row that leaves out `nothing` holds the value with all inputs.
    value_without = measures.set_index("left_out")["value"]
    rows = pd.DataFrame({"step": value_without.index, "without_step": value_without.to_numpy()})
    rows = rows.assign(
        with_step=value_without["nothing"],
        is_chosen=True,
        num_nodules=num_samples,
        measure=measures["measure"],
        compared_with="consensus",
    )
    rows["gain"] = rows["with_step"] - rows["without_step"]
    return rows[rows["step"] != "nothing"]


@dataclass(frozen=True)
class _Predictions:
    """The held-out nodules, with the probability of each batch without flips and with."""

    batches: Sequence[PredictedCrops]
    plain: Sequence[Tensor]
    flipped: Sequence[Tensor]
    threshold: float

    def dice(self, steps: set[str]) -> FloatArray:
        """Return each nodule's Dice if only these steps are used."""
        probabilities = self.flipped if "flips" in steps else self.plain
        threshold = self.threshold if "threshold" in steps else 0.5
        dice = []
        for probability, batch in zip(probabilities, self.batches, strict=True):
            if "crf" in steps:
                probability = batch.apply_crf(probability)
            dice.append(batch.postprocessed_dice(probability, threshold, choice_of(steps)))
        return torch.cat(dice).numpy()


def _compare(with_step: FloatArray, without_step: FloatArray) -> Row:
    """Return a step's mean gain, given one score per nodule with it and without it."""
    gain = with_step - without_step
    return {
        "with_step": float(np.nanmean(with_step)),
        "without_step": float(np.nanmean(without_step)),
        "gain": float(np.nanmean(gain)),
        "num_nodules": int(np.isfinite(gain).sum()),
        "num_better": int((gain > 0).sum()),
        "num_worse": int((gain < 0).sum()),
    }


def _temperature_row(batches: Sequence[PredictedCrops], temperature: float) -> Row:
    """Return how much temperature scaling lowers the cross-entropy."""
    with_step = nodules.cross_entropy(batches, temperature)
    without_step = nodules.cross_entropy(batches, 1.0)
    return {
        "step": "temperature",
        "is_chosen": temperature != 1.0,
        "measure": "cross_entropy",
        "compared_with": "consensus",
        "with_step": with_step,
        "without_step": without_step,
        "gain": without_step - with_step,
        "num_nodules": sum(len(batch.logits) for batch in batches),
    }
