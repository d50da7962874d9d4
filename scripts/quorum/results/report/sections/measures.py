"""All measures of models and readers, and what influences the Dice."""

import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.agreement.scoring import HIT_IOU
from quorum.agreement.summarizing import split_measure
from quorum.data.samples.shards import PIXEL
from quorum.pages import charts
from quorum.pages.figures import RenderedChart
from quorum.pages.formatting import Record, python_rows, python_value
from quorum.results.evaluation.comparison import central_clicks
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section


@SECTIONS.register
class Measures(Section):
    """What the main result leaves out."""

    title = "All measures"
    pages = {"models": 90}
    required_tables = ("summary", "scores", "sample_results")
    optional_tables = ("offsets",)
    is_folded = True

    def build(self) -> Content:
        """Return all measures, beside a reader's and against each reference, and their meanings."""
        summary = self.inputs.ordered("summary")
        scores = central_clicks(self.tables["scores"])
        figures = [self._draw_offsets(), self._draw_against_reader(), self._draw_by_size()]
        return Content(
            gist="HD95, surface Dice, volume and more",
            tables=[
                self.table("measures", _beside_readers(summary)),
                self.table("summary", summary),
            ],
            figures=[figure for figure in figures if figure],
            values={
                "consensus": self.inputs.consensus_method,
                "samples": self.inputs.require_samples(),
                "is_in_pixels": self.terms.length_unit == PIXEL,
                "definitions": {
                    self.terms.measure_label(name): measure.definition
                    for name, measure in MEASURES.items()
                    if scores[name].notna().any()
                },
                "readers_distance_mm": python_value(scores["readers_distance_mm"].mean()),
                "hit_iou": HIT_IOU,
            },
        )

    def _draw_offsets(self) -> RenderedChart | None:
        """Return the mean Dice by the click's distance from the centre of a reader's mask."""
        if "offsets" not in self.tables or self.tables["offsets"]["offset_mm"].nunique() < 2:
            return None
        lines = []
        for name, rows in self.inputs.ordered("offsets").groupby("experiment", sort=False):
            curve = rows.sort_values("offset_mm")
            title = self.terms.title_of(name)
            lines.append(
                charts.Line(title, curve["offset_mm"], curve["dice"], curve["low"], curve["high"])
            )
        return charts.lines(
            "offsets",
            "Accuracy of the click",
            lines,
            x_label=f"distance from a reader’s centre, {self.terms.length}",
            y_label="Dice with the consensus",
        )

    def _draw_against_reader(self) -> RenderedChart | None:
        points = self._sample_points("reader_dice", "model_dice")
        if not points:
            return None
        model = self.terms.title_of(self.inputs.shown_experiment)
        return charts.scatter(
            "paired",
            f"{model} and {self.terms.reader}s, one dot per {self.terms.sample}",
            points,
            x_label=f"{self.terms.reader}’s Dice",
            y_label=f"Dice of {model}",
            has_diagonal=True,
        )

    def _draw_by_size(self) -> RenderedChart | None:
        points = self._sample_points("diameter_mm", "consensus_dice")
        if not points:
            return None
        return charts.scatter(
            "dice-diameter",
            f"{self.terms.title_of(self.inputs.shown_experiment)} by size",
            points,
            x_label=f"mean diameter, {self.terms.length}",
            y_label="Dice with the consensus",
        )

    def _sample_points(self, x_column: str, y_column: str) -> list[charts.Point]:
        """Return a point for each result of the shown experiment that has both values."""
        results = self.tables["sample_results"]
        results = results[results["experiment"] == self.inputs.shown_experiment]
        rows = results[[x_column, y_column, "sample_id"]].dropna().itertuples(index=False)
        return [charts.Point(x, y, f"{sample_id}: {y:.3f}") for x, y, sample_id in rows]


def _beside_readers(summary: pd.DataFrame) -> list[Record]:
    """Return one row per experiment and measure: the model's value, a reader's, their difference.

    The table `summary` has these as three rows, such as `dice`, `reader_dice` and
    `dice_difference`. Only comparisons with the other readers, on untruncated nodules, are used.
    """
    rows: dict[tuple[str, str], Record] = {}
    is_shown = (summary["reference"] == "others") & (summary["subset"] == "whole")
    for estimate in python_rows(summary[is_shown]):
        side, measure = split_measure(estimate["measure"])
        # The first of the three rows supplies the other columns, such as the experiment.
        row = rows.setdefault((estimate["experiment"], measure), estimate | {"measure": measure})
        row[side] = estimate["value"]
        row[f"{side}_low"] = estimate["low"]
        row[f"{side}_high"] = estimate["high"]
    return list(rows.values())
