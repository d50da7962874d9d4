"""Whether a classifier's heat maps find the lesions that the readers have segmented."""

import pandas as pd

from quorum.inference.heat_map_scores import HOW_MAPS_ARE_SCORED, format_heat_map_scores
from quorum.pages.tables import Table
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class HeatMapScores(Section):
    """The table `heat_map_scores` of the rule score_other_tasks."""

    title = "Do the heat maps find the lesions?"
    pages = {"explanations": 5}
    required_tables = ("heat_map_scores",)

    def build(self) -> Content | None:
        """Return each classifier's scores on its held-out images, beside a fixed point's."""
        scores = self.inputs.ordered("heat_map_scores")
        if scores.empty:
            return None
        by_model = {
            self.terms.title_of(str(name)): format_heat_map_scores(rows)
            for name, rows in scores.groupby("experiment", sort=False)
        }
        rows = pd.concat(by_model, names=["model"]).reset_index("model")
        caption = "Heat maps of held-out images (95 % CI)"
        return Content(
            tables=[Table.of_texts("heat-map-scores", caption, rows)],
            values={"method": HOW_MAPS_ARE_SCORED},
        )
