"""Checks for misleading endpoints: poor readers, copied masks, duplicate cases, rare failures."""

import functools
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np
import pandas as pd
from scipy import special

from quorum.agreement.fifth_reader.endpoints import (
    CaseVotes,
    Criteria,
    ScoredCases,
    readers_only,
)
from quorum.agreement.votes import Votes
from quorum.core.arrays import BoolArray
from quorum.core.tables import Row
from quorum.images.lesions import MAX_LESION_ELONGATION
from quorum.metrics.failures import Failures
from quorum.names.files import natural_order
from quorum.pages.formatting import format_count

# ASSUME: readers who share less than half of their masks or lesions can't be a reference.
# Neither can just two readers, if one draws twice the size of the other (choice).
MIN_READERS_DICE = 0.5
_MAX_MISSED_SHARE = 0.5
_MAX_SIZE_RATIO = 2.0
# ASSUME: a Dice below 0.7 is poor agreement (Zijdenbos 1994, doi 10.1109/42.363096).
_GOOD_DICE = 0.7
# ASSUME: two masks barely overlap below an IoU of 0.1 (a hit in nnDetection, arXiv 2106.00817).
_MIN_HIT_DICE = 2 * 0.1 / (1 + 0.1)
# ASSUME: two masks are nearly identical from this Dice on (choice: between the 0.990 of a simulated
# accurate model with a steady reader, and the 0.994 of a reader who retouched another's masks).
_NEARLY_IDENTICAL_DICE = 0.992
# Masks aren't independent if they are nearly identical in most cases, or identical in this share.
_MAX_IDENTICAL_SHARE = 0.25
# What happens in more than this share of the cases is named.
_NOTABLE_SHARE = 0.1
# The significance level at which a reader with many empty masks counts as an outlier.
_STRICT_ALPHA = 0.001
# An organ has one connected component, or two if it is paired.
_MAX_ORGAN_COMPONENTS = 2

_OUTLIER_NOTES = {
    "readers": "{} has a Dice of {:.2f} with the other readers, who have {:.2f} with each other",
    "f1": "{} has an F1 of {:.2f} with the other readers, who have {:.2f} with each other",
    "missed": "{} misses {:.0%} of the other readers' lesions, and they miss {:.0%}",
    "invented": "{} adds {:.0%} to the other readers' lesions, and they add {:.0%}",
}


@dataclass(frozen=True)
class ReaderDiagnostics:
    """The readers, examined without any model.

    Attributes:
        readers: All who share a case with another.
        outliers: Those who differ so much from the others that a model must also pass without them.
        problem: Why they can't serve as a reference; None if they can.
        notes: What else a reviewer should know of them.
    """

    readers: tuple[str, ...]
    outliers: tuple[str, ...]
    problem: str | None
    notes: tuple[str, ...]

    @staticmethod
    def examine(all_cases: Sequence[CaseVotes], criteria: Criteria) -> ReaderDiagnostics:
        """Examine the readers of these cases."""
        cases = readers_only(all_cases)
        num_read = Counter(name for case in cases for name in case.votes.readers)
        readers = sorted(num_read, key=natural_order)
        if not cases:
            return ReaderDiagnostics((), (), None, ())

        notes = []
        outliers = []
        num_blank = Counter(
            name for case in cases for name in _readers_with_empty_masks(case.votes)
        )
        for name in readers:
            if num_read[name] < len(cases) / 2:
                notes.append(f"{name} annotated only {num_read[name]} of {len(cases)} cases")
            if num_blank[name] > _NOTABLE_SHARE * num_read[name]:
                counts = f"{num_blank[name]} of {num_read[name]} cases"
                notes.append(f"{name} has an empty mask in {counts} where others don't")
                # If nobody stood out, the blanks would be shared in proportion to the cases read.
                share = num_read[name] / num_read.total()
                if _binomial_tail(num_blank[name], num_blank.total(), share) < _STRICT_ALPHA:
                    outliers.append(name)

        # Cached, because the searches for outliers and for copies mostly need the same roles.
        @functools.cache
        def as_models(*names: str) -> dict[str, list[CaseVotes]]:
            return {name: _as_model(cases, name, names) for name in names}

        # The outliers are taken to be the minority.
        while len(rest := [r for r in readers if r not in outliers]) > max(
            2, (len(readers) + 1) // 2
        ):
            if not (outlier := _find_outlier(as_models(*rest), criteria)):
                break
            outliers.append(outlier[0])
            notes.append(outlier[1])

        dice = float(np.mean([_readers_score(case.votes, criteria) for case in cases]))
        if MIN_READERS_DICE <= dice < _GOOD_DICE:
            notes.append(
                f"the readers agree poorly, with a mean {criteria.pair_score} of {dice:.2f}"
            )
        problem = next(_panel_problems(cases, dice, as_models(*readers), rest, criteria), None)
        return ReaderDiagnostics(tuple(readers), tuple(outliers), problem, tuple(notes))


