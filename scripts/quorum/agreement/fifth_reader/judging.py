"""The verdict on a model for one structure, in `quorum compare` and in the pipeline alike."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from quorum.agreement.fifth_reader.endpoints import (
    ONE_SIDED_ALPHA,
    CaseVotes,
    Criteria,
    EndpointResult,
    ScoredCases,
    Verdict,
    combine,
    is_testable,
)
from quorum.agreement.fifth_reader.safeguards import (
    CopiedMasks,
    FailedCases,
    ReaderDiagnostics,
    duplicate_cases,
    ignored_specks,
    is_concordant,
)
from quorum.agreement.fifth_reader.wording import ANSWERS, NOTE_SEPARATOR
from quorum.core.tables import Row
from quorum.pages.formatting import format_count

_THIRDS = ("smallest third", "middle third", "largest third")


@dataclass(frozen=True)
class Analysis:
    """The test, repeated on a part of the data.

    Attributes:
        label: Which part, such as `without ann`.
        kind: It decides when the analysis prevents a pass. One that is `required` must pass. For
            `reader` and `cases`, which lose power by leaving some out, no estimate may be beyond
            its margin. In a `subgroup`, the model may not be clearly inferior.
        results: Its endpoints.
    """

    label: str
    kind: Literal["required", "reader", "cases", "subgroup"]
    results: list[EndpointResult]

    @property
    def verdict(self) -> Verdict:
        """The verdict that follows from its confidence intervals."""
        return combine(result.answer for result in self.results)

    @property
    def is_beyond_margin(self) -> bool:
        """Whether any estimate is worse than its margin allows."""
        return any(result.is_beyond_margin for result in self.results)

    def objection(self) -> str | None:
        """Return why a sensitivity analysis prevents a pass; None if it doesn't."""
        if self.kind == "required" and self.verdict != "not_inferior":
            outcome = "can't be tested" if self.verdict == "none" else f"is {ANSWERS[self.verdict]}"
            return f"{self.label}, it {outcome}"
        if self.is_beyond_margin:
            return f"{self.label}, it is worse than the margin allows"
        return None


@dataclass(frozen=True)
class _Subgroups:
    """The test in each subgroup, however small.

    Attributes:
        analyses: One per subgroup.
        objection: It names those in which the model is clearly inferior; None if there are none.
        notes: They name the others that are beyond a margin, or have nothing to test.
    """

    analyses: list[Analysis]
    objection: str | None
    notes: list[str]

    @staticmethod
    def test(
        subgroups: Mapping[str, Collection[str]], scored: ScoredCases, criteria: Criteria
    ) -> _Subgroups:
        """Test each subgroup, given by the names of its cases."""
        margins = criteria.margins.items()
        # Bonferroni's correction: among many subgroups, one looks bad by chance.
        alpha = ONE_SIDED_ALPHA / (len(subgroups) * len(margins))
        analyses = []
        inferior, doubtful, untested = [], [], []
        for label, names in subgroups.items():
            part = scored.only(names)
            analyses.append(Analysis(label, "subgroup", part.estimate(criteria)))
            if part.names.empty:
                untested.append(label)
            elif any(part.p_inferior(name, margin, scored) < alpha for name, margin in margins):
                inferior.append(label)
            elif analyses[-1].is_beyond_margin:
                doubtful.append(label)
        notes = []
        if doubtful:
            notes.append(f"it is beyond a margin, perhaps by chance, in {_subgroups(doubtful)}")
        if untested:
            notes.append(f"no case could be tested in {_subgroups(untested)}")
        objection = f"it is inferior in {_subgroups(inferior)}" if inferior else None
        return _Subgroups(analyses, objection, notes)


