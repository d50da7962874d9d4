"""Classes compared: every measure of each, confusion matrices, calibration."""

from quorum.report import charts
from quorum.report.tables import Section, declared
from quorum.tasks.headlines.classification import confusion

TITLE = "Each class and model"
PLACES = {"models": 25}
NEEDS = ("classifier_summary", "classifier_calibration", "classifier_confusion")
USES = ("classifier_scores",)
FRACTIONS = ["mean_probability", "share_true"]


def section(inputs) -> Section:
    """Return all measures over all runs, the other models' confusion matrices, and calibration."""
    summary = inputs.ordered("classifier_summary")
    pooled, names = summary[summary["fold"].isna()], list(summary["experiment"].unique())
    table = declared("classifiers", pooled)
    names.remove(inputs.main(names))  # its matrix is part of the main result
    tables = [confusion(inputs.tables, name) for name in names]
    figures = [
        charts.matrix(f"confusion-{name}", **one)
        for name, one in zip(names, tables, strict=True) if one
    ]  # fmt: skip
    figures.append(charts.calibration(
        "classifier-calibration", "Probability and observed fraction", calibration(inputs),
        *FRACTIONS, x_label="mean probability", y_label="fraction of the class",
    ))  # fmt: skip
    return Section("all measures, calibration", {}, [table], figures)


def calibration(inputs):
    """Return each model's FRACTIONS by bin, over all classes, grouped by experiment."""
    frame = inputs.ordered("classifier_calibration").query("subject == 'classifier'")
    sums = frame[FRACTIONS].mul(frame["num_scores"], axis=0).assign(total=frame["num_scores"])
    sums = sums.groupby([frame["experiment"], frame["bin"]]).sum()
    return sums.div(sums["total"], axis=0).groupby("experiment", sort=False)