@dataclass(frozen=True)
class FailedCases:
    """The cases in which a model's mask barely overlaps those of most readers.

    All cases with the model's mask and any voxel count, also those with a single reader.
    `readers_share` is how often a reader fails likewise.
    """

    num_cases: int
    num_failed_cases: int
    num_patients: int
    num_failed_patients: int
    readers_share: float

    @staticmethod
    def count(cases: Sequence[CaseVotes]) -> FailedCases:
        """Count them, in the worst of any runs."""
        scored = [case for case in cases if case.votes.models and case.votes.sizes.any()]
        masks = pd.DataFrame(
            [(case.name, case.patient, case.fold, case.seed) for case in scored],
            columns=["sample_id", "patient_id", "fold", "seed"],
        )
        masks["has_failed"] = [_is_apart(case.votes)[-1, :-1].mean() > 0.5 for case in scored]
        by_case, by_patient = Failures.count(masks, by="sample_id"), Failures.count(masks)
        of_readers = [
            (_is_apart(case.votes).sum(axis=1) > (len(case.votes.readers) - 1) / 2).mean()
            for case in readers_only(cases)
        ]
        return FailedCases(
            num_cases=by_case.num_patients,
            num_failed_cases=by_case.num_failed,
            num_patients=by_patient.num_patients,
            num_failed_patients=by_patient.num_failed,
            readers_share=float(np.mean(of_readers or [0.0])),
        )

    @property
    def excess(self) -> float:
        """By what share of the cases the model fails more often than a reader."""
        return self.num_failed_cases / max(self.num_cases, 1) - self.readers_share

    def as_row(self) -> Row:
        """Return them as columns of a table."""
        return {
            "num_scored_cases": self.num_cases,
            "num_failed_cases": self.num_failed_cases,
            "num_scored_patients": self.num_patients,
            **Failures(self.num_failed_patients, self.num_patients).as_row(),
            "readers_failure_share": self.readers_share,
        }


@dataclass(frozen=True)
class CopiedMasks:
    """The cases in which a mask is nearly identical to a reader's, or to the readers' consensus.

    Attributes:
        names: Those cases.
        problem: If the masks aren't independent, a sentence that names their source.
    """

    names: frozenset[str]
    problem: str | None

    @staticmethod
    def find(cases: Sequence[CaseVotes], owner: str = "its") -> CopiedMasks:
        """Find them for the model of each case, which may be a reader in that role.

        `owner` is how the sentence says whose masks they are.
        """
        nonempty = [
            case
            for case in cases
            if case.votes.readers and case.votes.models and case.votes.sizes[-1]
        ]
        closest = {case.name: _closest_source(case.votes) for case in nonempty}
        copied = {
            name: source
            for name, (source, dice) in closest.items()
            if dice >= _NEARLY_IDENTICAL_DICE
        }
        num_identical = sum(dice == 1 for _, dice in closest.values())
        is_systematic = len(copied) > len(
            closest
        ) / 2 or num_identical > _MAX_IDENTICAL_SHARE * len(closest)
        problem = None
        if is_systematic and len(copied) > _NOTABLE_SHARE * len({case.name for case in cases}):
            sources = " or ".join(source for source, _ in Counter(copied.values()).most_common())
            problem = (
                f"in {len(copied)} of {len(closest)} cases, {owner} mask is nearly identical to "
                f"{sources}, so they aren't independent"
            )
        return CopiedMasks(frozenset(copied), problem)


