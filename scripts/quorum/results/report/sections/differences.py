"""The settings in which experiments differ, whether a user, a recipe or the planner chose them."""

import pandas as pd

from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.tables import Heading, Table, make_table


@SECTIONS.register
class Differences(Section):
    """What else may explain why one network scores better than another."""

    title = "How the experiments differ"
    pages = {"index": 12, "models": 12}
    required_tables = ("differing_settings",)
    depends_on_images = False

    def build(self) -> Content | None:
        """Return a table for each task, with a column for each experiment."""
        rows = self.tables["differing_settings"]
        if rows.empty:
            return None
        return Content(
            gist=f"in {rows['setting'].nunique()} of their settings",
            tables=[_side_by_side(task, its_rows) for task, its_rows in rows.groupby("task")],
        )


def _side_by_side(task: str, rows: pd.DataFrame) -> Table:
    # Without the prefix, an experiment could be taken for a column whose values have labels.
    values = rows.pivot(index="setting", columns="experiment", values="value").add_prefix("in_")
    headings = [Heading(f"in_{name}", name) for name in rows["experiment"].unique()]
    return make_table(
        f"settings-{task}",
        f"Settings that differ between the networks for {task}",
        values.loc[rows["setting"].unique()].reset_index(),
        [Heading("setting", "setting"), *headings],
    )
