"""Classes: the accuracy or the AUROC, beside what is reached without the images."""

from dataclasses import replace

import pandas as pd

from quorum.data.samples.checks import SHORTCUT_ACCURACY, SHORTCUT_AUROC
from quorum.inference.diagnostic_measures import ALL_CLASSES
from quorum.learning.tasks.classification import MULTI_LABEL, ClassificationConfig
from quorum.metrics.bootstrap import Estimate
from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import capitalize, format_percent
from quorum.pages.scores import score_name, state_estimate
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
        pooled = results[results["fold"].isna()]
        experiment = self.inputs.main_experiment(pooled["experiment"])
        rows = pooled[pooled["experiment"] == experiment]
        if "accuracy" in _estimates(rows, ALL_CLASSES):
            return self._with_shortcuts(self._accuracy(pooled, rows, experiment), SHORTCUT_ACCURACY)
        return self._with_shortcuts(self._auroc(pooled, rows, experiment), SHORTCUT_AUROC)

    def _with_shortcuts(self, result: MainResult, check_name: str) -> MainResult:
        """Add the shortcut baseline, if it was measured for the labels that the model predicts."""
        checks = self.inputs.tables.get("checks")
        if checks is None or check_name not in set(checks["check"]):
            return result
        task = self.inputs.study.experiment(result.experiment).settings.task
        if not (isinstance(task, ClassificationConfig) and task.label == "class"):
            return result
        check = checks[checks["check"] == check_name].fillna({"detail": ""}).iloc[0]
        baseline = ResultRow(check["scope"], without_interval(check["value"]))
        return replace(
            result,
            rows=[result.rows[0], baseline, *result.rows[1:]],
            caution=check["detail"],
            explanation=f"“{capitalize(check['scope'])}” is a baseline that sees no pixel, only "
            "such facts about an image as its width and height.",
        )

    def _accuracy(self, pooled: pd.DataFrame, rows: pd.DataFrame, experiment: str) -> MainResult:
        """Return an experiment's accuracy, beside that of always predicting the majority class.

        `pooled` has all experiments' rows over all folds, and `rows` this experiment's.
        """
        overall = _estimates(rows, ALL_CLASSES)
        accuracy = overall["accuracy"]
        accuracies = pooled[(pooled["class"] == ALL_CLASSES) & (pooled["measure"] == "accuracy")]
        classes = rows[rows["class"] != ALL_CLASSES]
        majority = classes.loc[classes["num_true"].idxmax()]
        prevalence = majority["num_true"] / majority["num_samples"]
        baseline = ResultRow(f"always “{majority['class']}”", without_interval(prevalence))
        return MainResult(
            experiment=experiment,
            question=_QUESTION,
            answer=f"{self.subject(experiment)} has an accuracy of "
            f"{state_estimate(accuracy, is_share=True)}, compared with "
            f"**{format_percent(prevalence)}** for always answering “{majority['class']}”",
            other_measures=_select(overall, "balanced_accuracy", "weighted_kappa"),
            measure="accuracy, %",
            rows=[
                ResultRow(experiment, accuracy),
                baseline,
                *other_experiments(accuracies, experiment),
            ],
            has_classes=True,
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
        classes = [name for name in rows["class"].unique() if name != ALL_CLASSES]
        # An experiment's first class is `ALL_CLASSES`, or else its only one.
        is_main = pooled["class"] == pooled.groupby("experiment")["class"].transform("first")
        aurocs = pooled[is_main & (pooled["measure"] == "auroc")]
        # A subject is the classifier, the diameter as a baseline, or the difference of the two.
        by_subject = aurocs[aurocs["experiment"] == experiment].set_index("subject")
        model = ResultRow(experiment, estimate_in(by_subject.loc["classifier"]))
        baselines = [ResultRow("chance", without_interval(0.5))]
        if "diameter" in by_subject.index:
            diameter = estimate_in(by_subject.loc["diameter"])
            gain = estimate_in(by_subject.loc["difference"])
            baselines.insert(0, ResultRow("the diameter alone", diameter, gain))
        others = other_experiments(aurocs[aurocs["subject"] == "classifier"], experiment)
        positives = f"“{classes[0]}”"
        if len(classes) > 1:
            positives = f"{len(classes)} findings"
        main_measures = _estimates(rows, rows["class"].iloc[0])
        caveat = (
            "“Suspicion” is how likely radiologists rated a nodule to be malignant. It is not a "
            "diagnosis."
        )
        return MainResult(
            experiment=experiment,
            question=_QUESTION,
            answer=f"{self.subject(experiment)} detects {positives} with an AUROC of "
            f"{state_estimate(model.estimate)}, compared with **{baselines[0].value:.2f}** "
            f"for {baselines[0].name}",
            other_measures=_select(main_measures, "sensitivity", "specificity"),
            measure="AUROC",
            rows=[model, *baselines, *others],
            note=caveat if "suspicious" in classes else "",
            has_classes=True,
            num_samples=rows["num_samples"].max(),
            num_patients=rows["num_patients"].max(),
            figure=draw_confusion(self.inputs, experiment),
            baseline=baselines[0],
        )


def draw_confusion(inputs: ReportInputs, experiment: str) -> RenderedChart | None:
    """Return an experiment's confusion matrix; None for labels that can occur together."""
    confusion = inputs.tables["classifier_confusion"]
    confusion = confusion[confusion["experiment"] == experiment]
    if confusion.empty or (confusion["label"] == MULTI_LABEL).any():
        return None
    title = f"Predictions of {inputs.display_name(experiment)}: click for images"
    return charts.confusion_matrix(f"confusion-{experiment}", title, confusion, experiment)


def _estimates(rows: pd.DataFrame, class_name: str) -> dict[str, Estimate]:
    """Return the classifier's measures of a class, from one experiment's pooled rows."""
    rows = rows[(rows["class"] == class_name) & (rows["subject"] == "classifier")]
    return {row["measure"]: estimate_in(row) for _, row in rows.iterrows()}


def _select(estimates: dict[str, Estimate], *measures: str) -> dict[str, Estimate]:
    return {score_name(name): estimates[name] for name in measures if name in estimates}
