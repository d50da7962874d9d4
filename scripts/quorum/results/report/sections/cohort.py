"""The cohort's flow diagram: from all annotations to the scored nodules, with reasons."""

import dataclasses
import textwrap
from dataclasses import dataclass

from matplotlib.axes import Axes
from matplotlib.patches import FancyBboxPatch

from quorum.data.splits.split import TEST_PART
from quorum.pages.figures import GRID, SOFT_INK, Figure, open_canvas, series_color
from quorum.pages.formatting import python_rows
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section

# Sizes in the diagram [px].
_WIDTH = 450
_BOX_WIDTH = 216
_MAIN_LEFT = 2
_SIDE_LEFT = 232
_LINE_HEIGHT = 15
_LETTERS_PER_LINE = 30


@dataclass(frozen=True)
class _Step:
    criterion: str
    num_in: int
    num_dropped: int
    num_out: int
    note: str | None


@dataclass(frozen=True)
class _Box:
    heading: str
    text: str
    color: str = SOFT_INK

    @property
    def lines(self) -> list[str]:
        return textwrap.wrap(self.text, _LETTERS_PER_LINE)

    @property
    def height(self) -> int:
        return 30 + _LINE_HEIGHT * len(self.lines)

    def draw(self, axes: Axes, left: float, top: float) -> None:
        """Draw the frame with its centred text; `left` and `top` are its corner [px]."""
        frame = FancyBboxPatch((left, top), _BOX_WIDTH, self.height, "round,pad=0,rounding_size=8")
        frame.set(fill=False, edgecolor=self.color, linewidth=1.4)
        axes.add_artist(frame)
        center = left + _BOX_WIDTH / 2
        axes.text(center, top + 20, self.heading, ha="center", weight="bold")
        for number, line in enumerate(self.lines):
            axes.text(center, top + 36 + _LINE_HEIGHT * number, line, ha="center", color=SOFT_INK)


@SECTIONS.register
class CohortFlow(Section):
    """How many nodules each criterion left out."""

    title = "From annotations to scored nodules"
    pages = {"cohort": 10}
    required_tables = ("attrition", "nodules", "dropped_samples", "splits", "series")

    def build(self) -> Content:
        """Return the flow as a figure and a table."""
        steps = self._steps()
        return Content(
            tables=[self.table("cohort-flow", [dataclasses.asdict(step) for step in steps])],
            figures=[_draw_flow(steps)],
            values={
                "num_series": len(self.tables["series"]),
                "num_annotated": steps[0].num_in,
                "num_selected": len(self.tables["nodules"]),
                "num_patients": self.tables["nodules"]["patient_id"].nunique(),
                "num_scored": steps[-1].num_out,
            },
        )

    def _steps(self) -> list[_Step]:
        """Return the steps of the flow: each criterion that a nodule must meet, with its counts.

        The criteria of the selection come first, then those of `_losses_after_selection`.
        """
        steps = [
            _Step(row["criterion"], row["num_in"], row["num_dropped"], row["num_out"], row["note"])
            for row in python_rows(self.tables["attrition"])
        ]
        num_left = len(self.tables["nodules"])
        for criterion, num_dropped, note in self._losses_after_selection():
            steps.append(_Step(criterion, num_left, num_dropped, num_left - num_dropped, note))
            num_left -= num_dropped
        return steps

    def _losses_after_selection(self) -> list[tuple[str, int, str]]:
        """Return why selected nodules weren't scored, as (criterion, number dropped, note).

        A criterion is phrased as what the remaining nodules have, not as why the others were
        dropped.
        """
        losses = [
            (f"a cube: not {reason.replace('_', ' ')}", int(count), "make_samples")
            for reason, count in self.tables["dropped_samples"]["reason"].value_counts().items()
        ]
        if "scores" not in self.tables:
            return losses
        samples = self.inputs.require_samples().table()
        unscored = samples[~samples["sample_id"].isin(self.tables["scores"]["sample_id"])]
        splits = self.tables["splits"]
        test_patients = splits.loc[splits["part"] == TEST_PART, "patient_id"]
        # A sample lacks a score if its patient is in the locked test set, or else because no run
        # held out its fold.
        num_test = int(unscored["patient_id"].isin(test_patients).sum())
        note = "their fold was only trained or validated on"
        losses.append(("outside the locked test set", num_test, "not predicted"))
        losses.append(("in a fold that was scored", len(unscored) - num_test, note))
        return losses


def _draw_flow(steps: list[_Step]) -> Figure:
    """Return the diagram: the remaining nodules to the left, those left out to the right."""
    highlight = series_color(0)
    boxes = [_Box(f"{steps[0].num_in:,} nodules", "groups of annotations", highlight)]
    boxes += [_Box(f"{step.num_out:,} nodules", step.criterion) for step in steps[:-1]]
    boxes.append(_Box(f"{steps[-1].num_out:,} nodules scored", steps[-1].criterion, highlight))
    side_boxes = [_side_box(step) for step in steps]
    height = 12 + sum(box.height for box in [*boxes, *side_boxes])
    center = _MAIN_LEFT + _BOX_WIDTH / 2
    with open_canvas("cohort-flow", _WIDTH, height) as canvas:
        axes = canvas.add_drawing_area()
        top = 6
        # There is one main box more than there are side boxes. It is drawn after the loop.
        for box, side_box in zip(boxes, side_boxes, strict=False):
            box.draw(axes, _MAIN_LEFT, top)
            top += box.height
            side_box.draw(axes, _SIDE_LEFT, top)
            axes.vlines(center, top, top + side_box.height, color=SOFT_INK, linewidth=1.2)
            axes.hlines(
                top + side_box.height / 2, center, _SIDE_LEFT, color=SOFT_INK, linewidth=1.2
            )
            top += side_box.height
        boxes[-1].draw(axes, _MAIN_LEFT, top)
        description = " ".join(
            f"{step.criterion}: {step.num_dropped} left out, {step.num_out} left." for step in steps
        )
        return canvas.finish("From groups of annotations to scored nodules", description)


def _side_box(step: _Step) -> _Box:
    """Return the box that says how many nodules a criterion left out, and why."""
    reason = (step.note or "").removeprefix("dropped: ") if step.num_dropped else ""
    return _Box(f"{step.num_dropped:,} left out", reason, GRID)
