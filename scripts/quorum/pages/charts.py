"""The kinds of charts in the report. Each takes plain numbers, and returns a `RenderedChart`."""

import math
import re
import textwrap
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import quote

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.patches import Rectangle
from matplotlib.ticker import MaxNLocator
from numpy.typing import ArrayLike

from quorum.metrics.bootstrap import Estimate
from quorum.pages.figures import (
    GRID,
    HEIGHT,
    INK,
    SOFT_INK,
    WIDTH,
    Canvas,
    RenderedChart,
    open_canvas,
    series_color,
)
from quorum.pages.formatting import format_number, slug
from quorum.pages.scores import format_estimate

_LETTER_WIDTH = 7.0  # on average [px]
_MAX_LABEL_LETTERS = 26
_MAX_LEGEND_LETTERS = 60
_KEPT_FIRST_LETTERS = 8
_TEXT_LINE_HEIGHT = 15
_INTERVAL_ROW_HEIGHT = 34
_BAR_ROW_HEIGHT = 21
_LEGEND_ROW_HEIGHT = 18
_LEGEND_HANDLE_WIDTH = 36
_NUM_HISTOGRAM_BINS = 25
_CELL_SIDE = 0.96  # in a confusion matrix, whose cells are 1 apart
_FRACTIONS = {0.125: "⅛", 0.25: "¼", 0.5: "½"}


class Point(NamedTuple):
    """A dot of `scatter`."""

    x: float
    y: float
    tooltip: str


@dataclass(frozen=True)
class Line:
    """A line of `lines`. `low` and `high` are the ends of its confidence band, if it has one."""

    label: str
    x: ArrayLike
    y: ArrayLike
    low: ArrayLike = ()
    high: ArrayLike = ()
    has_dots: bool = True


class IntervalRow(NamedTuple):
    """A row of `intervals`. What is nan isn't drawn."""

    label: str
    estimate: Estimate
    color: int = 0


class Bar(NamedTuple):
    """A row of `bars`, with its label to the left and its text to the right."""

    label: str
    value: float
    text: str


def histogram(name: str, title: str, scores: ArrayLike, *, x_label: str) -> RenderedChart:
    """Return the distribution of scores in [0, 1], with a line at their mean.

    Missing scores are left out, and counted in the description.
    """
    all_scores = np.asarray(scores, dtype=float)
    present = all_scores[np.isfinite(all_scores)]
    counts, edges = np.histogram(present, bins=_NUM_HISTOGRAM_BINS, range=(0.0, 1.0))
    summary = f"{len(present)} values, {len(all_scores) - len(present)} missing"
    with open_canvas(name) as canvas:
        axes = _add_plot(canvas, x_label, "count")
        axes.set(xlim=(0, 1), ylim=(0, 1.15 * max(int(counts.max()), 1)))
        axes.yaxis.set_major_locator(MaxNLocator(5, integer=True))
        for position in np.flatnonzero(counts):
            low, high = edges[position : position + 2]
            url = canvas.tooltip(f"{low:.2f} to {high:.2f}: {counts[position]}")
            bar = Rectangle((low, 0), 0.95 * (high - low), int(counts[position]), url=url)
            bar.set(facecolor=series_color(0), alpha=0.75)
            axes.add_artist(bar)
        if len(present):
            _draw_vertical_line(axes, float(present.mean()), f"mean {present.mean():.3f}")
            summary += f", mean {present.mean():.3f}, median {np.median(present):.3f}"
        return canvas.finish(title, f"Histogram of {x_label}: {summary}.")


