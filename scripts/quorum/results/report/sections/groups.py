"""Dice by subgroup: of samples, patients and scanners, or by any column of the user's table."""

import pandas as pd

from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import python_rows
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.summary import estimate_in

_MAX_NAMES_IN_GIST = 5


@SECTIONS.register
class Subgroups(Section):
    """Whether a model fails on some kind of sample."""

    title = "By subgroup"
    pages = {"models": 15}
    required_tables = ("by_group",)
    optional_tables = ("performance",)

    def build(self) -> Content | None:
        """Return one figure per grouping for the shown experiment, and all results as tables."""
        all_results = self.inputs.ordered("by_group")
        if all_results.empty:
            return None
        tables = [self.table("by-group", all_results)]
        if "performance" in self.tables:
            tables.append(self.table("performance", self.inputs.ordered("performance")))

        results = all_results[all_results["experiment"] == self.inputs.shown_experiment]
        # Keep the first row's part, so that cross-validation and test set aren't mixed.
        results = results[results["part"].isin(results["part"].head(1))]
        # `difference` is the model's Dice minus a reader's; missing if no reader was left out.
        has_reader = bool(results["difference"].notna().any())
        groupings = {
            name: levels for name, levels in results.groupby("group", sort=False) if len(levels) > 1
        }
        labels = [self.terms.column_label(name) for name in groupings]
        return Content(
            gist=", ".join(labels[:_MAX_NAMES_IN_GIST]),
            tables=tables,
            figures=[self._draw(name, levels, has_reader) for name, levels in groupings.items()],
            values={"has_reader": has_reader, "has_ratings": "nodules" in self.tables},
        )

    def _draw(self, grouping: str, levels: pd.DataFrame, has_reader: bool) -> RenderedChart:
        """Return a forest plot of the shown experiment, with one row per subgroup in `levels`.

        With `has_reader`, it shows the model's Dice minus that of the reader who was left out.
        Otherwise it shows the model's Dice with the consensus.
        """
        if has_reader:
            columns = ("difference", "low", "high")
            x_label = f"Dice, model − {self.terms.reader}"
        else:
            columns = ("consensus_dice", "consensus_low", "consensus_high")
            x_label = "Dice with the reader"
        experiment = self.inputs.shown_experiment
        intervals = [
            charts.IntervalRow(
                f"{row['level']} (n = {row['num_samples']})",
                estimate_in(row, columns),
                self.inputs.chart_color(experiment),
            )
            for row in python_rows(levels.sort_values("level_order"))
        ]
        title = f"{self.terms.title_of(experiment)} by {self.terms.column_label(grouping)}"
        name = f"group-{grouping.replace('_', '-')}"
        return charts.intervals(name, title, intervals, x_label=x_label)
