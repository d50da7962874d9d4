"""The Dice on the test set, which a study also has if its readers are too few for a verdict."""

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class OpenedTestSet(Section):
    """Each experiment's ensemble against the reference."""

    title = "Dice on the test set"
    pages = {"index": 11}
    required_tables = ("sample_results",)

    def build(self) -> Content | None:
        """Return the mean Dice over all structures, and that of each."""
        label = self.inputs.structure_label
        rows = [
            row | {"structure": "all" if row["subset"] == "whole" else label(row["subset"])}
            for row in self.inputs.test_set_dice
        ]
        return Content(tables=[self.table("test-set-dice", rows)]) if rows else None