def for_structure(
    criteria: Criteria, cases: Sequence[CaseVotes], *, is_located: bool = False
) -> Criteria:
    """Return criteria that ask about lesions or about the boundary, by the setting `lesions`.

    With `auto`, both are asked if the readers' masks could be those of an organ or of lesions.
    Neither is asked if the model was told where each lesion is. Objects have other questions.
    """
    if criteria.objects_iou:
        return criteria
    if is_located:
        return replace(criteria, margin_lesions=None, margin_boundary=None)
    if "all" in criteria.lesions or any(case.structure in criteria.lesions for case in cases):
        return replace(criteria, margin_boundary=None)
    if "auto" not in criteria.lesions or not _may_be_lesions(cases):
        return replace(criteria, margin_lesions=None)
    return criteria if _may_be_an_organ(cases) else replace(criteria, margin_boundary=None)


def false_positive_structures(cases: Sequence[CaseVotes], model: str) -> str | None:
    """Return why a model can't pass if it predicts structures that no reader labelled; else None.

    `cases` are those of all structures. Specks don't count.
    """
    in_use = {case.structure for case in cases if case.select(case.votes.readers).votes.sizes.any()}
    counts = Counter(
        case.structure
        for case in cases
        if case.structure not in in_use and case.select((), [model]).votes.num_lesions.any()
    )
    if not counts:
        return None
    listed = " and ".join(
        f"{structure} in {format_count(count, 'case')}" for structure, count in counts.items()
    )
    return f"it predicts structures that no reader labelled: {listed}"


def ignored_specks(cases: Sequence[CaseVotes]) -> str | None:
    """Return a note if many components of testable cases are too small for lesions; else None."""
    of_model = sum(case.votes.num_specks[-1] for case in cases)
    of_reader = sum(case.votes.num_specks[:-1].mean() for case in cases)
    num_lesions = sum(case.votes.num_lesions[:-1].mean() for case in cases)
    if max(of_model, of_reader) <= _NOTABLE_SHARE * num_lesions:
        return None
    return (
        f"components below the minimum lesion size (min_lesion_mm) don't count as lesions: "
        f"{of_model:.0f} of the model's, and {of_reader:.0f} of a reader's"
    )


def is_concordant(votes: Votes) -> bool:
    """Return whether no two masks of a case disagree completely."""
    return not _is_apart(votes).any()


def duplicate_cases(cases: Sequence[CaseVotes]) -> set[str]:
    """Return the cases whose readers' masks duplicate another patient's; none if they are rare."""
    panels = readers_only(cases)
    first_patient: dict[bytes, str] = {}
    repeated = set()
    for case in panels:
        fingerprint = case.votes.sizes.tobytes() + case.votes.pair_dice.tobytes()
        if first_patient.setdefault(fingerprint, case.patient) != case.patient:
            repeated.add(case.name)
    return repeated if len(repeated) > _NOTABLE_SHARE * len(panels) else set()


def _may_be_lesions(cases: Sequence[CaseVotes]) -> bool:
    """Return whether a structure is neither thin like vessels, nor one component in every mask."""
    if all(case.votes.num_lesions.max() <= 1 for case in cases):
        return False
    elongations = np.array([case.votes.elongation for case in cases])
    known = elongations[np.isfinite(elongations)]
    return len(known) > 0 and bool(np.median(known) <= MAX_LESION_ELONGATION)


def _may_be_an_organ(cases: Sequence[CaseVotes]) -> bool:
    """Return whether the readers rarely draw more connected components than an organ has."""
    counts = np.concatenate([case.votes.num_lesions[: len(case.votes.readers)] for case in cases])
    return bool((counts > _MAX_ORGAN_COMPONENTS).sum() <= _NOTABLE_SHARE * np.count_nonzero(counts))


