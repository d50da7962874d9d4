"""What turns a segmenter's logits into masks, and how the validation fold chooses it."""

import statistics
from collections import Counter
from collections.abc import Sequence
from itertools import compress
from typing import Annotated, TypeAlias

import torch
from pydantic import Field
from torch import Tensor

from quorum.images.settings import MIN_LESION, MinLesionSize
from quorum.inference.description import CoreRule
from quorum.inference.point_postprocessing import NONE, all_choices, steps_of
from quorum.learning.tasks.segmentation import nodules, whole_images
from quorum.learning.tasks.segmentation.nodules import PredictedCrops
from quorum.learning.training.precision import Predict
from quorum.learning.training.records import CalibrationSummary
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store
from quorum.learning.training.task import Calibration

# ASSUME: the temperatures to try; 1 leaves the network's probability unchanged.
TEMPERATURES = (0.5, 0.63, 0.79, 1.0, 1.26, 1.58, 2.0, 2.51, 3.16, 3.98)
THRESHOLDS = tuple(round(0.2 + 0.05 * step, 2) for step in range(13))
"""The thresholds to try, from 0.2 to 0.8."""

# ASSUME: below this Dice, a wrong size is the model's habit, and says nothing of an image (choice).
_MIN_RELIABLE_DICE = 0.5

_Probability: TypeAlias = Annotated[float, Field(ge=0, le=1)]


class OperatingPoint(Calibration):
    """How a nodule's probability becomes its mask."""

    threshold: _Probability
    """Probability from which a voxel belongs to the mask."""
    postprocess: str = NONE
    """The steps of post-processing, joined by `+`."""
    is_flipped: bool = False
    """Whether the probability is averaged over flips."""
    validation_dice: float = float("nan")
    """Mean Dice on the validation fold."""
    dice_by_postprocess: dict[str, float] = Field(default_factory=dict)
    """The same for every choice of post-processing, each at its best threshold."""


class NoduleCalibration(Calibration):
    """The calibration of a model that segments a nodule around a click."""

    temperature: float = Field(gt=0, allow_inf_nan=False)
    """What the logits are divided by."""
    plain: OperatingPoint
    """The best operating point without flips."""
    flipped: OperatingPoint | None = None
    """The best one with flips; empty if the network wasn't trained with any."""
    cross_entropy_by_temperature: dict[str, float] = Field(default_factory=dict)
    """The cross-entropy on the validation fold at each temperature that was tried."""

    def operating_point(self) -> OperatingPoint:
        """Return the operating point with flips if it is better, or else the plain one."""
        if self.flipped is None:
            return self.plain
        is_better = self.flipped.validation_dice > self.plain.validation_dice
        return self.flipped if is_better else self.plain

    def summary(self) -> CalibrationSummary:
        """Return the choices, and what flips and post-processing gained."""
        chosen = self.operating_point()
        gain_flips = None
        if self.flipped is not None:
            gain_flips = self.flipped.validation_dice - self.plain.validation_dice
        gain_postprocess = None
        if NONE in chosen.dice_by_postprocess:
            gain_postprocess = chosen.validation_dice - chosen.dice_by_postprocess[NONE]
        return CalibrationSummary(
            validation_dice=chosen.validation_dice,
            threshold=chosen.threshold,
            postprocess=chosen.postprocess,
            temperature=self.temperature,
            is_flipped=chosen.is_flipped,
            gain_flips=gain_flips,
            gain_postprocess=gain_postprocess,
            details=self.model_dump(exclude={"temperature"}),
        )


