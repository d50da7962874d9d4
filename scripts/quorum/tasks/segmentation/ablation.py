"""Ablation of the steps after the network, on nodules that weren't used to choose them.

Temperature, flips, threshold and post-processing are chosen on the validation fold (calibrate.py).
Here, each step is removed, or added if it wasn't chosen, on the held-out fold; all others stay as
chosen.
"""

import numpy as np
import pandas as pd
import torch

from quorum.tasks.segmentation import calibrate
from quorum.tasks.segmentation.postprocessing import NONE, STEPS
from quorum.tasks.segmentation.targets import HALF

COLUMNS = (
    *("step", "is_chosen", "measure", "compared_with", "with_step", "without_step", "gain"),
    *("num_nodules", "num_better", "num_worse"),
)


def measure_gains(predict, store, *, plan: dict, answer: dict, flips) -> pd.DataFrame:
    """Return one row per step: flips, temperature, threshold, crf, component, holes.

    Each is measured by the mean Dice, with the crop at the cube's centre; the temperature by the
    cross-entropy with the consensus, without flips. `answer` has the choices in use.
    """
    settings = plan["settings"]
    crops = list(calibrate.answered_crops(predict, store, plan, against=settings["chosen_against"]))
    plain = [calibrate.probability(batch.logits, answer["temperature"]) for batch in crops]
    options = {"flips": flips, "temperature": answer["temperature"]}
    shares = {False: plain, True: calibrate.flipped_shares(plain, predict, store, plan, **options)}
    chosen = answer["postprocess"].split("+")
    used = {"flips": answer["is_flipped"]} if len(flips) > 1 else {}
    used |= {"threshold": True, **{s: s in chosen for s in STEPS if s in settings["postprocess"]}}
    rows = [temperature_row(crops, answer["temperature"])]
    for step in used:
        scores = [
            answer_dice(shares, crops, {**used, step: is_used}, answer["threshold"])
            for is_used in (True, False)
        ]
        row = {"step": step, "is_chosen": used[step], "measure": "dice"}
        rows.append({**row, "compared_with": settings["chosen_against"], **difference(*scores)})
    return pd.DataFrame(rows, columns=COLUMNS)


def answer_dice(shares: dict, crops: list, used: dict, threshold: float) -> np.ndarray:
    """Return each nodule's Dice with some of the steps: float64 (n,)."""
    choice = "+".join(step for step in STEPS if used.get(step)) or NONE
    least, found = threshold if used["threshold"] else HALF, []
    for share, batch in zip(shares[used.get("flips", False)], crops, strict=True):
        share = calibrate.crf_shares(share, batch) if used.get("crf") else share
        found.append(calibrate.finished_dice(share, batch, least, choice))
    return torch.cat(found).numpy()


def difference(with_step, without_step) -> dict:
    """Return both means, the mean gain, and how many nodules improved and got worse."""
    gain = with_step - without_step
    means = {"with_step": with_step, "without_step": without_step, "gain": gain}
    counts = {"num_nodules": np.isfinite(gain), "num_better": gain > 0, "num_worse": gain < 0}
    found = {name: float(np.nanmean(one)) for name, one in means.items()}
    return found | {name: int(one.sum()) for name, one in counts.items()}


def clinical_gains(measures: pd.DataFrame, num_samples: int) -> pd.DataFrame:
    """Return one row per clinical input, from `quorum.training.added_inputs.without_each`."""
    found = measures.set_index("left_out")["value"]
    rows = pd.DataFrame({"step": found.index, "without_step": found.to_numpy()})
    rows = rows.assign(with_step=found["nothing"], is_chosen=True, num_nodules=num_samples,
                       measure=measures["measure"], compared_with="consensus")  # fmt: skip
    rows["gain"] = rows["with_step"] - rows["without_step"]
    return rows[rows["step"] != "nothing"]


def temperature_row(crops: list, temperature: float) -> dict:
    """Return the temperature's row: its reduction of the cross-entropy."""
    one, other = calibrate.cross_entropy(crops, temperature), calibrate.cross_entropy(crops, 1.0)
    row = {"step": "temperature", "is_chosen": temperature != 1.0, "measure": "cross_entropy"}
    row |= {"compared_with": "consensus", "with_step": one, "without_step": other}
    return row | {"gain": other - one, "num_nodules": sum(len(batch.inside) for batch in crops)}
