"""Features that were learned without labels, compared with untrained ones."""

import math

import pandas as pd

from quorum.metrics.bootstrap import Difference, significant_signs
from quorum.pages.formatting import Record, python_rows
from quorum.results.report import SECTIONS
from quorum.results.report.labels import IS_BETTER
from quorum.results.report.section import Content, Section
from quorum_self_supervised.tasks.features import GAIN, LEARNED, PIXELS, UNTRAINED


@SECTIONS.register
class LinearProbes(Section):
    """What a linear model can tell from each network's features."""

    title = "Learning without labels"
    pages = {"index": 26}
    required_tables = ("probe_summary",)
    optional_tables = ("runs",)

    def build(self) -> Content | None:
        """Return what the features gain over those before training, by number of labels."""
        summary = self.inputs.ordered("probe_summary").dropna(subset="value")
        if summary.empty:
            return None
        rows = self._compare(summary)
        better = [
            f"{self.terms.title_of(row['experiment'])} with {row['num_labels']}"
            for row in rows
            if row["is_better"] == "yes"
        ]
        measure = self.terms.measure_label(summary["measure"].iloc[0])
        return Content(
            gist=f"{len(better)} of {len(rows)} clearly better than untrained",
            tables=[self.table("probes", rows, measure=measure)],
            values={"better": better},
        )

    def _compare(self, summary: pd.DataFrame) -> list[Record]:
        """Return the gain of learned over untrained features, per experiment and number of labels.

        In `summary`, the column `features` tells the rows of scores from those of this gain. Each
        returned row also has the three scores, the training time, and whether the gain is
        significant.
        """
        scores = summary.set_index(["features", "experiment", "num_labels"])["value"].to_dict()
        rows = python_rows(summary[summary["features"] == GAIN])
        signs = significant_signs([_difference(row) for row in rows])
        for row, sign in zip(rows, signs, strict=True):
            for features in (LEARNED, UNTRAINED, PIXELS):
                row[features] = float(scores[features, row["experiment"], row["num_labels"]])
            row["minutes"] = self.inputs.training_minutes(row["experiment"])
            row["is_better"] = IS_BETTER[sign]
        return rows


def _difference(row: Record) -> Difference:
    values = [row[column] for column in ("value", "low", "high", "p_value")]
    return Difference(*(math.nan if value is None else value for value in values))
