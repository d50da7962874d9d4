"""Judge each reader's masks against what is usual in the study, and name the cause of a misfit."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.results.label_checks.appearance import FEATURES, UsualAppearance
from quorum.results.label_checks.mask_check import MaskCheck
from quorum.results.label_checks.other_cases import find_owners
from quorum.results.label_checks.repairs import MIN_GAIN, Repair, describe_swap
from quorum.results.label_checks.suspicion import (
    MIN_CASES,
    Cause,
    Suspicion,
    median_and_spread,
)

# ASSUME: the model says nothing about a structure whose median Dice is below one half (choice).
_MIN_USUAL_DICE = 0.5
# ASSUME: a Dice stands out if it is below the usual by 0.2 and three standard deviations (tuned on
# hippocampi, and on other faults in BTCV than the benchmark's, as are all limits below).
_MIN_DEFICIT = 0.2
_DEFICIT_SD = 3
# A model that doubts its own mask has probably failed. Its evidence then counts half.
_WEIGHT_IN_DOUBT = 0.5
_DOUBT_SD = 2
_MIN_CONFIDENCE_SPREAD = 0.02
# An appearance stands out from this many standard deviations on.
_APPEARANCE_SD = 8
# A repair explains a misfit if it leaves at most this share of it.
_MAX_REMAINING_SHARE = 0.25
_MAX_REMAINING_DEFICIT = 0.1
# A shift can imitate a compact lesion's mirror image, and has more freedom, so it must gain more.
_SHIFT_HANDICAP = 0.05


def judge_masks(
    checks: Sequence[MaskCheck], names: Sequence[str], num_axes: int
) -> list[Suspicion]:
    """Return the evidence against each of some masks, in their order.

    Args:
        checks: Those of all readers and cases outside the test set.
        names: The structures.
        num_axes: 2 or 3.
    """
    if not checks:
        return []
    fits = {is_held_out: UsualFit.of(checks, is_held_out) for is_held_out in (False, True)}
    appearance = UsualAppearance.of(np.array([check.appearance for check in checks]), num_axes)
    judge = _Judge(names, appearance)
    owners = find_owners([check.sketch for check in checks], [check.index for check in checks])
    suspicions = []
    for position, check in enumerate(checks):
        suspicion = judge.judge(check, fits[check.is_held_out])
        if position in owners:
            owner, detail = checks[owners[position]].index, "the mask fits another case"
            suspicion = replace(suspicion, cause=Cause.OTHER_CASE, detail=detail, other_index=owner)
        suspicions.append(suspicion)
    return suspicions


@dataclass(frozen=True)
class UsualFit:
    """How the model usually fits each structure; nan for those that it hasn't learned."""

    dice: FloatArray
    dice_spread: FloatArray
    confidence: FloatArray
    confidence_spread: FloatArray

    @classmethod
    def of(cls, checks: Sequence[MaskCheck], is_held_out: bool) -> Self:
        """Return the fit of held-out or of training cases; if these are few, that of all."""
        alike = [check for check in checks if check.is_held_out == is_held_out]
        if len(alike) >= 4 * MIN_CASES:
            checks = alike
        values = np.array([(check.dices, check.confidences) for check in checks])
        is_drawn = np.array([[check.drawn_vox > 0] for check in checks])
        (dice, confidence), spreads = median_and_spread(np.where(is_drawn, values, np.nan))
        dice[dice < _MIN_USUAL_DICE] = np.nan
        return cls(dice, spreads[0], confidence, np.maximum(spreads[1], _MIN_CONFIDENCE_SPREAD))

    def deficits(self, dices: FloatArray) -> FloatArray:
        """Return by how much each Dice is below the usual; 0 if it isn't, or is unknown."""
        deficits: FloatArray = np.nan_to_num(self.dice - dices).clip(min=0)
        return deficits

    def sureness(self, check: MaskCheck) -> FloatArray:
        """Return 1 where the model is as confident as usual, falling to 0 where it is in doubt."""
        doubt_sd = np.nan_to_num((self.confidence - check.confidences) / self.confidence_spread)
        sureness: FloatArray = (2 - doubt_sd / _DOUBT_SD).clip(0, 1)
        return sureness

    def scores(self, check: MaskCheck) -> FloatArray:
        """Return the model's evidence against each structure. From 1 on, it stands out."""
        limits = _MIN_DEFICIT + _DEFICIT_SD * np.nan_to_num(self.dice_spread)
        weights = _WEIGHT_IN_DOUBT + (1 - _WEIGHT_IN_DOUBT) * self.sureness(check)
        return weights * self.deficits(check.dices) / limits

    def gain(self, check: MaskCheck, repair: Repair) -> float:
        """Return the Dice that a repair gains in all structures; 0 unless it explains a misfit."""
        before, after = self.deficits(check.dices), self.deficits(repair.dices)
        is_changed = before != after
        is_gained = before - after >= MIN_GAIN
        if not is_gained.any():
            return 0
        remaining = after[is_changed]
        if remaining.sum() > _MAX_REMAINING_SHARE * before[is_changed].sum():
            return 0
        if remaining.mean() > _MAX_REMAINING_DEFICIT:
            return 0
        # Adding the model's own mask always fits, so the model must be sure, and seldom wrong.
        is_reliable = self.dice - _DOUBT_SD * self.dice_spread >= _MIN_USUAL_DICE
        is_credible = is_gained & is_reliable & (self.sureness(check) == 1)
        # ASSUME: false positives are common, so the misfit must stand out too (tuned on BUSI).
        is_credible &= self.scores(check) >= 1
        if repair.cause == Cause.MISSING and not is_credible.any():
            return 0
        handicap = _SHIFT_HANDICAP if repair.cause == Cause.SHIFTED else 0
        return float((before - after).sum()) - handicap


