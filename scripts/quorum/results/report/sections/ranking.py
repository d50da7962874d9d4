"""Whether the runs' disagreement says which results to check first."""

import numpy as np
import pandas as pd

from quorum.metrics.ranks import risk_coverage_curve
from quorum.metrics.risk_coverage import confidence_by_ranking, describe_ranking
from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section

_SCORE_TABLES = ("scores", "classifier_scores", "rating_scores", "detections")


@SECTIONS.register
class Ranking(Section):
    """The results of the rule score_ranking."""

    title = "Which results to check first"
    pages = {"models": 42}
    optional_tables = ("rankings", "ranked_cases")

    def build(self) -> Content | None:
        """Return each ensemble's verdict and curves, or else what it takes to get them."""
        if not len(self.tables.get("rankings", ())):
            has_scores = any(name in self.tables for name in _SCORE_TABLES)
            has_models = has_scores and self.inputs.study.experiments
            return Content(gist="not measured", values={"verdicts": {}}) if has_models else None
        rankings = self.inputs.ordered("rankings")
        by_experiment = rankings.groupby("experiment", sort=False)
        cases = self.inputs.ordered("ranked_cases").groupby("experiment", sort=False)
        return Content(
            gist="does the folds' disagreement point to poor results?",
            tables=[self.table("rankings", rankings)],
            figures=[_draw_curves(name, self.terms.title_of(name), rows) for name, rows in cases],
            values={"verdicts": {name: describe_ranking(rows) for name, rows in by_experiment}},
        )


def _draw_curves(experiment: str, title: str, cases: pd.DataFrame) -> RenderedChart:
    risk = cases["risk"].to_numpy(float)
    coverage = np.arange(1, len(cases) + 1) / len(cases)
    curves = [
        charts.Line(ranking, coverage, risk_coverage_curve(confidence, risk), has_dots=False)
        for ranking, confidence in confidence_by_ranking(cases).items()
    ]
    return charts.lines(
        f"risk-coverage-{experiment}",
        f"{title}: risk and coverage",
        curves,
        x_label="share of cases accepted unchecked",
        y_label=f"their mean {cases['risk_name'].iloc[0]}",
    )