def _panel_problems(
    cases: Sequence[CaseVotes],
    dice: float,
    as_models: Mapping[str, Sequence[CaseVotes]],
    trusted: Sequence[str],
    criteria: Criteria,
) -> Iterator[str]:
    """Yield why readers with this mean Dice, or F1 of objects, can't serve as a reference.

    `as_models` has the cases with each reader `_as_model`. `trusted` are the non-outliers.
    """
    readers = list(as_models)
    if dice < MIN_READERS_DICE:
        score = f"a mean {criteria.pair_score} of {dice:.2f}"
        yield f"the readers agree too little to be a reference, with {score}"
    if len(trusted) < 2:
        yield "without the reader who left masks empty, there are no two readers to compare"

    for name, as_model in as_models.items():
        if problem := CopiedMasks.find(as_model, f"{name}'s").problem:
            yield problem

    both_nonempty = [case for case in cases if case.votes.sizes.all()]
    if len(readers) == 2 and both_nonempty:
        pairs = [case.select(readers).votes for case in both_nonempty]
        sizes = [votes.num_lesions if criteria.objects_iou else votes.sizes for votes in pairs]
        ratio = np.exp(abs(np.median(np.diff(np.log(sizes)))))
        if ratio > _MAX_SIZE_RATIO:
            what = "counts" if criteria.objects_iou else "sizes of the masks"
            yield f"the {what} of {' and '.join(readers)} differ by a factor of {ratio:.1f}"

    if criteria.margin_lesions is not None:
        num_lesions = sum(case.votes.num_lesions.mean() for case in cases)
        num_missed = sum(_mean_missed(case.votes) for case in cases)
        if num_missed > _MAX_MISSED_SHARE * num_lesions:
            yield "the readers miss most of each other's lesions, so they can't be a reference"


def _find_outlier(
    as_models: Mapping[str, Sequence[CaseVotes]], criteria: Criteria
) -> tuple[str, str] | None:
    """Return the reader who is most clearly inferior to the others, with a sentence; or None.

    `as_models` has the cases with each reader `_as_model`.
    """
    # No reader is an outlier by the boundary, so its intervals aren't needed.
    criteria = replace(criteria, margin_boundary=None)
    outliers = []
    for name, as_model in as_models.items():
        scored = ScoredCases.of(as_model)
        for result in scored.estimate(criteria):
            if result.answer == "inferior" and result.endpoint in _OUTLIER_NOTES:
                note = _OUTLIER_NOTES[result.endpoint].format(name, result.model, result.reader)
                outliers.append((result.advantage.value / result.margin, name, note))
    return min(outliers)[1:] if outliers else None


def _as_model(cases: Sequence[CaseVotes], name: str, readers: Sequence[str]) -> list[CaseVotes]:
    """Return the cases with one of the readers in the role of the model."""
    others = [reader for reader in readers if reader != name]
    return [case.select(others, [name]) for case in cases]


def _closest_source(votes: Votes) -> tuple[str, float]:
    """Return the reader's mask or consensus that the model's resembles most, and their Dice."""
    with_readers = votes.pair_dice[-1, :-1]
    if with_readers.max() >= _NEARLY_IDENTICAL_DICE:
        return f"{votes.readers[with_readers.argmax()]}'s", float(with_readers.max())
    reader_votes, is_inside = votes.patterns[:, :-1], votes.patterns[:, -1]
    # A vote or STAPLE decides each voxel by its readers' votes alone. A consensus that uses
    # distances, as `shape` and ties between labels do, was compared with the model's mask itself.
    inside = set(map(bytes, reader_votes[is_inside]))
    outside = {bytes(len(votes.readers)), *map(bytes, reader_votes[~is_inside])}
    levels = reader_votes.sum(axis=1, keepdims=True) > np.arange(len(votes.readers))
    dice = 1.0 if inside.isdisjoint(outside) else votes.dice_with(levels)[-1].max()
    return "the readers' consensus", max(dice, votes.consensus_dice[-1])


def _readers_with_empty_masks(votes: Votes) -> list[str]:
    """Return the readers whose mask is empty, if at least half of the others drew something."""
    is_empty = votes.sizes == 0
    if 2 * (~is_empty).sum() < len(is_empty) - 1:
        return []
    return [name for name, empty in zip(votes.readers, is_empty, strict=True) if empty]


def _readers_score(votes: Votes, criteria: Criteria) -> float:
    """Return the mean score over the pairs of readers, except those with two empty masks."""
    first, second = np.triu_indices(len(votes.readers), 1)
    has_voxels = votes.sizes[first] + votes.sizes[second] > 0
    return float(criteria.pair_scores(votes)[first, second][has_voxels].mean())


def _mean_missed(votes: Votes) -> float:
    num_readers = len(votes.readers)
    return float(votes.num_missed.sum() / (num_readers * (num_readers - 1)))


def _is_apart(votes: Votes) -> BoolArray:
    return votes.pair_dice < _MIN_HIT_DICE


def _binomial_tail(num_events: int, num_trials: int, chance: float) -> float:
    """Return the binomial probability of at least so many events."""
    return float(special.bdtrc(num_events - 1, num_trials, chance))
