"""The interface of a summary: what the report says first of one kind of results.

A summary is a class in a module of `report/summaries`, of Quorum or of an extension, decorated with
`@SUMMARIES.register`. Only the report imports it, so a new sentence trains no network again.
"""

import math
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass, field
from typing import ClassVar

import pandas as pd

from quorum.agreement.fifth_reader.wording import summarize_verdicts
from quorum.core.data_kinds import label_of
from quorum.data.splits.split import TEST_PART
from quorum.metrics.bootstrap import Estimate
from quorum.metrics.failures import PairedLead
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import Record, capitalize, python_rows, python_value
from quorum.pages.tables import Heading, Table
from quorum.results.report.inputs import ReportInputs


@dataclass(frozen=True)
class ResultRow:
    """A model, or something that it has to beat.

    Attributes:
        name: An experiment, or a phrase for a sentence. A table shows the experiment's title, or
            the phrase without its article.
        estimate: Its score.
        gain: What the experiment of the main result gains over it.
        extras: Its values in the `MainResult.extra_headings`.
        lead: How firmly the better of the two is ahead.
    """

    name: str
    estimate: Estimate
    gain: Estimate | None = None
    extras: Mapping[str, float] = field(default_factory=dict)
    lead: PairedLead | None = None

    @property
    def value(self) -> float:
        """The score without its interval."""
        return self.estimate.value


@dataclass(frozen=True)
class MainResult:
    """A question with its answer in one sentence, one figure and one short table.

    Attributes:
        experiment: The one that the answer is about.
        question: The heading.
        answer: A short sentence without its full stop. `**This**` is bold.
        measure: What the rows' values are.
        rows: The experiment, then what it has to beat, then the other experiments.
        note: What to keep in mind.
        num_samples: Number of samples behind the answer.
        num_patients: Number of their patients.
        figure: Replaces the chart of the rows' intervals.
        extra_headings: Further columns of the table.
        is_share: Whether the values are shares, to be shown in percent.
        baseline: What is reached without learning from the images; higher values are better.
        other_measures: The experiment's further scores, by what the table calls them.
        by_structure: A sentence on the worst of many structures.
        measures_of_others: Other experiments' further scores for the console, by experiment.
        caution: Why a good score may mislead, as a phrase.
        lists_other_measures: Whether a page has them in its table, and not in a note below it.
        methods: The table that compares several methods, as a paper would.
        is_beside_reader: Whether the rows include a reader, so that `methods` can't replace them.
        has_classes: Whether an interval needs enough patients in each class.
        second_answer: A sentence that gives the score by another usual reference; with its full
            stop, and bold as in `answer`.
        failures: The sentences on rare failures.
        explanation: Sentences without which the rows can't be understood.
        remarks: Sentences that follow the answer, such as its comparison with a rival.
        weakness: Why the model is poor even if it beats its baseline, as a phrase.
    """

    experiment: str
    question: str
    answer: str
    measure: str
    rows: Sequence[ResultRow]
    note: str = ""
    num_samples: int | None = None
    num_patients: int | None = None
    figure: RenderedChart | None = None
    extra_headings: Sequence[Heading] = ()
    is_share: bool = False
    baseline: ResultRow | None = None
    other_measures: Mapping[str, Estimate] = field(default_factory=dict)
    measures_of_others: Mapping[str, Mapping[str, Estimate]] = field(default_factory=dict)
    caution: str = ""
    by_structure: str = ""
    lists_other_measures: bool = False
    methods: Table | None = None
    is_beside_reader: bool = False
    has_classes: bool = False
    second_answer: str = ""
    remarks: Sequence[str] = ()
    weakness: str = ""
    failures: str = ""
    explanation: str = ""

    @property
    def shortfall(self) -> str:
        """A phrase such as `no better than chance`; empty if the model needs no warning."""
        if self.baseline is None:
            return self.weakness
        gain = self.baseline.gain
        if gain is None:
            gain = Estimate(*(end - self.baseline.value for end in astuple(self.rows[0].estimate)))
        if gain.value <= 0:
            return f"no better than {self.baseline.name}"
        # An interval that includes the variance between few trainings can reach 0 all the same.
        lead = self.baseline.lead
        wins_everywhere = lead is not None and lead.num_won == lead.num_patients
        if gain.low <= 0 and not wins_everywhere:
            return f"not clearly better than {self.baseline.name}"
        return self.weakness


class Summary(ABC):
    """The main result of one kind of task.

    Attributes:
        table: The schema of the results. Without a value in that table, there is no summary.
        inputs: Everything that the report reads.
        terms: What to call samples, patients and readers.
    """

    table: ClassVar[str]

    def __init__(self, inputs: ReportInputs) -> None:
        self.inputs = inputs
        self.terms = inputs.terms

    @abstractmethod
    def summarize(self, results: pd.DataFrame) -> MainResult | None:
        """Return the main result of the table `table`, or None if there is nothing to say."""

    def subject(self, experiment: str) -> str:
        """Return an experiment's `display_name` for the start of a sentence."""
        name = self.inputs.display_name(experiment)
        return name if name == self.inputs.method_name(experiment) else capitalize(name)

    def verdict(self, experiment: str) -> str:
        """Return why the fifth-reader test gives no verdict, unless a banner does."""
        tests = self.inputs.tables.get("fifth_reader")
        if tests is None or experiment not in set(tests["experiment"]):
            return ""
        tests = tests[tests["experiment"] == experiment]
        if (tests["verdict"] != "none").any() or label_of(self.inputs.data_kind).is_simulated:
            return ""
        on_test_set = tests[tests["part"] == TEST_PART]
        model = self.terms.title_of(experiment)
        if on_test_set.empty:
            return summarize_verdicts(model, python_rows(tests))
        return f"Test set: {summarize_verdicts(model, python_rows(on_test_set))}"


def estimate_in(row: pd.Series | Record, columns: Sequence[str] = ()) -> Estimate:
    """Return a row's `value`, `low` and `high`, or three other columns. Missing ones are nan."""
    values = [python_value(row[column]) for column in columns or ("value", "low", "high")]
    return Estimate(*(math.nan if value is None else float(value) for value in values))


def without_interval(value: float) -> Estimate:
    """Return a plain number as an estimate."""
    return Estimate(value, math.nan, math.nan)


def other_experiments(
    results: pd.DataFrame, experiment: str, extras: Sequence[str] = ()
) -> list[ResultRow]:
    """Return a row for each other experiment of a table with `value`, `low`, `high`; best first."""
    others = results[results["experiment"] != experiment].sort_values("value", ascending=False)
    return [
        ResultRow(row["experiment"], estimate_in(row), extras={key: row[key] for key in extras})
        for row in others.to_dict("records")
    ]