def scatter(
    name: str,
    title: str,
    points: Iterable[Point],
    *,
    x_label: str,
    y_label: str,
    has_diagonal: bool = False,
    levels: Mapping[str, float] | None = None,
) -> RenderedChart:
    """Return one dot per point.

    Args:
        name: That of the figure's file.
        title: Its caption.
        points: The dots; y is in [0, 1] unless there are `levels`.
        x_label: What x is.
        y_label: What y is.
        has_diagonal: Whether x is in [0, 1] too, and equality is drawn.
        levels: The y of horizontal lines, by their labels.
    """
    dots = [point for point in points if math.isfinite(point.x) and math.isfinite(point.y)]
    levels = levels or {}
    with open_canvas(name) as canvas:
        axes = _add_plot(canvas, x_label, y_label)
        largest_x = max((dot.x for dot in dots), default=0.0) or 1.0
        axes.set(xlim=(0, 1.03 * largest_x), ylim=(0, 1))
        if has_diagonal:
            axes.set_xlim(0, 1)
            axes.plot([0, 1], [0, 1], color=INK, linewidth=1.2, linestyle="dashed")
        if levels:
            x_low, x_high = _padded_range(dot.x for dot in dots)
            axes.set_xlim(max(x_low, 0), x_high)
            axes.set_ylim(_padded_range([*(dot.y for dot in dots), *levels.values()]))
        _draw_dots(canvas, axes, dots, series_color(0), opacity=0.55)
        for label, level in levels.items():
            axes.axhline(level, color=INK, linewidth=1.2, linestyle="dashed")
            transform = (
                axes.get_yaxis_transform()
            )  # x = 1 is the right edge; y is in the data's unit
            axes.text(1, level, label, transform=transform, ha="right", va="bottom", weight="bold")
        # The description ends with the labels of the horizontal lines.
        sentences = [f"{y_label} against {x_label}, {len(dots)} dots", *levels]
        return canvas.finish(title, ". ".join(sentences) + ".")


def lines(
    name: str,
    title: str,
    series: Sequence[Line],
    *,
    x_label: str,
    y_label: str,
    y_range: tuple[float, float] | None = None,
    is_x_logarithmic: bool = False,
    is_percent: bool = False,
) -> RenderedChart:
    """Return lines with dots and confidence bands, below a legend if there are several.

    Args:
        name: That of the figure's file.
        title: Its caption.
        series: The lines.
        x_label: What x is.
        y_label: What y is.
        y_range: The ends of the y axis, in its own unit; by default those of the data.
        is_x_logarithmic: If so, there is a tick at each x of the longest line.
        is_percent: Whether y is a share, to be shown in percent.
    """
    scale = 100 if is_percent else 1
    labels = _wrap_labels([line.label for line in series], _MAX_LEGEND_LETTERS)
    num_text_lines = sum(label.count("\n") + 1 for label in labels) if len(series) > 1 else 0
    num_legend_rows = math.ceil(num_text_lines / _num_legend_columns(labels))
    legend_height = _LEGEND_ROW_HEIGHT * num_legend_rows
    with open_canvas(name, height=HEIGHT + legend_height) as canvas:
        axes = _add_plot(canvas, x_label, y_label, top=12 + legend_height)
        axes.margins(x=0, y=0.06)
        descriptions = [
            _draw_line(canvas, axes, line, series_color(number), scale)
            for number, line in enumerate(series)
        ]
        if y_range:
            axes.set_ylim(y_range)
        if is_x_logarithmic and series:
            _use_logarithmic_ticks(axes, max((np.asarray(line.x) for line in series), key=len))
        if num_legend_rows:
            _draw_legend(canvas, axes, labels)
        return canvas.finish(title, f"{y_label} against {x_label}: {'; '.join(descriptions)}.")


def calibration(
    name: str, title: str, curves: Sequence[Line], *, x_label: str, y_label: str
) -> RenderedChart:
    """Return observed against expected fractions, with the ideal diagonal."""
    ideal = Line("ideal", [0.0, 1.0], [0.0, 1.0], has_dots=False)
    return lines(name, title, [*curves, ideal], x_label=x_label, y_label=y_label, y_range=(0, 1))


