"""Nodules in whole scans: how many are found, beside a simple blob detector and radiologists."""

from collections.abc import Sequence

import numpy as np
import pandas as pd

from quorum.core.data_kinds import label_of
from quorum.learning.tasks.detection.measures import OPERATING_RATE
from quorum.metrics.bootstrap import MIN_PATIENTS
from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import format_percent
from quorum.pages.scores import state_estimate
from quorum.pages.tables import Heading
from quorum.results.report import SUMMARIES
from quorum.results.report.labels import Terms
from quorum.results.report.summary import (
    MainResult,
    ResultRow,
    Summary,
    estimate_in,
    other_experiments,
)

_BLOB_DETECTOR = "a simple blob detector"
_CURVE_LABELS = {
    "network": "{experiment}",
    "blobs": _BLOB_DETECTOR,
    "reader": "the average radiologist",
}
_CPM = Heading("cpm", "mean over ⅛ to 8 (CPM)", digits=2)


@SUMMARIES.register
class DetectionSummary(Summary):
    """The sensitivity at one false positive per scan, and the mean over LUNA16's rates."""

    table = "detection_froc"

    def summarize(self, results: pd.DataFrame) -> MainResult:
        """Return the main detector's result, with its FROC curve."""
        # LUNA16's competition performance metric (CPM): the mean sensitivity over the FROC curve.
        cpm = results.groupby(["experiment", "subject"])["sensitivity"].mean().rename("cpm")
        # Each curve's point at one false positive per scan, with the curve's CPM beside it.
        points = results[results["false_positives_per_scan"] == OPERATING_RATE]
        points = points.rename(columns={"sensitivity": "value"}).merge(cpm.reset_index())
        experiment = self.inputs.main_experiment(points["experiment"])
        by_subject = points[points["experiment"] == experiment].set_index("subject")
        network = by_subject.loc["network"]
        blobs = by_subject.loc["blobs"]
        curves = results[results["experiment"] == experiment]
        num_patients = self.inputs.tables["detections"]["patient_id"].nunique()
        # A mean over rates promises a precision that a few patients' scans don't have.
        shows_cpm = label_of(self.inputs.data_kind).is_simulated or num_patients >= MIN_PATIENTS
        return MainResult(
            experiment=experiment,
            question="How many nodules does a network find?",
            answer=f"{self.subject(experiment)} finds "
            f"{state_estimate(estimate_in(network), is_share=True)} of {network['num_nodules']} "
            "nodules at one false positive per scan, compared with "
            f"**{format_percent(blobs['value'])}** for {_BLOB_DETECTOR}",
            measure="nodules found at one false positive per scan, %",
            rows=[
                ResultRow(experiment, estimate_in(network), extras={"cpm": network["cpm"]}),
                ResultRow(_BLOB_DETECTOR, estimate_in(blobs), extras={"cpm": blobs["cpm"]}),
                *other_experiments(points[points["subject"] == "network"], experiment, ["cpm"]),
            ],
            note=self._beside_readers(experiment),
            num_samples=network["num_scans"],
            num_patients=num_patients,
            figure=draw_froc("froc-main", "FROC curve", froc_lines(curves, self.terms)),
            extra_headings=[_CPM] if shows_cpm else [],
            is_share=True,
        )

    def _beside_readers(self, experiment: str) -> str:
        """Return a sentence that compares the network's sensitivity with the average reader's.

        Both are scored on the nodules that at least two of the other readers marked, at the
        reader's rate of false positives. Without such results on real scans, return "".
        """
        curves = self.inputs.tables.get("detection_readers")
        if curves is None or self.inputs.data_kind != "scan":
            return ""
        curves = curves[curves["experiment"] == experiment]
        readers = curves[curves["subject"] == "reader"]
        network = curves[curves["subject"] == "network"]
        if readers.empty or network.empty:
            return ""
        reader = readers.iloc[0]
        rate = reader["false_positives_per_scan"]
        sensitivity = np.interp(rate, network["false_positives_per_scan"], network["sensitivity"])
        return (
            "Each radiologist was scored on the nodules that at least two of the other "
            "radiologists marked. The average radiologist finds "
            f"{format_percent(reader['sensitivity'])} of them, with {rate:.2f} false positives "
            "per scan. At that rate of false positives, the model finds "
            f"{format_percent(float(sensitivity))}."
        )


def froc_lines(curves: pd.DataFrame, terms: Terms) -> list[charts.Line]:
    """Return the curves of `detection_froc` or `detection_readers`. A reader is a single point."""
    return [
        charts.Line(
            _CURVE_LABELS[subject].format(experiment=terms.title_of(experiment)),
            curve["false_positives_per_scan"],
            curve["sensitivity"],
            curve["low"],
            curve["high"],
        )
        for (experiment, subject), curve in curves.groupby(["experiment", "subject"], sort=False)
    ]


def draw_froc(name: str, title: str, curves: Sequence[charts.Line]) -> RenderedChart:
    """Return sensitivity against false positives per scan, on LUNA16's axes."""
    return charts.lines(
        name,
        title,
        curves,
        x_label="false positives per scan",
        y_label="nodules found, %",
        y_range=(0, 100),
        is_x_logarithmic=True,
        is_percent=True,
    )
