"""The main result of each task: one sentence, one figure, one short table."""

import dataclasses
import itertools
import math
import re
from dataclasses import dataclass

import pandas as pd

from quorum.core.data_kinds import label_of
from quorum.core.terminal import printable
from quorum.metrics.intervals import why_no_interval
from quorum.pages import charts
from quorum.pages.figures import GREY, RenderedChart
from quorum.pages.formatting import Record, capitalize, python_value
from quorum.pages.result_table import result_lines
from quorum.pages.scores import format_estimate
from quorum.pages.tables import Heading, Table
from quorum.results.report import RESULT_LINES, SECTIONS, SUMMARIES
from quorum.results.report.latex import latex_table
from quorum.results.report.section import Content, File, Section
from quorum.results.report.sections.differences import describe_differences
from quorum.results.report.sections.rounds import describe_flattery, describe_gain
from quorum.results.report.sections.training_fit import TrainingFit
from quorum.results.report.structure_table import StructureScores
from quorum.results.report.summary import MainResult, ResultRow
from quorum.results.report.tables import make_table

_VALUE = "value (95 % CI)"
# ASSUME: with fewer scored patients, more data is the likeliest remedy (choice).
_FEW_PATIENTS = 50


@dataclass(frozen=True)
class RenderedResult:
    """A main result as the page shows it.

    Attributes:
        result: Its sentences.
        table: Its rows with their intervals.
        figure: Its chart.
        counts: On how many samples and patients it rests.
        basis: The same in a sentence.
        gains: Sentences on the gain over an earlier round, which has its own section on the page.
        structures: A single model's scores by structure, for the cards.
        caveats: Sentences on how the compared networks' training differs.
        note: What to keep in mind.
        warning: That the model is poor or doesn't beat its baseline, and what to try; or empty.
    """

    result: MainResult
    table: Table
    figure: RenderedChart
    counts: str
    basis: str
    gains: list[str]
    structures: Table | None
    caveats: list[str]
    note: str
    warning: str

    @property
    def shown_tables(self) -> list[Table]:
        """The tables of the page, the LaTeX files and the cards."""
        methods = self.result.methods
        if methods is None:
            return [self.table]
        return [self.table, methods] if self.result.is_beside_reader else [methods]

    def latex(self, table: Table, tag: str) -> str:
        """Return one of the `shown_tables` as LaTeX. `tag` marks images that aren't real."""
        parts = [tag, table.caption]
        if self.counts and table is self.shown_tables[0]:
            parts.append(f"Scored on {self.counts}")
        if any("gain_value" in row for row in table.rows):
            parts.append(
                f"Each lead is the advantage of {self.result.rows[0].name} over that row's method"
            )
        return latex_table(table, ". ".join(filter(None, parts)) + ".")

    def console_lines(self, tag: str) -> list[str]:
        """Return the result as a sentence and a small table.

        `tag` marks images that aren't real.
        """
        result = self.result
        model, *others = result.rows
        prefix = f"{tag}: " if tag else ""
        measure = result.measure.removesuffix(", %")
        scores = [
            (model.name, measure, model.estimate),
            *((model.name, name, score) for name, score in result.other_measures.items()),
        ]
        for row in others:
            further = result.measures_of_others.get(row.name, {})
            scores.append((row.name, measure, row.estimate))
            scores += ((row.name, name, score) for name, score in further.items())
        table = pd.DataFrame(scores, columns=["", "measure", _VALUE])
        table[_VALUE] = table[_VALUE].map(format_estimate)
        if table["measure"].nunique() == 1:
            table = table.drop(columns="measure").rename(columns={_VALUE: f"{measure} (95 % CI)"})
        if all(math.isnan(score.low) for _, _, score in scores):
            table.columns = table.columns.str.removesuffix(" (95 % CI)")
        sentence = prefix + result.answer.replace("**", "")
        note = why_no_interval(has_classes=result.has_classes) if _lacks_interval(result) else ""
        second_answer = result.second_answer.replace("**", "")
        remarks = [result.explanation, *result.remarks, *self.gains, second_answer, note]
        remarks += [result.by_structure, *self.caveats]
        lines = result_lines(sentence, table, lead=[self.basis, result.failures])
        return lines + [f"  {printable(remark)}" for remark in remarks if remark]