def intervals(
    name: str,
    title: str,
    rows: Sequence[IntervalRow],
    *,
    x_label: str,
    limits: Mapping[str, float] | None = None,
    includes_zero: bool = False,
) -> RenderedChart:
    """Return a forest plot: each value as a dot, and its interval as a bar.

    `limits` are vertical lines by their labels, such as a margin. With `includes_zero`, the axis
    does so whatever the values.
    """
    limits = limits or {}
    labels = _wrap_labels([row.label for row in rows], _MAX_LABEL_LETTERS)
    num_breaks = max((label.count("\n") for label in labels), default=0)
    row_height = _INTERVAL_ROW_HEIGHT + _TEXT_LINE_HEIGHT * num_breaks
    estimates = [row.estimate for row in rows]
    ends = [end for estimate in estimates for end in (estimate.value, estimate.low, estimate.high)]
    if any(math.isfinite(estimate.low) for estimate in estimates):
        x_label += " (95 % CI)"
    if includes_zero:
        ends.append(0.0)
    x_low, x_high = _padded_range([*ends, *limits.values()])
    num_rows = max(len(rows), 1)
    descriptions = []
    with open_canvas(name, height=62 + row_height * num_rows) as canvas:
        axes = _add_plot(canvas, "", "", left=_label_margin(labels), top=18)
        axes.set(xlim=(x_low, x_high), ylim=(num_rows - 0.5, -0.5))
        axes.set_yticks(range(len(rows)), labels, color=INK)
        canvas.figure.supxlabel(x_label, x=0.97, y=6 / canvas.height, ha="right").set(
            color=SOFT_INK, fontsize=12
        )
        if x_low < 0 < x_high:
            _draw_vertical_line(axes, 0, "")
        for label, limit in limits.items():
            _draw_vertical_line(axes, limit, label, series_color(1))
        for y, (label, estimate, color_number) in enumerate(rows):
            color = series_color(color_number)
            tooltip = f"{label}: {format_estimate(estimate)}"
            axes.plot([estimate.low, estimate.high], [y, y], color=color, linewidth=3)
            if math.isfinite(estimate.value):
                _draw_dots(canvas, axes, [Point(estimate.value, y, tooltip)], color, diameter=11)
            descriptions.append(tooltip)
        return canvas.finish(title, f"{x_label}: {'; '.join(descriptions)}.")


def bars(name: str, title: str, rows: Sequence[Bar]) -> RenderedChart:
    """Return horizontal bars."""
    left = _label_margin([row.label for row in rows])
    num_rows = max(len(rows), 1)
    with open_canvas(name, max(640, left + 260), 12 + _BAR_ROW_HEIGHT * num_rows) as canvas:
        axes = canvas.add_axes(left=left, right=120, top=6, bottom=6)
        values = [row.value for row in rows]
        container = axes.barh(range(len(rows)), values, 0.66, color=series_color(0), alpha=0.75)
        axes.bar_label(container, [row.text for row in rows], padding=7, weight="bold")
        axes.set_yticks(range(len(rows)), [row.label for row in rows])
        axes.set(xticks=[], ylim=(num_rows - 0.5, -0.5))
        axes.spines["bottom"].set_visible(False)
        return canvas.finish(title, "; ".join(f"{row.label}: {row.text}" for row in rows))


def confusion_matrix(
    name: str, title: str, confusion: pd.DataFrame, experiment: str
) -> RenderedChart:
    """Return true classes as rows and predicted ones as columns. A cell links to its images.

    `confusion` holds one experiment's rows of the table `classifier_confusion`.
    """
    classes = sorted({*confusion["class_true"], *confusion["class_called"]}, key=_class_order)
    counts = confusion.groupby(["class_true", "class_called"])["num_scores"].sum().unstack()
    counts = counts.reindex(index=classes, columns=classes).fillna(0).astype(int)
    labels = [short_label(class_name) for class_name in classes]
    # The layout [px]. Column labels that are wider than a cell are slanted, and so overhang.
    label_width = _LETTER_WIDTH * max(map(len, labels))
    left = label_width + 36
    cell_width = float(np.clip((WIDTH - left) / len(classes), 40, 130))
    is_slanted = label_width > cell_width
    overhang = 0.7 * label_width if is_slanted else 0
    width = left + cell_width * len(classes) + overhang + 4
    height = 44 + overhang + min(cell_width, 54) * len(classes) + 16
    with open_canvas(name, width, height) as canvas:
        axes = canvas.add_axes(left=left, right=overhang + 4, top=44 + overhang, bottom=16)
        axes.set(xlim=(-0.5, len(classes) - 0.5), ylim=(len(classes) - 0.5, -0.5))
        axes.set(xlabel="predicted as", ylabel="true")
        axes.xaxis.set_label_position("top")
        axes.tick_params(bottom=False, labelbottom=False, labeltop=True, labelcolor=INK, length=0)
        axes.spines["bottom"].set_visible(False)
        axes.set_xticks(range(len(classes)), labels)
        axes.set_yticks(range(len(classes)), labels)
        if is_slanted:
            for tick_label in axes.get_xticklabels():
                tick_label.set(rotation=38, ha="left", rotation_mode="anchor")
        for row, column in np.ndindex(len(classes), len(classes)):
            _draw_confusion_cell(canvas, axes, counts, row, column, experiment)
        num_correct = np.trace(counts)
        total = counts.to_numpy().sum()
        return canvas.finish(title, f"{num_correct} of {total} predictions are correct.")


