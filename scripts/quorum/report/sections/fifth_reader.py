"""The fifth-reader test: does the model agree with the readers as well as they do?"""

from quorum.evaluation.fifth_reader import averaging_gain
from quorum.pages import charts
from quorum.pages.figures import Figure
from quorum.pages.formatting import Record, python_rows
from quorum.report import SECTIONS
from quorum.report.section import Content, Section
from quorum.report.summary import estimate_in
from quorum.splits.split import TEST_PART

_SHOWN_DIGEST_LETTERS = 12


@SECTIONS.register
class FifthReader(Section):
    """The results of the rule compare_with_readers."""

    title = "Fifth-reader test"
    pages = {"models": 40}
    required_tables = ("fifth_reader",)
    optional_tables = ("test_set_accesses",)

    def build(self) -> Content | None:
        """Return every endpoint of every experiment, those on the locked test set first."""
        rows = python_rows(self.inputs.ordered("fifth_reader"))
        if not rows:
            return None
        rows.sort(key=lambda row: row["part"] != TEST_PART)
        tables = [self.table("fifth-reader", rows)]
        if len(self.tables.get("test_set_accesses", ())):
            tables.append(self.table("test_set_accesses", self.tables["test_set_accesses"]))

        # The text is about one test: the shown experiment's if it has one, preferably on the test
        # set. A test has one row per endpoint.
        shown_rows = [row for row in rows if row["experiment"] == self.inputs.shown_experiment]
        first = (shown_rows or rows)[0]
        endpoints = [
            row
            for row in rows
            if row["experiment"] == first["experiment"] and row["part"] == first["part"]
        ]
        margins = [
            f"{row['margin']:g} for {self.terms.code_label('endpoint', row['endpoint'])}"
            for row in endpoints
        ]
        return Content(
            gist=self.terms.code_label("verdict", first["verdict"]),
            tables=tables,
            figures=[self._draw_advantages(rows)],
            values={
                "reader": self.terms.reader,
                "is_lidc": "nodules" in self.tables,
                "margins": margins,
                "plan_digest": first["plan_sha256"][:_SHOWN_DIGEST_LETTERS],
                "no_verdict_reason": first["no_verdict_reason"],
                "averaging": averaging_gain(endpoints),
            },
        )

    def _draw_advantages(self, rows: list[Record]) -> Figure:
        """Return a forest plot of each row's advantage over a reader, in units of its margin."""
        intervals = []
        for row in rows:
            label = f"{row['experiment']}, {row['endpoint']}"
            if row["part"] == TEST_PART:
                label += ", test"
            advantage = estimate_in(row, ("difference", "low", "high")).scaled(1 / row["margin"])
            color = self.inputs.chart_color(row["experiment"])
            intervals.append(charts.Interval(label, advantage, color))
        return charts.intervals(
            "fifth-reader",
            f"Advantage over a {self.terms.reader}, and the predefined margins",
            intervals,
            x_label="in multiples of the margin",
            limits={"margin": -1.0},
        )