class WholeImageCalibration(Calibration):
    """The calibration of a model that segments structures in whole images."""

    thresholds: tuple[_Probability, ...] | None
    """For each structure, the probability from which a voxel belongs to its mask.

    None after a softmax: each voxel then goes to the most probable structure, or to the background.
    """
    validation_dice: float = float("nan")
    """Mean Dice over the structures, in crops of the validation fold."""
    poorly_segmented: tuple[str, ...] = ()
    """The structures whose Dice in these crops is so low that their sizes can't be judged."""
    is_flipped: bool = False
    """Whether its masks are predicted with a test-time flip. Instances and boxes always are."""
    largest_component: tuple[str, ...] = ()
    """The structures of which only the largest connected component is kept."""
    largest_component_gains: dict[str, float] = Field(default_factory=dict)
    """What that added to the mean Dice of each structure for which it was tried."""
    min_confidences: dict[str, _Probability] = Field(default_factory=dict)
    """The confidence below which a lesion is dropped, or an organ that some training cases lack."""
    min_lesion: MinLesionSize = MIN_LESION
    """The size below which a component is a speck."""
    keeps_specks: tuple[str, ...] = ()
    """The structures of lesions whose components below the minimum size stay in the masks."""
    never_absent: tuple[str, ...] = ()
    """The structures of lesions that no training case lacks."""
    core_rule: CoreRule | None = None
    """For instances or boxes. Without it, each connected component is one object."""

    def summary(self) -> CalibrationSummary:
        """Return the Dice, the thresholds and the post-processing."""
        summarized = {"validation_dice", "is_flipped", "largest_component"}
        details = self.model_dump(
            mode="json",
            exclude={*summarized, "min_lesion", "never_absent"},
            exclude_none=True,
            exclude_defaults=True,
        )
        steps = [
            f"{name} dropped below a confidence of {confidence:g}"
            for name, confidence in self.min_confidences.items()
            if confidence
        ]
        if self.largest_component:
            steps.append(f"largest component of {', '.join(self.largest_component)}")
        return CalibrationSummary(
            validation_dice=self.validation_dice,
            postprocess="; ".join(steps) or None,
            is_flipped=self.is_flipped or None,
            details=details,
        )


def named_by_most(names_by_run: Sequence[Sequence[str]]) -> tuple[str, ...]:
    """Return the structures that most runs of an ensemble list, as in `largest_component`."""
    votes = Counter(name for names in names_by_run for name in names)
    return tuple(name for name, count in votes.items() if count > len(names_by_run) / 2)


def joint_min_confidences(calibrations: Sequence[WholeImageCalibration]) -> dict[str, float]:
    """Return an ensemble's `min_confidences`: the median of its runs', with 0 for a run without."""
    names = sorted({name for run in calibrations for name in run.min_confidences})
    return {
        name: statistics.median(run.min_confidences.get(name, 0.0) for run in calibrations)
        for name in names
    }


def joint_core_rule(calibrations: Sequence[WholeImageCalibration]) -> CoreRule | None:
    """Return an ensemble's `core_rule`: the median of its runs', if at least half have one."""
    rules = [run.core_rule for run in calibrations if run.core_rule]
    if 2 * len(rules) < len(calibrations):
        return None
    return CoreRule(
        min_probability=statistics.median(rule.min_probability for rule in rules),
        min_size_vox=statistics.median(rule.min_size_vox for rule in rules),
    )


def calibrate_nodules(predict: Predict, store: Store, run: RunSpec) -> NoduleCalibration:
    """Choose temperature, threshold and post-processing on the validation samples in `store`.

    The temperature minimises the cross-entropy with the consensus. The others maximise the mean
    Dice with the reference in `chosen_against`, once without flips and once with.

    Post-processing that is worse by at most twice the standard error of the difference over nodules
    counts as equal. Among equals, the component at the centre is preferred, because the mask should
    hold a single nodule, and then the fewest steps.
    """
    settings = run.settings
    batches = list(
        nodules.predict_center_crops(predict, store, run, against=settings.chosen_against)
    )
    entropies = {value: nodules.cross_entropy(batches, value) for value in TEMPERATURES}
    temperature = min(TEMPERATURES, key=entropies.__getitem__)

    choices = all_choices(settings.postprocess)
    probabilities = [nodules.to_probability(batch.logits, temperature) for batch in batches]
    plain = _best_operating_point(probabilities, batches, choices)
    flipped = None
    if settings.flip_axes:
        flips = nodules.flip_sets(settings.flip_axes)
        averages = nodules.average_over_flips(
            probabilities, predict, store, run, flips=flips, temperature=temperature
        )
        best = _best_operating_point(averages, batches, choices)
        flipped = best.replace(is_flipped=True)
    return NoduleCalibration(
        temperature=temperature,
        plain=plain,
        flipped=flipped,
        cross_entropy_by_temperature={str(value): loss for value, loss in entropies.items()},
    )


def thresholds_to_try(run: RunSpec) -> tuple[float, ...]:
    """Return those for whole images. After a softmax, the most probable structure wins at any."""
    return (0.5,) if run.settings.activation == "softmax" else THRESHOLDS