def short_label(label: str) -> str:
    """Return a label shortened to fit beside a chart.

    The `~setting=value` parts in the name of a sweep's experiment are reduced to their values. If
    the label is still too long, its middle is cut out, because such names differ at the end.
    """
    label = _without_setting_names(label)
    if len(label) <= _MAX_LABEL_LETTERS:
        return label
    num_last_letters = _MAX_LABEL_LETTERS - _KEPT_FIRST_LETTERS - 1
    return f"{label[:_KEPT_FIRST_LETTERS]}…{label[-num_last_letters:]}"


def _without_setting_names(label: str) -> str:
    """Return `unet, 0.1` for the name of a sweep's experiment, `unet~rate=0.1`."""
    return re.sub("~[^~=]+=", ", ", label)


def _wrap_labels(labels: Sequence[str], max_letters: int) -> list[str]:
    """Return the labels with line breaks. Each side of a long difference `a − b` starts a line.

    A sweep's settings are named only if their values don't tell the labels apart.
    """
    texts = [_without_setting_names(label) for label in labels]
    if len(set(texts)) < len(set(labels)):
        texts = [label.replace("~", ", ").replace("=", " = ") for label in labels]
    wrapped = []
    for text in texts:
        sides = re.split(" (?=− )", text) if len(text) > max_letters else [text]
        wrapped.append("\n".join(textwrap.fill(side, max_letters) for side in sides))
    return wrapped


def _add_plot(canvas: Canvas, x_label: str, y_label: str, **margins: float) -> Axes:
    """Add labelled axes with horizontal grid lines to a canvas, and return them.

    `margins` [px] are passed on to `Canvas.add_axes`.
    """
    axes = canvas.add_axes(**margins)
    axes.set(xlabel=x_label, ylabel=y_label)
    axes.grid(axis="y")
    axes.locator_params(nbins=5, steps=[1, 2, 5, 10])
    return axes


