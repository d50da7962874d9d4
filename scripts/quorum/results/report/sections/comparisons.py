"""Experiments compared: paired tests, ranks, and the spread over folds and seeds."""

from quorum.pages import charts
from quorum.pages.failures import format_cancelling_rate, format_lead, lead_in
from quorum.pages.formatting import format_count, python_rows
from quorum.results.evaluation.paired_tests import MODEL_TEST
from quorum.results.report import SECTIONS
from quorum.results.report.method_table import describe_test_scope
from quorum.results.report.section import Content, Section
from quorum.results.report.summary import estimate_in


@SECTIONS.register
class Comparisons(Section):
    """The results of the rule compare_experiments."""

    title = "Models compared with each other"
    pages = {"models": 60}
    required_tables = ("pairs", "ranks", "spread")

    def build(self) -> Content | None:
        """Return the paired tests with their figure, the ranks, and the spread."""
        pairs = python_rows(self.tables["pairs"])
        if not pairs:
            return None
        for row in pairs:
            first, second = map(self.terms.title_of, (row["experiment_a"], row["experiment_b"]))
            row["pair"] = f"{first} − {second}"
            if lead := lead_in(row):
                winner = first if row["difference"] > 0 else second
                row["lead"] = format_lead(lead, winner)
                row["cancelling_rate"] = format_cancelling_rate(lead)
        differences = [
            charts.IntervalRow(row["pair"], estimate_in(row, ("difference", "low", "high")))
            for row in pairs
            if row["measure"] == "dice" and row["reference"] == "consensus"
        ]
        figure = charts.intervals(
            "pairs",
            "Difference in Dice with the consensus",
            differences,
            x_label="a − b",
        )
        tests = {key: pairs[0][key] for key in ("correction", "num_tests")}
        reasons = [row["no_claim_reason"] for row in pairs]
        tests["no_claim_reason"] = reasons[0] if all(reasons) else None
        tests["scope"] = describe_test_scope(self.inputs)
        tests["has_permutations"] = any(row["test"] == MODEL_TEST for row in pairs)
        return Content(
            gist=f"{format_count(len(differences), 'pair')}, tested and ranked",
            tables=[
                self.table("pairs", pairs),
                self.table("ranks", self.inputs.ordered("ranks")),
                self.table("spread", self.inputs.ordered("spread")),
            ],
            figures=[figure],
            values=tests | {"reference": self.terms.title_of(self.inputs.reference_experiment)},
        )
