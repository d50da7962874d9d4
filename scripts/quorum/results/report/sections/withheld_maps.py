"""Why a classifier has no heat map."""

import pandas as pd

from quorum.pages.tables import Table
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class WithheldMaps(Section):
    """The table `withheld_maps` of the rule score_other_tasks."""

    title = "Why is a heat map missing?"
    pages = {"explanations": 1}
    required_tables = ("withheld_maps",)

    def build(self) -> Content | None:
        """Return the reason for each run that lacks one."""
        runs = self.inputs.ordered("withheld_maps")
        if runs.empty:
            return None
        models = runs["experiment"].map(self.terms.title_of)
        rows = pd.DataFrame({"model": models, "fold": runs["fold"], "reason": runs["reason"]})
        caption = "Heat maps that have found nothing"
        return Content(tables=[Table.of_texts("withheld-maps", caption, rows.astype(str))])
