"""Instances and boxes: the panoptic quality, or the average precision."""

import pandas as pd

from quorum.agreement.lesion_scores.summary import MAIN_OBJECT_MEASURES
from quorum.metrics.bootstrap import Estimate
from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.pages.scores import score_name, state_estimate
from quorum.results.evaluation.object_scores import ALL_CLASSES
from quorum.results.report import SUMMARIES
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)

_MAX_NAMED_CLASSES = 5


@SUMMARIES.register
class ObjectSummary(Summary):
    """The `MAIN_OBJECT_MEASURES`."""

    table = "summary"

    def summarize(self, results: pd.DataFrame) -> MainResult | None:
        """Return the main model's measures; the first of them also for the other models."""
        kind = self.terms.object_kind
        if kind is None:
            return None
        experiment = self.inputs.main_experiment(results["experiment"])
        results = results[results["measure"].isin(MAIN_OBJECT_MEASURES[kind])]
        model = results[results["experiment"] == experiment]
        first = model.iloc[0]
        is_comparable = results["measure"].eq(first["measure"]) & results["subset"].eq(ALL_CLASSES)
        others = other_experiments(results[is_comparable], experiment)
        measure = score_name(first["measure"])
        article, verb = ("an", "find") if kind == "boxes" else ("a", "find and outline")
        on_test_set = self.inputs.test_set_summary.merge(
            model.loc[model["subset"] == ALL_CLASSES, ["experiment", "subset", "measure"]]
        )
        return MainResult(
            experiment=experiment,
            question=f"How well does a model {verb} each object?",
            answer=f"{self.subject(experiment)} reaches {article} {measure} "
            f"of {state_estimate(estimate_in(first))}",
            measure=measure,
            rows=[ResultRow(experiment, estimate_in(first)), *others],
            figure=None if others else self._draw_distribution(experiment),
            lists_other_measures=True,
            note=self._note(experiment),
            num_samples=first["num_samples"],
            num_patients=first["num_patients"],
            other_measures=self._by_name(model.iloc[1:]) | self._by_name(on_test_set, "test set: "),
        )

    def _by_name(self, rows: pd.DataFrame, prefix: str = "") -> dict[str, Estimate]:
        """Return some rows' measures. Those of many classes are left to the table of them all."""
        names_classes = len(self.inputs.structure_labels) <= _MAX_NAMED_CLASSES
        measures = {}
        for row in rows.dropna(subset="value").to_dict("records"):
            name = score_name(row["measure"])
            if row["subset"] == ALL_CLASSES:
                measures[prefix + name] = estimate_in(row)
            elif names_classes:
                measures[f"{self.inputs.structure_label(row['subset'])}: {name}"] = estimate_in(row)
        return measures

    def _draw_distribution(self, experiment: str) -> RenderedChart:
        f1 = self.inputs.object_f1(experiment)
        title = f"F1 of each {self.terms.sample}"
        return charts.histogram("f1-distribution", title, f1, x_label="F1 with the reference")

    def _note(self, experiment: str) -> str:
        if self.inputs.require_samples().num_readers.max() < 2:
            return ""
        reference = "The reference has the objects that at least half of the readers marked."
        return f"{reference} {self.verdict(experiment)}".strip()