def _num_legend_columns(labels: Sequence[str]) -> int:
    """Return how many entries with these labels fit side by side in a chart; at least one."""
    longest_label = max(map(len, labels), default=0)
    entry_width = _LEGEND_HANDLE_WIDTH + _LETTER_WIDTH * longest_label
    return max(int(WIDTH // entry_width), 1)


def _draw_legend(canvas: Canvas, axes: Axes, labels: Sequence[str]) -> None:
    canvas.figure.legend(
        axes.get_lines(),
        labels,
        loc="upper center",
        ncols=_num_legend_columns(labels),
        borderaxespad=0,
        borderpad=0.2,
        labelspacing=0.4,
        columnspacing=1,
        handlelength=1,
    )


def _label_margin(labels: Sequence[str]) -> float:
    """Return the width [px] that labels need to the left of a chart."""
    text_lines = "\n".join(labels).splitlines()
    return 20 + _LETTER_WIDTH * max(map(len, text_lines), default=4)


def _padded_range(values: Iterable[float]) -> tuple[float, float]:
    """Return limits for an axis that hold all finite values, with some room on both sides."""
    finite = [value for value in values if math.isfinite(value)] or [0.0, 1.0]
    span = max(finite) - min(finite) or 0.1  # a substitute if all values are equal
    padding = 0.08 * span
    return min(finite) - padding, max(finite) + padding


def _draw_vertical_line(axes: Axes, x: float, label: str, color: str = INK) -> None:
    """Draw a dashed line at x, with its label at the top, on the side towards the middle."""
    axes.axvline(x, color=color, linewidth=1.2, linestyle="dashed")
    is_on_right = x > np.mean(axes.get_xlim())
    axes.annotate(
        label,
        (x, 1),
        xycoords=("data", "axes fraction"),
        xytext=(-5 if is_on_right else 5, 0),
        textcoords="offset points",
        ha="right" if is_on_right else "left",
        va="center",
        weight="bold",
    )


def _draw_dots(
    canvas: Canvas,
    axes: Axes,
    points: Sequence[Point],
    color: str,
    *,
    diameter: float = 6,
    opacity: float = 1,
) -> None:
    dots = axes.scatter(
        [point.x for point in points],
        [point.y for point in points],
        s=diameter**2,
        color=color,
        alpha=opacity,
        linewidths=0,
        zorder=3,
        clip_on=False,
    )
    dots.set_urls([canvas.tooltip(point.tooltip) for point in points])


def _draw_line(canvas: Canvas, axes: Axes, line: Line, color: str, scale: float) -> str:
    """Draw a line with its confidence band and its dots, with all y values multiplied by `scale`.

    Return a phrase with the line's first and last value, for the figure's description.
    """
    x = np.asarray(line.x, dtype=float)
    y = scale * np.asarray(line.y, dtype=float)
    low = scale * np.asarray(line.low, dtype=float)
    high = scale * np.asarray(line.high, dtype=float)
    if np.isfinite(low).any():
        axes.fill_between(x, low, high, color=color, alpha=0.14, linewidth=0)
    x = x[np.isfinite(y)]
    y = y[np.isfinite(y)]
    axes.plot(x, y, color=color)
    if not len(y):
        return f"{line.label} has no values"
    if line.has_dots:
        points = [
            Point(dot_x, dot_y, f"{line.label}, {dot_x:g}: {dot_y:.3f}")
            for dot_x, dot_y in zip(x, y, strict=True)
        ]
        _draw_dots(canvas, axes, points, color)
    return f"{line.label} from {format_number(y[0])} to {format_number(y[-1])}"


def _use_logarithmic_ticks(axes: Axes, positions: ArrayLike) -> None:
    ticks = np.asarray(positions, dtype=float).tolist()
    axes.set_xscale("log")
    axes.minorticks_off()
    axes.set_xticks(ticks, [_FRACTIONS.get(tick, f"{tick:,g}") for tick in ticks])


def _draw_confusion_cell(
    canvas: Canvas, axes: Axes, counts: pd.DataFrame, row: int, column: int, experiment: str
) -> None:
    """Draw one cell with its share of the row and its count, as a link to its images.

    `counts` has a row for each true class, and a column for each predicted one.
    """
    corner = (column - _CELL_SIDE / 2, row - _CELL_SIDE / 2)
    cell = Rectangle(corner, _CELL_SIDE, _CELL_SIDE, facecolor=GRID, alpha=0.3)
    axes.add_artist(cell)
    count = int(counts.iloc[row, column])
    if not count:
        return
    true_class = counts.index[row]
    predicted_class = counts.columns[column]
    total = int(counts.iloc[row].sum())
    search = f"true={slug(true_class)} called_{slug(experiment)}={slug(predicted_class)}"
    tooltip = f"{true_class}, predicted as {predicted_class}: {count} of {total}"
    cell.set(
        facecolor=series_color(0 if row == column else 1),
        alpha=0.08 + 0.42 * count / total,  # at most 0.5, so that the text stays legible
        url=canvas.tooltip(tooltip, link=f"samples.html#find={quote(search)}"),
    )
    axes.text(column, row, f"{100 * count / total:.0f} %", ha="center", va="bottom", weight="bold")
    axes.text(column, row + 0.04, format_number(count), ha="center", va="top", fontsize=11)


def _class_order(name: str) -> tuple[bool, int, str]:
    """Return the key by which a confusion matrix sorts the names of its classes.

    Words come first, then whole numbers by value, and last the names that start with `not `.
    """
    # Sorting digits by their length first puts "9" before "10".
    return name.startswith("not "), len(name) if name.isdigit() else 0, name
