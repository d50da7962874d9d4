"""A verdict in sentences, for the console, the page, the report and the draft of a paper."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import NamedTuple

from markupsafe import Markup

from quorum.agreement.fifth_reader.endpoints import (
    OBJECT_QUESTIONS,
    QUESTIONS,
    SCORE_ENDPOINTS,
    combine,
)
from quorum.core.many_structures import name_structures
from quorum.metrics.failures import Failures
from quorum.pages.failures import describe_failures
from quorum.pages.formatting import (
    NO_BREAK_SPACE,
    Record,
    capitalize,
    enough_digits,
    format_count,
    format_number,
)
from quorum.pages.templating import render_fragment

ANSWERS = {
    "not_inferior": "not inferior",
    "inferior": "inferior",
    "inconclusive": "inconclusive",
    "none": "no answer",
}

ENDPOINT_LABELS = {
    "others": "Dice with the majority",
    "readers": "Dice with single readers",
    "volume": "Size error",
    "missed": "Lesions missed",
    "invented": "False-positive lesions",
    "hd95": "HD95",
    "hausdorff": "Hausdorff distance",
    "f1": "F1 with single readers",
    "count": "Relative count error",
}

NOTE_SEPARATOR = " | "
"""What stands between two sentences in the column `notes`."""

_DISTANCES = [endpoint for endpoint, question in QUESTIONS.items() if question == "boundary"]
_USUAL_POWER = 0.8
_NUMBER_WORDS = dict(enumerate(("two", "three", "four", "five", "six", "seven", "eight"), start=2))


class FifthReaderAnswer(NamedTuple):
    """A question, with the code of its answer and a sentence per endpoint."""

    question: str
    verdict: str
    evidence: list[str]

    @property
    def heading(self) -> str:
        """The question, and its answer if it has one."""
        question = capitalize(self.question)
        return question if self.verdict == "none" else f"{question}: {ANSWERS[self.verdict]}"


@dataclass(frozen=True)
class Statement:
    """The verdict on one model and structure, in sentences.

    Attributes:
        verdict: Its code.
        headline: The verdict, in a sentence.
        answers: Those to the questions that apply.
        remarks: The count of cases, the rate of failures that a pass allows, and the notes.
        lacks_patients: Whether more patients could settle it.
    """

    verdict: str
    headline: str
    answers: list[FifthReaderAnswer]
    remarks: list[str]
    lacks_patients: bool

    @staticmethod
    def of(model: str, rows: Sequence[Record]) -> Statement:
        """Word a test's rows of the table `fifth_reader`, one per endpoint."""
        first = rows[0]
        answers = []
        for question, group in groupby(rows, lambda row: row["question"]):
            measured = [row for row in group if row["difference"] is not None]
            if measured:
                verdict = combine(row["answer"] for row in measured)
                answers.append(
                    FifthReaderAnswer(question, verdict, [_evidence(row) for row in measured])
                )
        notes = first["notes"].split(NOTE_SEPARATOR) if first["notes"] else []
        remarks = [*_counts(rows), *(f"Note: {note}." for note in notes)]
        lacks_patients = first["verdict"] == "inconclusive" and not first["no_pass_reason"]
        return Statement(first["verdict"], _headline(model, rows), answers, remarks, lacks_patients)

    @staticmethod
    def by_structure(model: str, rows: Sequence[Record]) -> dict[str, Statement]:
        """Word a model's rows for any number of structures."""
        groups = groupby(rows, lambda row: row["structure"])
        return {structure: Statement.of(model, list(group)) for structure, group in groups}

    def html(self) -> Markup:
        """Return it for a page."""
        return render_fragment("verdict.html.j2", statement=self)

    def paragraph(self) -> str:
        """Return it for a paper."""
        answers = [f"{answer.heading}. {' '.join(answer.evidence)}" for answer in self.answers]
        return " ".join([self.headline, *answers, *self.remarks])

    def lines(self) -> list[str]:
        """Return it for a console."""
        lines = [self.headline]
        for answer in self.answers:
            lines += [f"  {answer.heading}", *(f"    {line}" for line in answer.evidence)]
        return lines + [f"  {remark}" for remark in self.remarks]


def summarize_verdicts(model: str, rows: Sequence[Record]) -> str:
    """Return a sentence on a model, from its rows of `fifth_reader` for all structures."""
    verdicts = {row.get("structure", ""): row["verdict"] for row in rows}
    if len(verdicts) <= 1:
        return _headline(model, rows)
    names = {code: [name for name in verdicts if verdicts[name] == code] for code in ANSWERS}
    num_passed = len(names.pop("not_inferior"))
    if num_passed == len(verdicts):
        worst = max(map(_failures, rows), key=lambda failures: failures.upper_limit)
        return (
            f"{model} is not inferior to these readers on any of the {num_passed} structures. "
            + describe_failures(worst, subject="On the worst of them, it")
        )
    labels = {"inferior": "Inferior", "inconclusive": "Inconclusive", "none": "No verdict"}
    rest = [f"{labels[code]}: {name_structures(group)}." for code, group in names.items() if group]
    return " ".join([f"{model} passes on {num_passed} of {len(verdicts)} structures.", *rest])


