"""The charts of one structure."""

from collections.abc import Mapping, Sequence

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.patches import Rectangle

from quorum.agreement.fifth_reader.endpoints import OBJECT_QUESTIONS
from quorum.agreement.fifth_reader.wording import ENDPOINT_LABELS, format_advantage
from quorum.agreement.page.styles import Units
from quorum.agreement.summarizing import estimate_mean
from quorum.agreement.tables import both_ways, where_present
from quorum.pages import charts
from quorum.pages.figures import INK, WIDTH, RenderedChart, open_canvas, series_color
from quorum.pages.formatting import Record

_LETTER_PX = 7.5
_ROW_PX = 30
_MIN_CELL_PX = 42
# Smaller differences in Dice don't get the full range of shades.
_MIN_DICE_RANGE = 0.1


def reader_charts(
    name: str, pairs: pd.DataFrame, masks: pd.DataFrame, colors: Mapping[str, str], units: Units
) -> list[RenderedChart]:
    """Return the charts that a structure's rows of the tables `pairs` and `masks` allow."""
    pairs = where_present(pairs)
    figures = []
    if pairs.groupby(["reader_a", "reader_b"]).ngroups > 1:
        figures.append(dice_matrix(f"{name}-pairs", pairs, colors))
    figures.append(size_bias(f"{name}-bias", masks, colors, units))
    of_readers = pairs[~pairs["is_model"]]
    if of_readers["case"].nunique() > 1:
        figures.append(dice_by_size(f"{name}-sizes", of_readers, units))
    return figures


def dice_matrix(name: str, pairs: pd.DataFrame, colors: Mapping[str, str]) -> RenderedChart:
    """Return the mean Dice of each pair, darker where they differ more."""
    means = both_ways(pairs).pivot_table("dice", "reader_a", "reader_b")
    rows = [reader for reader in colors if reader in means.index]
    columns = [reader for reader in colors if reader in means.columns]
    dices = means.loc[rows, columns].to_numpy(float)
    best = np.nanmax(dices)
    shades = (best - dices) / max(best - np.nanmin(dices), _MIN_DICE_RANGE)

    left = _label_margin(rows)
    width = max(WIDTH, left + _MIN_CELL_PX * len(columns))
    is_slanted = _label_margin(columns) - _ROW_PX > (width - left) / len(columns)
    bottom = 0.7 * _label_margin(columns) if is_slanted else _ROW_PX
    with open_canvas(name, width, 12 + bottom + _ROW_PX * len(rows)) as canvas:
        axes = canvas.add_axes(left=left, right=4, bottom=bottom)
        _label_rows(axes, {reader: colors[reader] for reader in rows})
        axes.set_xticks(range(len(columns)), map(charts.short_label, columns), color=INK)
        if is_slanted:
            for label in axes.get_xticklabels():
                label.set(rotation=40, ha="right", rotation_mode="anchor")
        axes.set_xlim(-0.5, len(columns) - 0.5)
        axes.spines["bottom"].set_visible(False)
        for row, column in np.argwhere(np.isfinite(dices)):
            cell = Rectangle((column - 0.48, row - 0.46), 0.96, 0.92, facecolor=series_color(1))
            cell.set_alpha(0.08 + 0.5 * shades[row, column])
            axes.add_artist(cell)
            axes.text(int(column), int(row), f"{dices[row, column]:.2f}", ha="center", va="center")
        description = f"Mean Dice of each pair, from {np.nanmin(dices):.2f} to {best:.2f}."
        return canvas.finish("Pairwise Dice", description)


def size_bias(
    name: str, masks: pd.DataFrame, colors: Mapping[str, str], units: Units
) -> RenderedChart:
    """Return each mask's size relative to the mean of its case's readers, by reader."""
    colors = {reader: color for reader, color in colors.items() if reader in set(masks["reader"])}
    generator = np.random.default_rng(0)
    with open_canvas(name, height=56 + _ROW_PX * max(len(colors), 6)) as canvas:
        axes = canvas.add_axes(left=_label_margin(list(colors)))
        _label_rows(axes, colors)
        axes.set_xlabel(f"{units.size_noun} above the readers’ mean, %")
        axes.locator_params(axis="x", nbins=6)
        axes.axvline(0, color=INK, linewidth=1, linestyle="dashed")
        for y, (reader, color) in enumerate(colors.items()):
            rows = masks[masks["reader"] == reader]
            if len(rows) > 1:
                heights = y + generator.uniform(-0.3, 0.3, len(rows))
                axes.scatter(100 * rows["volume_bias"], heights, 14, color, alpha=0.5, linewidths=0)
            mean = estimate_mean(rows, "volume_bias").scaled(100)
            axes.plot([mean.low, mean.high], [y, y], color=INK)
            axes.scatter(mean.value, y, 90, color, edgecolors=INK, zorder=3)
        description = "Large dots are means, bars their 95 % intervals, and small dots cases."
        if masks["case"].nunique() == 1:
            description = "Each dot is one mask."
        return canvas.finish("Size bias by reader", description)


