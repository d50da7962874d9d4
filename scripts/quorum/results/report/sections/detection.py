"""Detectors compared: on the same nodules, with radiologists, and by size and texture."""

from collections.abc import Sequence

import pandas as pd

from quorum.learning.tasks.detection.measures import COORDINATES_MM
from quorum.metrics.bootstrap import Bootstrap, significant_signs
from quorum.pages.formatting import Record
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section
from quorum.results.report.summaries.detection import draw_froc, froc_lines

_VERDICTS = {1: "more", -1: "fewer", 0: "inconclusive", None: "inconclusive"}


@SECTIONS.register
class Detectors(Section):
    """What the main result leaves out."""

    title = "Detectors compared"
    pages = {"models": 13}
    required_tables = ("detections", "detection_froc", "detection_groups")
    optional_tables = ("detection_readers",)

    def build(self) -> Content:
        """Return all FROC curves, the differences between detectors, and sensitivity by group."""
        curves = self.inputs.ordered("detection_froc")
        is_pasted = self.inputs.data_kind == "pasted"
        # With pasted nodules, the bootstrap resamples the copies of scans, or there would be no
        # interval. That interval is too narrow: a scan's copies share its lungs and some nodules.
        cluster = "sample_id" if is_pasted else "patient_id"
        experiments = list(curves["experiment"].unique())
        tables = []
        if differences := sensitivity_differences(self.tables["detections"], experiments, cluster):
            interval = "95 % CI over copies: too narrow" if is_pasted else "95 % CI"
            tables.append(self.table("detection-differences", differences, interval=interval))
        tables.append(self.table("detection-groups", self.inputs.ordered("detection_groups")))

        figures = [
            draw_froc("froc", "Nodules found, by false positives", froc_lines(curves, self.terms))
        ]
        # Radiologists are only compared on scans without pasted nodules: hardly any are left then.
        if "detection_readers" in self.tables and not is_pasted:
            title = "Nodules found that at least two of the other readers marked"
            lines = froc_lines(self.inputs.ordered("detection_readers"), self.terms)
            figures.append(draw_froc("froc-readers", title, lines))
        return Content("by size and texture, beside radiologists", tables, figures)


def sensitivity_differences(
    detections: pd.DataFrame, experiments: Sequence[str], cluster: str
) -> list[Record]:
    """Return each experiment's sensitivity minus that of the first, paired by nodule.

    Each row has the difference with its interval, and a verdict on whether it is significant.

    Args:
        detections: The table of that name.
        experiments: At least one. The first is the reference, and gets no row.
        cluster: The column whose values the bootstrap resamples.
    """
    # The table also has rows of candidates. Only known nodules are `found` or `missed`.
    nodules = detections[detections["outcome"].isin(["found", "missed"])]
    nodules = nodules.assign(is_found=nodules["outcome"] == "found")
    keys = ["patient_id", "sample_id", *COORDINATES_MM]
    # A row per nodule and a column per experiment: the share of its runs that found the nodule.
    share_found = nodules.pivot_table("is_found", keys, "experiment", aggfunc="mean")
    first, *others = experiments
    rows: list[Record] = []
    differences = []
    for experiment in others:
        gains = (share_found[experiment] - share_found[first]).dropna().astype(float)
        differences.append(
            Bootstrap().mean_difference(gains, gains.index.get_level_values(cluster))
        )
        rows.append({"experiment": experiment, "first": first, "num_nodules": len(gains)})
    for row, difference, sign in zip(
        rows, differences, significant_signs(differences), strict=True
    ):
        row.update(difference.as_row(), verdict=_VERDICTS[sign])
    return rows
