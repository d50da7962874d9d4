"""What would make the endpoints mislead: a poor panel, a copy, repeated cases, rare failures."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import combinations

import numpy as np
from scipy import special

from quorum.agreement.fifth_reader.endpoints import (
    ONE_SIDED_ALPHA,
    CaseVotes,
    Criteria,
    ScoredCases,
    readers_only,
)
from quorum.agreement.votes import Votes
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.tables import Row
from quorum.folders.names import natural_order

# ASSUME: readers who share less than half of their masks, or of their lesions, are no yardstick.
# Neither are just two readers, if one draws twice the size of the other (choice).
MIN_READERS_DICE = 0.5
_MAX_MISSED_SHARE = 0.5
_MAX_SIZE_RATIO = 2.0
# ASSUME: a Dice below 0.7 is poor agreement (Zijdenbos 1994, doi 10.1109/42.363096).
_GOOD_DICE = 0.7
# ASSUME: two masks disagree wholly below an IoU of 0.1 (a hit in nnDetection, arXiv 2106.00817).
_MIN_HIT_DICE = 2 * 0.1 / (1 + 0.1)
# ASSUME: a mask is a copy if it differs from its source by less than this share of what two readers
# differ by (choice; a perfect model differs from the majority of five by about 0.5). That is the
# lower quartile of all pairs, so that a poor reader doesn't raise it.
_COPY_DISTANCE = 0.2
# What happens in more than this share of the cases is named.
_NOTABLE_SHARE = 0.1
# Nobody is accused of copies or of blank files unless chance is this unlikely to explain them.
_STRICT_ALPHA = 0.001
# ASSUME: a structure that is ten times longer than thick is a vessel, not a lesion (choice).
_MAX_LESION_ELONGATION = 10

_OUTLIER_NOTES = {
    "readers": "{} has a Dice of {:.2f} with the other readers, who have {:.2f} with each other",
    "missed": "{} misses {:.0%} of the other readers' lesions, and they miss {:.0%}",
    "invented": "{} adds {:.0%} to the other readers' lesions, and they add {:.0%}",
}


@dataclass(frozen=True)
class Panel:
    """The readers, examined without any model.

    Attributes:
        readers: All who share a case with another.
        outliers: Those who differ so much from the others that a model must also pass without them.
        problem: Why they are no yardstick; None if they are one.
        notes: What else a reviewer should know of them.
    """

    readers: tuple[str, ...]
    outliers: tuple[str, ...]
    problem: str | None
    notes: tuple[str, ...]

    @staticmethod
    def examine(all_cases: Sequence[CaseVotes], criteria: Criteria) -> "Panel":
        """Examine the readers of these cases."""
        cases = readers_only(all_cases)
        num_read = Counter(name for case in cases for name in case.votes.readers)
        readers = sorted(num_read, key=natural_order)
        if not cases:
            return Panel((), (), None, ())

        notes = []
        outliers = []
        num_blank = Counter(name for case in cases for name in _blank_readers(case.votes))
        for name in readers:
            if num_read[name] < len(cases) / 2:
                notes.append(f"{name} annotated only {num_read[name]} of {len(cases)} cases")
            if num_blank[name] > _NOTABLE_SHARE * num_read[name]:
                counts = f"{num_blank[name]} of {num_read[name]} cases"
                notes.append(f"{name} drew nothing in {counts} where other readers did")
                # If nobody stood out, the blanks would be shared in proportion to the cases read.
                share = num_read[name] / num_read.total()
                if _tail(num_blank[name], num_blank.total(), share) < _STRICT_ALPHA:
                    outliers.append(name)

        # The outliers are taken to be the minority.
        while len(rest := [r for r in readers if r not in outliers]) > max(
            2, (len(readers) + 1) // 2
        ):
            if not (outlier := _find_outlier(cases, rest, criteria)):
                break
            outliers.append(outlier[0])
            notes.append(outlier[1])

        dice = float(np.mean([_readers_dice(case.votes) for case in cases]))
        if MIN_READERS_DICE <= dice < _GOOD_DICE:
            notes.append(f"the readers agree poorly, with a mean Dice of {dice:.2f}")
        problem = next(_panel_problems(cases, dice, rest, criteria), None)
        return Panel(tuple(readers), tuple(outliers), problem, tuple(notes))


@dataclass(frozen=True)
class Failures:
    """The cases in which a model's mask disagrees wholly with those of most readers.

    All cases with the model's mask and any voxel count, also those with a single reader.
    `readers_share` is how often a reader fails likewise.
    """

    num_cases: int
    num_failed_cases: int
    num_patients: int
    num_failed_patients: int
    readers_share: float

    @staticmethod
    def count(cases: Sequence[CaseVotes]) -> "Failures":
        """Count them. A case with several runs has failed if any of them has."""
        scored = [case for case in cases if case.votes.models and case.votes.sizes.any()]
        failed = [case for case in scored if _is_apart(case.votes)[-1, :-1].mean() > 0.5]
        of_readers = [
            (_is_apart(case.votes).sum(axis=1) > (len(case.votes.readers) - 1) / 2).mean()
            for case in readers_only(cases)
        ]
        return Failures(
            num_cases=len({case.name for case in scored}),
            num_failed_cases=len({case.name for case in failed}),
            num_patients=len({case.patient for case in scored}),
            num_failed_patients=len({case.patient for case in failed}),
            readers_share=float(np.mean(of_readers or [0.0])),
        )

    @property
    def excess(self) -> float:
        """By what share of the cases the model fails more often than a reader."""
        return self.num_failed_cases / max(self.num_cases, 1) - self.readers_share

    @property
    def upper_bound(self) -> float:
        """The exact bound (Clopper and Pearson 1934) of the share of patients with a failure."""
        num_others = self.num_patients - self.num_failed_patients
        if not num_others:
            return 1.0
        return float(
            special.betaincinv(self.num_failed_patients + 1, num_others, 1 - ONE_SIDED_ALPHA)
        )

    def as_row(self) -> Row:
        """Return them as columns of a table."""
        return {
            "num_scored_cases": self.num_cases,
            "num_failed_cases": self.num_failed_cases,
            "num_scored_patients": self.num_patients,
            "num_failed_patients": self.num_failed_patients,
            "failure_bound": self.upper_bound,
            "readers_failure_share": self.readers_share,
        }


@dataclass(frozen=True)
class Copies:
    """The cases in which a model's mask is a reader's or their consensus, or very nearly.

    Attributes:
        names: Those cases.
        problem: If they are too many for chance, a sentence that names the source.
    """

    names: frozenset[str]
    problem: str | None

    @staticmethod
    def find(cases: Sequence[CaseVotes]) -> "Copies":
        """Find them among testable cases."""
        drawn = [case for case in cases if case.votes.sizes[-1]]
        panels = [case.votes for case in readers_only(drawn)]
        if not panels:
            return Copies(frozenset(), None)
        distances = np.concatenate([1 - _of_pairs(votes) for votes in panels])
        limit = _COPY_DISTANCE * float(np.quantile(distances, 0.25))
        sources = {case.name: _source_of(case.votes, limit) for case in drawn}
        counts = Counter(filter(None, sources.values()))

        # Readers come that close to each other by chance, and a model has more masks to resemble.
        num_readers = np.mean([len(votes.readers) for votes in panels])
        chance = float(np.clip(2 * num_readers * (distances <= limit).mean(), _NOTABLE_SHARE, 0.5))
        problem = None
        if _tail(counts.total(), len(sources), chance) < _STRICT_ALPHA:
            origins = " or ".join(source for source, _ in counts.most_common())
            problem = (
                f"in {counts.total()} of {len(sources)} cases, its mask is a copy of {origins}"
            )
        return Copies(frozenset(name for name, source in sources.items() if source), problem)


def for_structure(
    criteria: Criteria, cases: Sequence[CaseVotes], lesions: Sequence[str]
) -> Criteria:
    """Return criteria without the question of lesions, unless the setting `lesions` asks it."""
    is_named = "all" in lesions or any(case.structure in lesions for case in cases)
    if is_named or ("auto" in lesions and _has_lesions(cases)):
        return criteria
    return replace(criteria, margin_lesions=None)


def is_concordant(votes: Votes) -> bool:
    """Return whether no two masks of a case disagree wholly."""
    return not _is_apart(votes).any()


def repeated_cases(cases: Sequence[CaseVotes]) -> set[str]:
    """Return the cases whose readers' masks repeat another patient's; none if they are rare."""
    panels = readers_only(cases)
    first_patient: dict[bytes, str] = {}
    repeated = set()
    for case in panels:
        fingerprint = case.votes.sizes.tobytes() + case.votes.pair_dice.tobytes()
        if first_patient.setdefault(fingerprint, case.patient) != case.patient:
            repeated.add(case.name)
    return repeated if len(repeated) > _NOTABLE_SHARE * len(panels) else set()


def _has_lesions(cases: Sequence[CaseVotes]) -> bool:
    """Return whether a structure is neither thin like vessels, nor in one piece in every mask."""
    if all(case.votes.num_lesions.max() <= 1 for case in cases):
        return False
    elongations = np.array([case.votes.elongation for case in cases])
    known = elongations[np.isfinite(elongations)]
    return len(known) > 0 and bool(np.median(known) <= _MAX_LESION_ELONGATION)


def _panel_problems(
    cases: Sequence[CaseVotes], dice: float, trusted: Sequence[str], criteria: Criteria
) -> Iterator[str]:
    """Yield why readers with this mean Dice are no yardstick. `trusted` are the non-outliers."""
    if dice < MIN_READERS_DICE:
        yield f"the readers agree too little to be a yardstick, with a mean Dice of {dice:.2f}"
    if len(trusted) < 2:
        yield "without the reader who left masks empty, there are no two readers to compare"

    by_pair = defaultdict(list)
    for votes in (case.votes for case in cases):
        for (a, first), (b, second) in combinations(enumerate(votes.readers), 2):
            if votes.sizes[[a, b]].all():
                by_pair[first, second].append(
                    (votes.pair_dice[a, b], votes.sizes[a] / votes.sizes[b])
                )
    for (first, second), values in by_pair.items():
        dices, ratios = np.transpose(values)
        num_equal = int((dices == 1).sum())
        if num_equal > len(cases) * _NOTABLE_SHARE and num_equal > len(dices) / 2:
            counts = f"{num_equal} of {len(dices)} cases"
            yield f"{first} and {second} have identical masks in {counts}, so they are one reader"
        ratio = np.exp(abs(np.median(np.log(ratios))))
        if len(by_pair) == 1 and ratio > _MAX_SIZE_RATIO:
            yield f"the sizes of {first} and {second} differ by a factor of {ratio:.1f}"

    if criteria.margin_lesions is not None:
        num_lesions = sum(case.votes.num_lesions.mean() for case in cases)
        num_missed = sum(_mean_missed(case.votes) for case in cases)
        if num_missed > _MAX_MISSED_SHARE * num_lesions:
            yield "the readers miss most of each other's lesions, so they are no yardstick"


def _find_outlier(
    cases: Sequence[CaseVotes], readers: Sequence[str], criteria: Criteria
) -> tuple[str, str] | None:
    """Return the reader who is most clearly inferior to the others, with a sentence; or None."""
    findings = []
    for name in readers:
        others = [reader for reader in readers if reader != name]
        scored = ScoredCases.of((case.select(others, [name]) for case in cases), criteria.ties)
        for result in scored.estimate(criteria):
            if result.answer == "inferior" and result.endpoint in _OUTLIER_NOTES:
                note = _OUTLIER_NOTES[result.endpoint].format(name, result.model, result.reader)
                findings.append((result.advantage.value / result.margin, name, note))
    return min(findings)[1:] if findings else None


def _source_of(votes: Votes, limit: float) -> str | None:
    """Return what the model's mask is a copy of, to within 1 - Dice of `limit`; or None."""
    drawn = votes.patterns[:, :-1]
    distances = 1 - votes.pair_dice[-1, :-1]
    if distances.min() <= limit:
        return f"{votes.readers[distances.argmin()]}'s"
    levels = drawn.sum(axis=1, keepdims=True) > np.arange(len(votes.readers))
    # Any other consensus, such as STAPLE, decides each voxel by its readers' votes alone.
    follows_votes = drawn.any(axis=1).all() and len(np.unique(drawn, axis=0)) == len(drawn)
    if follows_votes or 1 - votes.dice_with(levels)[-1].max() <= limit:
        return "the readers' consensus"
    return None


def _blank_readers(votes: Votes) -> list[str]:
    """Return the readers whose mask is empty, if at least half of the others drew something."""
    is_empty = votes.sizes == 0
    if 2 * (~is_empty).sum() < len(is_empty) - 1:
        return []
    return [name for name, empty in zip(votes.readers, is_empty, strict=True) if empty]


def _of_pairs(votes: Votes) -> FloatArray:
    """Return the Dice of each pair of readers of whom at least one drew something."""
    first, second = np.triu_indices(len(votes.readers), 1)
    return votes.pair_dice[first, second][votes.sizes[first] + votes.sizes[second] > 0]


def _readers_dice(votes: Votes) -> float:
    return float(_of_pairs(votes).mean())


def _mean_missed(votes: Votes) -> float:
    num_readers = len(votes.readers)
    return float(votes.num_missed.sum() / (num_readers * (num_readers - 1)))


def _is_apart(votes: Votes) -> BoolArray:
    return votes.pair_dice < _MIN_HIT_DICE


def _tail(num_events: int, num_trials: int, chance: float) -> float:
    """Return the binomial probability of at least so many events."""
    return float(special.bdtrc(num_events - 1, num_trials, chance))