@dataclass(frozen=True)
class Judgement:
    """A verdict with its evidence.

    Attributes:
        results: The endpoints that apply.
        analyses: The sensitivity analyses and subgroups.
        shared: The columns that all endpoints share: the verdict, its reasons, and counts.
    """

    results: list[EndpointResult]
    analyses: list[Analysis]
    shared: Row

    def rows(self) -> list[Row]:
        """Return a row per endpoint. Without a verdict, no endpoint has an answer either."""
        withheld: Row = {"answer": "none"} if self.shared["verdict"] == "none" else {}
        return [result.as_row() | self.shared | withheld for result in self.results]

    def analysis_rows(self) -> list[Row]:
        """Return a row per analysis and endpoint."""
        return [
            result.as_row() | {"analysis": analysis.label}
            for analysis in self.analyses
            for result in analysis.results
            if result.advantage.num_samples
        ]


def judge(
    cases: Sequence[CaseVotes],
    criteria: Criteria,
    subgroups: Mapping[str, Collection[str]] | None = None,
    obstacle: str | None = None,
    objection: str | None = None,
) -> Judgement:
    """Test a model as one more reader.

    Args:
        cases: All that any reader annotated, each with this model's mask or with none.
        criteria: The margins and intervals.
        subgroups: By a subgroup's label, the names of its cases. Thirds by size are added.
        obstacle: A reason outside the masks why there can be no verdict.
        objection: A reason outside this structure why the model can't pass.
    """
    testable = [case for case in cases if is_testable(case.votes)]
    scored = ScoredCases.of(testable)
    results = scored.estimate(criteria)
    panel = ReaderDiagnostics.examine(cases, criteria)
    copied = CopiedMasks.find(testable)
    failures = FailedCases.count(cases)
    analyses = list(_sensitivity_analyses(testable, scored, panel, copied, criteria))
    by_subgroup = _Subgroups.test({**_size_thirds(testable), **(subgroups or {})}, scored, criteria)

    by_intervals = combine(result.answer for result in results)
    num_annotated = len({case.name for case in cases})
    num_missing = len({case.name for case in cases if not case.votes.models})
    missing = f"it has no usable mask for {num_missing} of {num_annotated} cases"
    num_patients = results[0].advantage.num_patients
    too_few = (
        f"the model and at least two readers segmented {format_count(num_patients, 'patient')}, "
        f"and a verdict needs {criteria.min_patients}"
    )
    reasons = [
        obstacle,
        copied.problem,
        panel.problem,
        # Masks that are missing can't make up for those that are inferior.
        missing if num_missing and by_intervals != "inferior" else None,
        too_few if num_patients < criteria.min_patients else None,
    ]
    notes = [reason for reason in reasons if reason]
    if by_intervals == "none" and not notes:
        notes.append("one of the endpoints has no value")
    no_verdict_reason = notes.pop(0) if notes else None
    verdict: Verdict = "none" if no_verdict_reason else by_intervals
    if num_missing and by_intervals == "inferior":
        notes.append(missing)
    notes += panel.notes
    ignores_specks = criteria.margin_lesions or criteria.margin_boundary
    if ignores_specks and (specks := ignored_specks(testable)):
        notes.append(specks)
    if criteria.objects_iou:
        notes.append(f"this test matches objects at an IoU of at least {criteria.objects_iou:g}")

    no_pass_reason = None
    if verdict in ("not_inferior", "inconclusive"):
        objections = [
            objection,
            _failure_objection(failures, criteria),
            _single_reader_objection(cases, results, criteria),
            *(analysis.objection() for analysis in analyses if verdict == "not_inferior"),
            by_subgroup.objection,
        ]
        raised = [reason for reason in objections if reason]
        if raised and verdict == "not_inferior":
            verdict = "inconclusive"
            no_pass_reason = raised.pop(0)
        notes += raised + by_subgroup.notes
    if verdict != "none" or panel.outliers:
        notes += _deciding_readers(analyses, by_intervals)

    shared: Row = {
        "verdict": verdict,
        "no_verdict_reason": no_verdict_reason,
        "no_pass_reason": no_pass_reason,
        "notes": NOTE_SEPARATOR.join(notes) or None,
        "num_readers": len({name for case in testable for name in case.votes.readers}),
        "num_annotated_cases": num_annotated,
        "num_missing_cases": num_missing,
        **failures.as_row(),
    }
    return Judgement(results, analyses + by_subgroup.analyses, shared)