def calibrate_whole_images(
    predict: Predict, store: Store, run: RunSpec, dice: Tensor | None = None
) -> WholeImageCalibration:
    """Choose each structure's threshold by the mean Dice on the validation samples in `store`.

    After a softmax there is none to choose. If their `validation_dice` at the `thresholds_to_try`
    is given as `dice`, nothing is predicted.
    """
    if run.legend.object_kind:
        return WholeImageCalibration(thresholds=None)
    if dice is None:
        dice = whole_images.validation_dice(predict, store, run, thresholds_to_try(run))
    if run.settings.activation == "softmax":
        return WholeImageCalibration(
            thresholds=None,
            validation_dice=whole_images.mean_dice(dice[..., 0]),
            poorly_segmented=_poorly_segmented(dice[..., 0].nanmean(0), run),
        )
    if "is_sparse" in store.columns:
        # Scribbles keep away from the outline, so they fit almost any threshold.
        dice = dice.clone()
        dice[store.columns["is_sparse"]] = torch.nan
    mean_dice = dice.nanmean(0).nan_to_num()  # (structure, threshold)
    best = mean_dice.max(1)
    # A structure that no validation sample can judge gets the threshold in the middle.
    is_judged = ~dice.isnan().all(2).all(0)
    chosen = torch.where(is_judged, best.indices, len(THRESHOLDS) // 2)
    return WholeImageCalibration(
        thresholds=tuple(THRESHOLDS[index] for index in chosen.tolist()),
        validation_dice=float(best.values[is_judged].mean().nan_to_num()),
        poorly_segmented=_poorly_segmented(torch.where(is_judged, best.values, torch.nan), run),
    )


def is_as_good(dice: Tensor, best_dice: Tensor) -> bool:
    """Return whether `dice` is as good as `best_dice`, within chance.

    That is, its mean is lower by at most two standard errors of the paired differences.

    Both have one Dice per sample, in the same order; pairs with a nan are left out.
    """
    shortfalls = best_dice - dice
    shortfalls = shortfalls[~shortfalls.isnan()]
    if not len(shortfalls):
        return True
    standard_error = shortfalls.std(correction=0) / len(shortfalls) ** 0.5
    return bool(shortfalls.mean() <= 2 * standard_error)


def _poorly_segmented(dice: Tensor, run: RunSpec) -> tuple[str, ...]:
    """Return the structures with a low Dice (structure,). That of nan is unknown, and not low."""
    return tuple(compress(run.structures, (dice < _MIN_RELIABLE_DICE).tolist()))


def _best_operating_point(
    probabilities: Sequence[Tensor], batches: Sequence[PredictedCrops], choices: Sequence[str]
) -> OperatingPoint:
    """Return the post-processing and threshold to use, by the rules of `calibrate_nodules`.

    Args:
        probabilities: For each of the batches, (batch, z, y, x).
        batches: The validation nodules.
        choices: The post-processing to try, such as `component+holes`.
    """
    plain_choices = [choice for choice in choices if "crf" not in steps_of(choice)]
    by_threshold = _dice_by_choice(probabilities, batches, plain_choices)
    if crf_choices := [choice for choice in choices if choice not in plain_choices]:
        refined = list(map(PredictedCrops.apply_crf, batches, probabilities))
        by_threshold |= _dice_by_choice(refined, batches, crf_choices)

    best_thresholds: dict[str, float] = {}
    dice: dict[str, Tensor] = {}
    for choice in choices:
        best_thresholds[choice], dice[choice] = _best_threshold(by_threshold[choice])

    means = {choice: float(dice[choice].nanmean()) for choice in choices}
    best_dice = dice[max(choices, key=means.__getitem__)]
    equals = [choice for choice in choices if is_as_good(dice[choice], best_dice)]
    # The first with `component`, or else the first of all: those with the fewest steps come first.
    chosen = next((choice for choice in equals if "component" in steps_of(choice)), equals[0])
    return OperatingPoint(
        threshold=best_thresholds[chosen],
        postprocess=chosen,
        validation_dice=means[chosen],
        dice_by_postprocess=means,
    )


def _dice_by_choice(
    probabilities: Sequence[Tensor], batches: Sequence[PredictedCrops], choices: Sequence[str]
) -> dict[str, Tensor]:
    """Return the Dice (thresholds, nodules) after each choice of post-processing.

    There are probabilities (batch, z, y, x) for each batch.
    """
    parts = [
        batch.postprocessed_dice(probability, THRESHOLDS, choices)
        for probability, batch in zip(probabilities, batches, strict=True)
    ]
    return dict(zip(choices, torch.cat(parts, dim=2), strict=True))


def _best_threshold(dice: Tensor) -> tuple[float, Tensor]:
    """Return the threshold with the highest mean of `dice` (thresholds, nodules), and its row."""
    return max(zip(THRESHOLDS, dice, strict=True), key=lambda pair: float(pair[1].nanmean()))