@dataclass(frozen=True)
class _Judge:
    names: Sequence[str]
    appearance: UsualAppearance

    def judge(self, check: MaskCheck, fit: UsualFit) -> Suspicion:
        suspicion = max(
            self._by_model(check, fit), self._by_appearance(check), key=lambda each: each.score
        )
        repair = max(check.repairs, key=lambda each: fit.gain(check, each), default=None)
        if repair and fit.gain(check, repair):
            number = int((fit.deficits(check.dices) - fit.deficits(repair.dices)).argmax())
            cause, detail = repair.cause, repair.detail
        elif pairs := self.appearance.swapped_pairs(check.appearance):
            number = pairs[0][0]
            cause, detail = Cause.SWAPPED, describe_swap(self.names, pairs)
        else:
            return suspicion
        name, dice = self.names[number], float(check.dices[number])
        return replace(suspicion, cause=cause, detail=detail, structure=name, fit=dice)

    def _by_model(self, check: MaskCheck, fit: UsualFit) -> Suspicion:
        scores = fit.scores(check)
        number = int(scores.argmax())
        dice, usual = check.dices[number], fit.dice[number]
        detail = f"has a Dice of {dice:.2f} with the model's mask, where {usual:.2f} is usual"
        return self._suspicion(check, number, scores[number], detail)

    def _by_appearance(self, check: MaskCheck) -> Suspicion:
        scores = self.appearance.deviations(check.appearance) / _APPEARANCE_SD
        number, feature = map(int, np.unravel_index(scores.argmax(), scores.shape))
        detail = f"has an unusual {FEATURES[feature]}"
        return self._suspicion(check, number, scores[number, feature], detail)

    def _suspicion(self, check: MaskCheck, number: int, score: float, detail: str) -> Suspicion:
        suspicion = Suspicion(check.index, float(score), check.is_held_out, reader=check.reader)
        if not score:
            return suspicion
        name, dice = self.names[number], float(check.dices[number])
        return replace(suspicion, structure=name, fit=dice, detail=f"{name} {detail}")
