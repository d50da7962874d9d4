"""How the score grows with the number of training patients."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping

import pandas as pd

from quorum.agreement.lesion_scores.summary import MAIN_OBJECT_MEASURES
from quorum.metrics.bootstrap import Estimate
from quorum.pages import charts
from quorum.pages.formatting import Record
from quorum.pages.scores import score_name
from quorum.results.evaluation.object_scores import ALL_CLASSES
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.task_measures import TASK_MEASURES


@SECTIONS.register
class LearningCurve(Section):
    """Experiments that differ only in `training_patients`, in the order of that size."""

    title = "Would more labels help?"
    pages = {"index": 26}
    required_tables = ("runs",)
    optional_tables = ("summary", *(measure.table for measure in TASK_MEASURES))

    def build(self) -> Content | None:
        """Return a figure for each measure, with a line for each series of such experiments."""
        rows = [row for sizes in _find_series(self.tables["runs"]) for row in self._rows(sizes)]
        if not rows:
            return None
        figures = [
            charts.lines(
                f"learning-curve{number or ''}",
                f"{measure} by the amount of training data",
                [self._line(points) for _, points in its_rows.groupby("series", sort=False)],
                x_label=f"training {self.terms.patients}",
                y_label=str(measure),
            )
            for number, (measure, its_rows) in enumerate(pd.DataFrame(rows).groupby("measure"))
        ]
        return Content(figures=figures, tables=[self.table("learning-curve", rows)])

    def _rows(self, sizes: Mapping[str, float]) -> Iterator[Record]:
        scores = {name: found for name in sizes if (found := self._score(name))}
        if len({sizes[name] for name in scores}) < 2:
            return
        *_, largest = scores
        for name, (measure, score) in scores.items():
            yield {
                "series": largest,
                "experiment": name,
                "training_patients": sizes[name],
                "measure": measure,
                "value": score.value,
                "low": score.low,
                "high": score.high,
            }

    def _score(self, experiment: str) -> tuple[str, Estimate] | None:
        """Return the name and the held-out value of the task's main measure, if it was scored."""
        if (kind := self.terms.object_kind) and "summary" in self.tables:
            summary = self.tables["summary"]
            rows = summary[summary["experiment"].eq(experiment) & summary["subset"].eq(ALL_CLASSES)]
            for row in rows[rows["measure"].isin(MAIN_OBJECT_MEASURES[kind])].to_dict("records"):
                score = Estimate(row["value"], row["low"], row["high"])
                return score_name(row["measure"]), score
        for measure in TASK_MEASURES:
            if measure.table in self.tables:
                scores = measure.select(self.tables[measure.table])
                if len(scores := scores[scores["experiment"] == experiment]):
                    return measure.label, measure.estimate(scores)
        return None

    def _line(self, points: pd.DataFrame) -> charts.Line:
        label = self.terms.title_of(points["series"].iloc[0])
        band = points[["low", "high"]].astype(float)
        ends = band.to_numpy().T if band.notna().all(axis=None) else ()
        return charts.Line(label, points["training_patients"], points["value"], *ends)


def _find_series(runs: pd.DataFrame) -> list[dict[str, float]]:
    """Return each series' mean numbers of training patients by experiment, the smallest first."""
    experiments = runs.groupby("experiment", sort=False).agg(
        {"diff": "first", "num_patients": "mean"}
    )
    series: dict[str, dict[str, float]] = defaultdict(dict)
    varied = set()
    for name, diff, size in experiments.dropna().sort_values("num_patients").itertuples():
        changes = json.loads(diff)
        amount = changes.pop("training_patients", None)
        key = json.dumps(changes, sort_keys=True)
        series[key][name] = size
        if amount:
            varied.add(key)
    return [sizes for key, sizes in series.items() if key in varied and len(sizes) > 1]