def format_value(endpoint: str, value: float | None, *, has_sign: bool = False) -> str:
    """Return a Dice or a distance as it is, and all else in percent. Advantages have a sign."""
    if endpoint in _DISTANCES and not has_sign:
        return format_number(value, enough_digits(value, 2))
    is_dice = endpoint in SCORE_ENDPOINTS
    text = format_number(value if is_dice or value is None else 100 * value, 3 if is_dice else 1)
    sign = "+" if has_sign and value is not None and text[0] != "−" else ""
    return f"{sign}{text}" if is_dice or has_sign else f"{text}{NO_BREAK_SPACE}%"


def format_advantage(row: Record) -> str:
    """Return an endpoint's advantage with its interval, in Dice, percent or percentage points."""
    value, low, high = (
        format_value(row["endpoint"], row[column], has_sign=True)
        for column in ("difference", "low", "high")
    )
    units = {"overlap": "", "detection": "", "boundary": f"{NO_BREAK_SPACE}%"}
    unit = units.get(row["question"], " points")
    return f"{value}{unit}" if row["low"] is None else f"{value}{unit} ({low} to {high})"


def sample_size_advice(power: Sequence[Record]) -> str:
    """Return what the rows of `estimate_power` say, in a sentence; empty without rows."""
    if not power:
        return ""
    row = next((row for row in power if row["chance"] >= _USUAL_POWER), power[-1])
    return (
        f"With {row['num_patients']} patients, a model as good as these readers would pass in "
        f"about {100 * row['chance']:.0f}{NO_BREAK_SPACE}% of studies."
    )


def _headline(model: str, rows: Sequence[Record]) -> str:
    row = rows[0]
    readers = f"these {_NUMBER_WORDS.get(row['num_readers'], row['num_readers'])} readers"
    if row["verdict"] == "none":
        return f"No verdict on {model}: {row['no_verdict_reason']}."
    if row["no_pass_reason"]:
        return (
            f"Inconclusive: {model} is within the margins on average, but {row['no_pass_reason']}."
        )
    if row["verdict"] == "inconclusive":
        still_open = _questions(result for result in rows if result["answer"] != "not_inferior")
        shown = [question for question in _questions(rows) if question not in still_open]
        claim = f"may or may not be inferior to {readers}"
        if shown:
            claim = f"is shown to be within the margins of {readers} in {_listed(shown)}"
        return f"Inconclusive: {model} {claim}. Still open: {_listed(still_open)}."
    if row["verdict"] == "inferior":
        return f"{model} is inferior to {readers}."
    return f"{model} is not inferior to {readers}."


def _questions(rows: Iterable[Record]) -> list[str]:
    return list(dict.fromkeys(row["question"] for row in rows))


def _listed(words: Sequence[str]) -> str:
    return " and ".join(filter(None, [", ".join(words[:-1]), *words[-1:]]))


def _evidence(row: Record) -> str:
    endpoint = row["endpoint"]
    model, reader = (format_value(endpoint, row[side]) for side in ("model", "reader"))
    label = ENDPOINT_LABELS[endpoint]
    if total := row["num_lesions"]:
        model, reader, total = (
            f"{round(share * total, 1):g}" for share in (row["model"], row["reader"], 1)
        )
        label += f", of a single reader's {total}" if endpoint == "missed" else ""
        label += " against a single reader" if endpoint == "invented" else ""
        label += " (mean over the readers)"
    margin = format_value(endpoint, -row["margin"], has_sign=True)
    return (
        f"{label}: {model} for the model, {reader} for a reader. "
        f"Advantage {format_advantage(row)}, margin {margin}."
    )


def _counts(rows: Sequence[Record]) -> list[str]:
    first = rows[0]
    annotated = format_count(first["num_annotated_cases"], "case")
    patients = format_count(first["num_patients"], "patient")
    # The pipeline's tables call their cases nodules.
    num_tested = first["num_cases" if "num_cases" in first else "num_samples"]
    tested = f"Tested on {num_tested:,} of {annotated}, from {patients}."
    if num_tested + first["num_missing_cases"] < first["num_annotated_cases"]:
        tested += " A case with a single reader, or with only empty masks, can't be tested."
    asked = _questions(rows)
    is_of_objects = asked[0] in OBJECT_QUESTIONS
    of_masks = [each for each in dict.fromkeys(QUESTIONS.values()) if each not in OBJECT_QUESTIONS]
    if not is_of_objects and (unasked := [each for each in of_masks if each not in asked]):
        tested += f" Not tested for this structure: {_listed(unasked)}."
    if first["verdict"] != "not_inferior":
        return [tested]
    return [tested, describe_failures(_failures(first))]


def _failures(row: Record) -> Failures:
    return Failures(row["num_failed_patients"], row["num_scored_patients"])
