"""Classes: how many answers are right, beside always giving the most frequent one."""

import math

import pandas as pd

from quorum.pages import charts
from quorum.pages.figures import Figure
from quorum.pages.formatting import format_percent
from quorum.results.report import SUMMARIES
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
    without_interval,
)

_ALL_CLASSES = "all"  # in the column `class`, if each sample has exactly one
_SEVERAL_LABELS = "several"  # in the column `label`, if they can occur together
_QUESTION = "Can a network tell the classes apart?"


@SUMMARIES.register
class ClassificationSummary(Summary):
    """The accuracy over exclusive classes, or else the AUROC."""

    table = "classifier_summary"

    def summarize(self, results: pd.DataFrame) -> MainResult:
        """Return the main classifier's result over all folds.

        It is the accuracy if each sample has exactly one class, and otherwise the AUROC.
        """
        # The rows without a fold are those that pool all runs.
        pooled = results[results["fold"].isna()].dropna(subset="value")
        experiment = self.inputs.main_experiment(pooled["experiment"])
        rows = pooled[pooled["experiment"] == experiment]
        if _ALL_CLASSES in set(rows["class"]):
            return self._accuracy(pooled, rows, experiment)
        return self._auroc(pooled, rows, experiment)

    def _accuracy(self, pooled: pd.DataFrame, rows: pd.DataFrame, experiment: str) -> MainResult:
        """Return an experiment's accuracy, beside that of always answering the commonest class.

        `pooled` has all experiments' rows over all folds, and `rows` this experiment's.
        """
        accuracy = estimate_in(rows[rows["class"] == _ALL_CLASSES].iloc[0])
        classes = rows[rows["class"] != _ALL_CLASSES]
        commonest = classes.loc[classes["num_true"].idxmax()]
        prevalence = commonest["num_true"] / commonest["num_samples"]
        baseline = ResultRow(f"always “{commonest['class']}”", without_interval(prevalence))
        return MainResult(
            experiment=experiment,
            question=_QUESTION,
            answer=f"{self.subject(experiment)} finds the right class in "
            f"**{format_percent(accuracy.value)}** of cases, "
            f"always answering “{commonest['class']}” in **{format_percent(prevalence)}**",
            measure="right answers, %",
            rows=[
                ResultRow(experiment, accuracy),
                baseline,
                *other_experiments(pooled[pooled["class"] == _ALL_CLASSES], experiment),
            ],
            num_samples=rows["num_samples"].max(),
            num_patients=rows["num_patients"].max(),
            figure=draw_confusion(self.inputs, experiment),
            is_share=True,
            baseline=baseline,
        )

    def _auroc(self, pooled: pd.DataFrame, rows: pd.DataFrame, experiment: str) -> MainResult:
        """Return an experiment's mean AUROC over the classes, compared with baselines.

        The baselines are chance and, if it was scored, the nodule's diameter alone. `pooled` has
        all experiments' rows over all folds, and `rows` this experiment's.
        """
        classes = rows["class"].unique().tolist()
        # A group has one row per class.
        groups = pooled[pooled["measure"] == "auroc"].groupby(["subject", "experiment"], sort=False)
        aurocs = groups[["value", "low", "high"]].mean().astype(float).reset_index()
        if len(classes) > 1:
            aurocs = aurocs.assign(low=math.nan, high=math.nan)  # a mean of intervals isn't one
        # A subject is the classifier, the diameter as a baseline, or the difference of the two.
        by_subject = aurocs[aurocs["experiment"] == experiment].set_index("subject")
        model = ResultRow(experiment, estimate_in(by_subject.loc["classifier"]))
        baselines = [ResultRow("chance", without_interval(0.5))]
        if "diameter" in by_subject.index:
            diameter = estimate_in(by_subject.loc["diameter"])
            gain = estimate_in(by_subject.loc["difference"])
            baselines.insert(0, ResultRow("the diameter alone", diameter, gain))
        others = other_experiments(aurocs[aurocs["subject"] == "classifier"], experiment)
        positives = f"“{classes[0]}”" if len(classes) == 1 else f"{len(classes)} classes"
        caveat = "Suspicion is what radiologists’ ratings say, not a diagnosis."
        return MainResult(
            experiment=experiment,
            question=_QUESTION,
            answer=f"{self.subject(experiment)} tells {positives} from the rest with an AUROC of "
            f"**{model.value:.2f}**, {baselines[0].name} **{baselines[0].value:.2f}**",
            measure="AUROC",
            rows=[model, *baselines, *others],
            note=caveat if "suspicious" in classes else "",
            num_samples=rows["num_samples"].max(),
            num_patients=rows["num_patients"].max(),
            figure=draw_confusion(self.inputs, experiment),
            baseline=baselines[0],
        )


def draw_confusion(inputs: ReportInputs, experiment: str) -> Figure | None:
    """Return an experiment's confusion matrix; None for labels that can occur together."""
    confusion = inputs.tables["classifier_confusion"]
    confusion = confusion[confusion["experiment"] == experiment]
    if confusion.empty or (confusion["label"] == _SEVERAL_LABELS).any():
        return None
    title = f"Answers of {experiment}: click for images"
    return charts.confusion_matrix(f"confusion-{experiment}", title, confusion, experiment)
