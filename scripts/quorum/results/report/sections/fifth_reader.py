"""The fifth-reader test: does the model agree with the readers as well as they do?"""

import pandas as pd

from quorum.agreement.fifth_reader.endpoints import combine
from quorum.agreement.fifth_reader.wording import Statement, sample_size_advice, summarize_verdicts
from quorum.agreement.page import charts
from quorum.data.splits.split import TEST_PART
from quorum.pages.formatting import python_rows
from quorum.results.evaluation.fifth_reader import averaging_gain
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section

_SHOWN_DIGEST_LETTERS = 12


@SECTIONS.register
class FifthReader(Section):
    """The results of the rule judge_fifth_reader."""

    title = "Fifth-reader test"
    pages = {"models": 40}
    required_tables = ("fifth_reader",)
    optional_tables = ("fifth_reader_sensitivity", "fifth_reader_power", "test_set_accesses")

    def build(self) -> Content | None:
        """Return every endpoint of every experiment, those on the locked test set first."""
        rows = python_rows(self.inputs.ordered("fifth_reader"))
        if not rows:
            return None
        rows.sort(key=lambda row: row["part"] != TEST_PART)
        tables = [self.table("fifth-reader", rows)]
        for name in ("fifth_reader_sensitivity", "test_set_accesses"):
            if len(self.tables.get(name, ())):
                tables.append(self.table(name, self.tables[name]))

        # The text is about one test: the shown experiment's if it has one, preferably on the test
        # set. A test has one row per structure and endpoint.
        shown_rows = [row for row in rows if row["experiment"] == self.inputs.shown_experiment]
        first = (shown_rows or rows)[0]
        model = self.terms.title_of(first["experiment"])
        test = [
            row for row in rows if all(row[key] == first[key] for key in ("experiment", "part"))
        ]
        # The figures are of the structure on which it does worst.
        worst = min(test, key=lambda row: (row["difference"] or 0) / row["margin"])["structure"]
        endpoints = [row for row in test if row["structure"] == worst]
        statements = Statement.by_structure(model, test)
        subject = f"{model} on {worst}" if len(statements) > 1 else model
        figures = [charts.advantages("fifth-reader", subject, endpoints)]
        all_power = python_rows(self.tables.get("fifth_reader_power", pd.DataFrame()))
        if power := [row for row in all_power if row["structure"] == worst]:
            figures.append(charts.power_curve("patients-needed", power))
        return Content(
            gist=self.terms.code_label("verdict", combine(row["verdict"] for row in test)),
            tables=tables,
            figures=figures,
            values={
                "reader": self.terms.reader,
                "is_lidc": "nodules" in self.tables,
                "part": first["part"],
                "summary": summarize_verdicts(model, test),
                "statements": statements,
                "advice": sample_size_advice(power),
                "plan_digest": first["plan_sha256"][:_SHOWN_DIGEST_LETTERS],
                "averaging": averaging_gain(endpoints),
            },
        )
