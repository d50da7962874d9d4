"""The main result of each task: one sentence, one figure, one short table."""

import dataclasses
import math
from dataclasses import dataclass

from quorum.core import advice
from quorum.core.bootstrap import MIN_PATIENTS
from quorum.core.data_kinds import label_of
from quorum.pages import charts
from quorum.pages.figures import GREY, Figure
from quorum.pages.formatting import Record, capitalize, python_value
from quorum.results.report import RESULT_LINES, SECTIONS, SUMMARIES
from quorum.results.report.section import Content, File, Section
from quorum.results.report.summary import MainResult, ResultRow, describe_interval
from quorum.results.report.tables import Heading, Table, make_table

_MAX_ROWS = 4
# ASSUME: with fewer scored patients, more data is the likeliest remedy (choice).
_FEW_PATIENTS = 50


@dataclass(frozen=True)
class Answer:
    """A main result as the page shows it.

    Attributes:
        result: Its sentences.
        table: Its first rows.
        figure: Its chart.
        counts: On how many samples and patients it rests.
        num_omitted: Number of rows that the table lacks.
        note: What to keep in mind.
        warning: That the model doesn't beat its baseline, and what to try; empty if it does.
    """

    result: MainResult
    table: Table
    figure: Figure
    counts: str
    num_omitted: int
    note: str
    warning: str

    def console_line(self, tag: str) -> str:
        """Return the result as one plain line, in which no score lacks its interval.

        `tag` marks images that aren't real.
        """
        result = self.result
        scored = f"scored on {self.counts}; " if self.counts else ""
        if math.isnan(result.rows[0].estimate.low):
            sentence = (
                f"no score is given for {result.experiment} ({scored}an interval needs at least "
                f"{MIN_PATIENTS} held-out patients). Hold out more with run_folds, or add patients"
            )
        else:
            intervals = [
                describe_interval(row.name, row.estimate, is_share=result.is_share)
                for row in result.rows[:_MAX_ROWS]
            ]
            listed = ", ".join(filter(None, [*intervals, *result.other_intervals]))
            sentence = f"{result.answer.replace('**', '')} ({scored}95 % intervals: {listed})"
        return f"result: {tag}: {sentence}" if tag else f"result: {sentence}"


@SECTIONS.register
class MainResults(Section):
    """The result of every registered summary."""

    title = "Main results"
    pages = {"index": 10, "models": 10}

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
        lines += [answer.console_line(tag) for answer in answers]
        return Content(
            files=[File(RESULT_LINES, "".join(f"{line}\n" for line in lines))],
            title=answers[0].result.question,
            tables=[answer.table for answer in answers],
            figures=[answer.figure for answer in answers],
            values={"answers": answers},
        )

    def answers(self) -> list[Answer]:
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
                results.append(result)
        return results

    def _answer(self, name: str, result: MainResult) -> Answer:
        """Return a result with its table and its chart, whose files are called `name`.

        Only the first `_MAX_ROWS` rows are shown, and shares are given in percent.
        """
        rows = [_scaled(row, 100 if result.is_share else 1) for row in result.rows[:_MAX_ROWS]]
        title = capitalize(result.measure)
        digits = 1 if result.is_share else None
        headings = [
            Heading("name", ""),
            Heading("value", "value (95 % CI)", digits, ("low", "high")),
            *result.extra_headings,
            Heading(
                "gain_value", f"gain of {result.experiment}", digits, ("gain_low", "gain_high")
            ),
        ]
        table = make_table(name, title, [_record(row) for row in rows], headings, terms=self.terms)
        counts = ""
        if result.num_samples is not None:
            counts = self.terms.count(
                self.inputs.data_kind, result.num_samples, result.num_patients
            )
        figure = result.figure or _draw_intervals(name, title, rows)
        num_omitted = len(result.rows) - len(rows)
        note = result.note
        if result.caution:
            note = f"Warning: {result.caution}. {note}"
        if math.isnan(rows[0].estimate.low) and 0 < (result.num_patients or 0) < MIN_PATIENTS:
            note += f" An interval needs at least {MIN_PATIENTS} scored {self.terms.patients}."
        return Answer(
            result, table, figure, counts, num_omitted, note.strip(), self._warning(result)
        )

    def _warning(self, result: MainResult) -> str:
        """Return that a model doesn't beat its baseline, and what to try; otherwise nothing."""
        # Simulated images lead to no conclusions.
        if not result.shortfall or label_of(self.inputs.data_kind).is_simulated:
            return ""
        study = self.inputs.study
        is_planned = study.make_samples.shape_vox is None
        budget = advice.larger_budget(study.train_model.budget)
        longer = advice.flags(f"--config 'train_model={{budget: {budget:g}}}'")
        remedies = [
            f"check in the report's pictures that the labels fit the {self.terms.samples}",
            f"train longer, with {longer if is_planned else 'a higher train_model.max_steps'}",
        ]
        if self.inputs.is_linear_probe(result.experiment):
            remedies[-1] = "if the finding is small, crop the images to its organ, or segment it"
        if (result.num_patients or 0) < _FEW_PATIENTS:
            remedies.append(f"add {self.terms.patients}")
            if 0 < len(study.run_folds) < study.split_patients.num_folds:
                remedies.append("score on more of them, with all folds in run_folds")
        name = self.inputs.display_name(result.experiment)
        return f"{name} is {result.shortfall}. What to try: {'; '.join(remedies)}."


def _scaled(row: ResultRow, factor: int) -> ResultRow:
    gain = None if row.gain is None else row.gain.scaled(factor)
    return dataclasses.replace(row, estimate=row.estimate.scaled(factor), gain=gain)


def _record(row: ResultRow) -> Record:
    """Return a result as a table's row: its value and its gain, each with an interval."""
    values = {"name": row.name, **row.estimate.as_row(), **row.extras}
    if row.gain is not None:
        values |= {f"gain_{key}": value for key, value in row.gain.as_row().items()}
    return {key: python_value(value) for key, value in values.items()}


def _draw_intervals(name: str, title: str, rows: list[ResultRow]) -> Figure:
    """Return a forest plot with the first row, the main experiment, in colour and others grey."""
    intervals = [
        charts.Interval(row.name, row.estimate, 0 if row is rows[0] else GREY) for row in rows
    ]
    return charts.intervals(name, title, intervals, x_label="value")