def distance_by_side(name: str, sides: pd.DataFrame, units: Units) -> RenderedChart:
    """Return the distance between readers on each side of the structure, the largest first."""
    rows = [
        charts.IntervalRow(side, estimate_mean(cases, "distance_mm").scaled(units.length_factor))
        for side, cases in sides.groupby("side")
    ]
    rows.sort(key=lambda row: -row.estimate.value)
    x_label = f"distance between contours, {units.length}"
    return charts.intervals(
        name, "Contour distance by side", rows, x_label=x_label, includes_zero=True
    )


def dice_by_size(name: str, pairs: pd.DataFrame, units: Units) -> RenderedChart:
    """Return each case's mean Dice against its mean size."""
    sizes = units.size_factor * (pairs["volume_a_mm3"] + pairs["volume_b_mm3"]) / 2
    cases = pairs.assign(size=sizes).groupby("case")[["size", "dice"]].mean()
    points = [charts.Point(size, dice, case) for case, size, dice in cases.itertuples()]
    x_label = f"mean {units.size_noun}, {units.size}"
    levels = {"mean": cases["dice"].mean()}
    title = "Agreement by size"
    return charts.scatter(name, title, points, x_label=x_label, y_label="Dice", levels=levels)


def advantages(name: str, model: str, rows: Sequence[Record]) -> RenderedChart:
    """Return a model's advantages beside their margins, from its rows of `fifth_reader`."""
    labels = [ENDPOINT_LABELS[row["endpoint"]] for row in rows]
    with open_canvas(name, height=62 + _ROW_PX * len(rows)) as canvas:
        axes = canvas.add_axes(left=12 + _LETTER_PX * max(map(len, labels)))
        axes.set_yticks(range(len(rows)), labels, color=INK)
        is_of_objects = rows[0]["question"] in OBJECT_QUESTIONS
        scale = "F1 × 100" if is_of_objects else "Dice × 100; distances in %"
        axes.set(ylim=(len(rows) - 0.5, -0.5), xlabel=f"percentage points ({scale})")
        axes.locator_params(axis="x", nbins=5)
        axes.axvline(0, color=INK, linewidth=1, linestyle="dashed")
        for y, row in enumerate(rows):
            columns = ("difference", "low", "high", "margin")
            value, low, high, margin = 100 * np.array([row[column] for column in columns], float)
            axes.plot([-margin, -margin], [y - 0.4, y + 0.4], color=series_color(1), linewidth=2)
            axes.plot([low, high], [y, y], color=series_color(0), linewidth=3)
            axes.scatter(value, y, 90, series_color(0), zorder=3)
        values = [
            f"{label}: {format_advantage(row)}" for label, row in zip(labels, rows, strict=True)
        ]
        title = f"Advantage of {model} (95 % CI); vertical marks are the margins"
        return canvas.finish(title, "; ".join(values))


def power_curve(name: str, rows: Sequence[Record]) -> RenderedChart:
    """Return the rows of `estimate_power` as a line."""
    sizes = [row["num_patients"] for row in rows]
    line = charts.Line("chance", sizes, [row["chance"] for row in rows])
    return charts.lines(
        name,
        "How many patients a model as good as a reader needs",
        [line],
        x_label="patients",
        y_label="chance of passing, %",
        y_range=(0, 100),
        is_x_logarithmic=True,
        is_percent=True,
    )


def _label_margin(names: list[str]) -> float:
    return 34 + _LETTER_PX * max(len(charts.short_label(name)) for name in names)


def _label_rows(axes: Axes, colors: Mapping[str, str]) -> None:
    """Label a row for each reader, with a tick in the reader's colour."""
    axes.set_yticks(range(len(colors)), map(charts.short_label, colors), color=INK)
    axes.set_ylim(len(colors) - 0.5, -0.5)
    axes.tick_params(axis="y", left=True, length=12, width=4, pad=6)
    for tick, color in zip(axes.yaxis.get_major_ticks(), colors.values(), strict=False):
        tick.tick1line.set_markeredgecolor(color)