@SECTIONS.register
class MainResults(Section):
    """The result of every registered summary."""

    title = "Main results"
    pages = {"index": 10}

    def build(self) -> Content | None:
        """Return each task's main result. The first result's question is the section's title."""
        answers = self.answers()
        if not answers:
            return None
        tag = label_of(self.inputs.data_kind).tag
        lines = [f"warning: {answer.warning}" for answer in answers if answer.warning]
        lines += [
            f"warning: {answer.result.caution}" for answer in answers if answer.result.caution
        ]
        lines += [line for answer in answers for line in answer.console_lines(tag)]
        files = [File(RESULT_LINES, "".join(f"{line}\n" for line in lines))]
        files += [
            File(f"tables/{table.name}.tex", answer.latex(table, tag))
            for answer in answers
            for table in answer.shown_tables
        ]
        return Content(
            files=files,
            title=answers[0].result.question,
            tables=[table for answer in answers for table in answer.shown_tables],
            figures=[answer.figure for answer in answers],
            values={"answers": answers},
        )

    def answers(self) -> list[RenderedResult]:
        """Return every task's answer; those about later experiments of the study come first."""
        positions = {name: position for position, name in enumerate(self.inputs.experiments)}
        results = sorted(self._results(), key=lambda result: -positions.get(result.experiment, -1))
        # The answers' files are named answer, answer1, answer2, ...
        return [self._answer(f"answer{k or ''}", result) for k, result in enumerate(results)]

    def _results(self) -> list[MainResult]:
        """Return the result of each summary whose table has a value."""
        results = []
        for summary_type in SUMMARIES.all().values():
            table = self.tables.get(summary_type.table)
            if table is None or table.empty or ("value" in table and table["value"].isna().all()):
                continue
            result = summary_type(self.inputs).summarize(table)
            if result is not None and math.isfinite(result.rows[0].value):
                results.append(self._with_flattery(self._with_repeated_access(result)))
        return results

    def _with_flattery(self, result: MainResult) -> MainResult:
        """Return a result that says so if corrections of its labels flatter it."""
        cautions = filter(None, [result.caution, describe_flattery(self.inputs, result.experiment)])
        return dataclasses.replace(result, caution="; ".join(cautions))

    def _with_repeated_access(self, result: MainResult) -> MainResult:
        """Return a result that says so if its experiment wasn't the first to use the test set."""
        accesses = self.tables.get("test_set_accesses")
        if accesses is None:
            return result
        numbers = accesses.loc[accesses["experiment"] == result.experiment, "access"]
        if numbers.empty or numbers.iloc[-1] == 1:
            return result
        repeated = (
            f"the scores of {self.inputs.display_name(result.experiment)} on the test set are "
            f"exploratory, because this is access {numbers.iloc[-1]} to that set"
        )
        cautions = filter(None, [result.caution, repeated])
        return dataclasses.replace(result, caution="; ".join(cautions))

    def _answer(self, name: str, result: MainResult) -> RenderedResult:
        """Return a result with its table and its chart, whose files are called `name`.

        Shares are given in percent.
        """
        caveats = describe_differences(self.inputs, result.experiment)
        result = dataclasses.replace(
            result,
            rows=[self._with_title(row) for row in result.rows],
            measures_of_others={
                self.terms.title_of(experiment): scores
                for experiment, scores in result.measures_of_others.items()
            },
        )
        rows = [_scaled(row, 100 if result.is_share else 1) for row in result.rows]
        title = capitalize(result.measure)
        digits = 1 if result.is_share else None
        headings = [
            Heading("name", ""),
            Heading("value", _VALUE, digits, ("low", "high")),
            *result.extra_headings,
            Heading("gain_value", "model’s lead over it", digits, ("gain_low", "gain_high")),
        ]
        in_table = rows
        in_note = result.other_measures
        if result.lists_other_measures:
            model = ResultRow(result.measure, rows[0].estimate)
            others = [
                ResultRow(f"{result.measure} of {row.name}", row.estimate) for row in rows[1:]
            ]
            in_table = [model, *itertools.starmap(ResultRow, in_note.items()), *others]
            in_note = {}
        caption = rows[0].name if result.lists_other_measures else title
        table = make_table(name, caption, list(map(_record, in_table)), headings, terms=self.terms)
        counts = basis = ""
        if result.num_samples is not None:
            counts = self.terms.count(
                self.inputs.data_kind, result.num_samples, result.num_patients
            )
            basis = f"Scored on {counts}{self._how_held_out(result.experiment)}."
        figure = result.figure or _draw_intervals(name, title, rows)
        sentences = [
            f"The model’s {measure}: {format_estimate(score)}."
            for measure, score in in_note.items()
        ]
        remarks = [result.explanation, *result.remarks, result.by_structure, *sentences]
        note = " ".join(filter(None, [*remarks, result.note]))
        if _lacks_interval(result):
            note += f" {why_no_interval(self.terms.patients, has_classes=result.has_classes)}"
        gains = describe_gain(self.inputs, result.experiment)
        scores = None if result.methods else StructureScores.of(self.inputs, result.experiment)
        structures = scores.table() if scores else None
        return RenderedResult(
            result,
            table,
            figure,
            counts,
            basis,
            gains,
            structures,
            caveats,
            note.strip(),
            self._warning(result),
        )

    def _how_held_out(self, experiment: str) -> str:
        """Return the end of a sentence on the scored samples."""
        study = self.inputs.study
        if experiment in study.external_models:
            return ""
        if len(study.run_folds) > 1:
            return ", each by a model that wasn’t trained on it (cross-validation)"
        return ", held out from training"

    def _with_title(self, row: ResultRow) -> ResultRow:
        without_article = re.sub(r"^(the|an?) ", "", row.name)
        return dataclasses.replace(row, name=self.terms.title_of(without_article))

    def _warning(self, result: MainResult) -> str:
        """Return a model's `shortfall`, and what to try; nothing if it has none."""
        # Simulated images lead to no conclusions.
        if not result.shortfall or label_of(self.inputs.data_kind).is_simulated:
            return ""
        study = self.inputs.study
        remedies = [
            f"check in the report's pictures that the labels fit the {self.terms.samples}",
            f"to train longer, {self.inputs.configured(result.experiment).how_to_train_longer()}",
        ]
        if TrainingFit(self.inputs).advises_longer_training(result.experiment):
            remedies[-1] = "train longer, as the warning about its fit explains"
        if self.inputs.is_linear_probe(result.experiment):
            remedies[-1] = "if the finding is small, crop the images to its organ, or segment it"
        if result.experiment in study.external_models:
            remedies[-1] = "check in those pictures that its masks are in the right place"
        if (result.num_patients or 0) < _FEW_PATIENTS:
            remedies.append(f"add {self.terms.patients}")
            if 0 < len(study.run_folds) < study.split_patients.num_folds:
                remedies.append("score on more of them, by listing all folds in run_folds")
        name = self.inputs.display_name(result.experiment)
        return f"{name} is {result.shortfall}. What to try: {'; '.join(remedies)}."


def _lacks_interval(result: MainResult) -> bool:
    scores = [result.rows[0].estimate, *result.other_measures.values()]
    return result.num_patients is not None and any(math.isnan(score.low) for score in scores)


def _scaled(row: ResultRow, factor: int) -> ResultRow:
    gain = None if row.gain is None else row.gain.scaled(factor)
    return dataclasses.replace(row, estimate=row.estimate.scaled(factor), gain=gain)


def _record(row: ResultRow) -> Record:
    """Return a result as a table's row: its value and its gain, each with an interval."""
    values = {"name": row.name, **row.estimate.as_row(), **row.extras}
    if row.gain is not None:
        values |= {f"gain_{key}": value for key, value in row.gain.as_row().items()}
    return {key: python_value(value) for key, value in values.items()}


def _draw_intervals(name: str, title: str, rows: list[ResultRow]) -> RenderedChart:
    """Return a forest plot with the first row, the main experiment, in colour and others grey."""
    intervals = [
        charts.IntervalRow(row.name, row.estimate, 0 if row is rows[0] else GREY) for row in rows
    ]
    return charts.intervals(name, title, intervals, x_label="value")