def _sensitivity_analyses(
    cases: Sequence[CaseVotes],
    scored: ScoredCases,
    panel: ReaderDiagnostics,
    copied: CopiedMasks,
    criteria: Criteria,
) -> Iterator[Analysis]:
    """Repeat the test without readers or cases that could bias it. All `cases` are testable."""

    def without_readers(names: Collection[str]) -> list[EndpointResult]:
        rest = [name for name in panel.readers if name not in names]
        selected = (case.select(rest, case.votes.models) for case in cases)
        return ScoredCases.of(selected).estimate(criteria)

    def without_cases(names: Collection[str]) -> list[EndpointResult]:
        return scored.only(scored.names.difference(list(names))).estimate(criteria)

    if panel.outliers:
        label = f"without {' and '.join(panel.outliers)}"
        yield Analysis(label, "required", without_readers(panel.outliers))
    if len(panel.readers) > 2:
        for name in panel.readers:
            if (name,) != panel.outliers:
                yield Analysis(f"without {name}", "reader", without_readers([name]))
    if repeated := duplicate_cases(cases):
        label = f"without the {len(repeated)} cases whose masks duplicate another patient's"
        yield Analysis(label, "required", without_cases(repeated))
    # The model's own failures go too, so that a model as good as a reader loses nothing by this.
    if discordant := {case.name for case in cases if not is_concordant(case.votes)}:
        label = "without the cases in which two masks barely overlap"
        yield Analysis(label, "cases", without_cases(discordant))
    if copied.names:
        label = "without the cases in which its mask is nearly a reader's or their consensus"
        yield Analysis(label, "cases", without_cases(copied.names))


def _size_thirds(cases: Sequence[CaseVotes]) -> dict[str, list[str]]:
    """Divide cases by the mean size of all masks. The readers' alone would bias the comparison."""
    sizes = {case.name: case.votes.sizes.mean() * case.votes.voxel_mm3 for case in cases}
    thirds = np.array_split(sorted(sizes, key=sizes.__getitem__), len(_THIRDS))
    return {f"size: {name}": third.tolist() for name, third in zip(_THIRDS, thirds, strict=True)}


def _subgroups(labels: Sequence[str]) -> str:
    return f"the subgroup{'s' if len(labels) > 1 else ''} {'; '.join(labels)}"


def _failure_objection(failures: FailedCases, criteria: Criteria) -> str | None:
    """Object if failures alone cost more than the margin, whatever the other cases gain."""
    if failures.excess <= criteria.margin_dice:
        return None
    counts = f"{failures.num_failed_cases} of {failures.num_cases} cases"
    return f"it fails completely in {counts}, which is more often than a reader does"


def _single_reader_objection(
    cases: Sequence[CaseVotes], results: Sequence[EndpointResult], criteria: Criteria
) -> str | None:
    """Object if the cases with one reader would pull `readers` or `f1` beyond its margin."""
    (paired,) = (result for result in results if result.endpoint in ("readers", "f1"))
    dice_by_case = {
        case.name: criteria.pair_scores(case.votes)[0, 1]
        for case in cases
        if len(case.votes.readers) == 1 and case.votes.models and case.votes.sizes.any()
    }
    dices = np.array(list(dice_by_case.values()))
    num_paired = paired.advantage.num_samples
    total = num_paired * paired.advantage.value + (dices - paired.reader).sum()
    if not len(dices) or total / (num_paired + len(dices)) >= -paired.margin:
        return None
    score = f"its {criteria.pair_score} is only {dices.mean():.2f}"
    return f"in the {len(dices)} cases with a single reader, {score}"


def _deciding_readers(analyses: Sequence[Analysis], verdict: Verdict) -> list[str]:
    """Return how the intervals' answer changes without a reader, or that it doesn't."""
    tested = [
        analysis
        for analysis in analyses
        if analysis.kind in ("reader", "required") and analysis.verdict != "none"
    ]
    changes = [
        f"{analysis.label}, the intervals would say: {ANSWERS[analysis.verdict]}"
        for analysis in tested
        if analysis.verdict != verdict
    ]
    if changes or not any(analysis.kind == "reader" for analysis in tested):
        return changes
    return ["no single reader decides the result"]
