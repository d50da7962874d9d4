"""The split into parts, by patient."""

from quorum.data.splits.split import TEST_PART
from quorum.pages.formatting import format_count
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class Splits(Section):
    """The folds and the locked test set."""

    title = "Folds and test set"
    pages = {"cohort": 20}
    required_tables = ("splits",)
    optional_tables = ("table_one",)

    def build(self) -> Content:
        """Return the patients and samples of each part, and Table 1 if there is one."""
        splits = self.tables["splits"]
        counts = splits.groupby("part", as_index=False).agg(
            num_patients=("patient_id", "nunique"), num_samples=("num_samples", "sum")
        )
        tables = [self.table("splits", counts)]
        if "table_one" in self.tables:
            tables.append(self.table("table-1", self.tables["table_one"]))
        has_classifier_scores = "classifier_summary" in self.inputs.tables
        return Content(
            title=f"Split by {self.terms.patient}",
            gist=f"{format_count(len(splits), self.terms.patient)} in {len(counts)} parts",
            tables=tables,
            values={
                "is_scored": bool(self.inputs.study.run_folds) or has_classifier_scores,
                "has_test_set": TEST_PART in set(splits["part"]),
                "is_test_set_open": self.inputs.study.judge_fifth_reader.opens_test_set,
            },
        )
