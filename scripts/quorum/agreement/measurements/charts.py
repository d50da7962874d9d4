"""The figures of measurements. Each has a panel for every quantity of one structure."""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.lines import Line2D

from quorum.agreement.measurements.quantities import Quantity
from quorum.agreement.measurements.reliability import limits_of_agreement
from quorum.pages.charts import short_label
from quorum.pages.figures import GRID, INK, Canvas, RenderedChart, open_canvas
from quorum.pages.formatting import capitalize, digits_for, format_number
from quorum.pages.scores import format_interval

_MARKERS = {"reader": "o", "consensus": "D", "model": "s"}
_MAX_COLUMNS = 4
_PANEL_PX = 290
_MIN_WIDTH_PX = 520
_LEGEND_ROW_PX = 22
_LETTER_PX = 7.5
_SOURCE_PX = 8
_MIN_GROUP_PX = 26
# With more images, the dots' tooltips would make up most of the page.
_MAX_TOOLTIPS = 200


def bland_altman(
    name: str, quantities: Sequence[Quantity], colors: Mapping[str, str]
) -> RenderedChart:
    """Return each source's difference from the other readers' mean, against the mean of both."""
    sources = _compared_sources(quantities[0])
    descriptions = []
    with _open_panels(name, quantities, sources, colors, 290, 70) as (canvas, panels):
        for quantity, axes in zip(quantities, panels, strict=True):
            low, high = _draw_differences(canvas, axes, quantity, sources, colors)
            limits = " to ".join(format_number(end, digits_for(high - low)) for end in (low, high))
            axes.set_xlabel("mean of both")
            descriptions.append(f"{quantity.heading}: {limits}")
        for axes in panels[::_MAX_COLUMNS]:
            axes.set_ylabel("difference")
        description = f"Limits of agreement of {'; '.join(descriptions)}."
        return canvas.finish("Difference from the other readers’ mean (Bland–Altman)", description)


def group_differences(
    name: str, quantities: Sequence[Quantity], rows: pd.DataFrame, colors: Mapping[str, str]
) -> RenderedChart:
    """Return each group's difference from the control by each source, from one grouping's rows."""
    sources = list(quantities[0].source_types)
    groups = list(rows["group"].unique())
    labels = list(map(short_label, groups))
    height = 76 + len(groups) * max(_SOURCE_PX * (len(sources) + 1), _MIN_GROUP_PX)
    margin = 30 + _LETTER_PX * max(map(len, labels))
    control = rows["control"].iloc[0]
    with _open_panels(name, quantities, sources, colors, height, margin) as (canvas, panels):
        for quantity, axes in zip(quantities, panels, strict=True):
            axes.set_yticks(range(len(groups)), labels, color=INK)
            axes.set(ylim=(len(groups) - 0.5, -0.5), xlabel=f"minus group {short_label(control)}")
            axes.axvline(0, color=INK, linewidth=1, linestyle="dashed")
            for border in np.arange(len(groups) - 1) + 0.5:
                axes.axhline(border, color=GRID, linewidth=1)
            its_rows = rows[rows["measure"] == quantity.measure]
            for number, source in enumerate(sources):
                offset = (number + 1) / (len(sources) + 1) - 0.5
                of_source = its_rows[its_rows["source"] == source]
                heights = [groups.index(group) + offset for group in of_source["group"]]
                _draw_intervals(canvas, axes, of_source, heights, colors.get(source, INK))
        grouping = rows["grouping"].iloc[0]
        title = f"Each group of {grouping} minus group {control}, by source (95 % CI)"
        description = f"A forest plot of {len(groups)} groups and {len(sources)} sources."
        return canvas.finish(title, description)


def _compared_sources(quantity: Quantity) -> list[str]:
    """Return the sources that a Bland-Altman plot shows. The second of two mirrors the first."""
    readers = quantity.readers
    models = [name for name, kind in quantity.source_types.items() if kind == "model"]
    return (readers if len(readers) > 2 else readers[:-1]) + models


def _draw_differences(
    canvas: Canvas,
    axes: Axes,
    quantity: Quantity,
    sources: Sequence[str],
    colors: Mapping[str, str],
) -> tuple[float, float]:
    """Draw dots and each source's bias. Return the readers' limits, or else the first model's."""
    differences = {}
    for source in sources:
        pairs = quantity.beside_readers(source)
        differences[source] = pairs["value"] - pairs["reference"]
        marker = _MARKERS[quantity.source_types[source]]
        means = pairs.mean(axis="columns")
        dots = axes.scatter(
            means, differences[source], 16, colors[source], marker=marker, alpha=0.6, linewidths=0
        )
        if len(pairs) <= _MAX_TOOLTIPS:
            images = pairs.index.get_level_values("image")
            dots.set_urls([canvas.tooltip(f"{image}, {source}") for image in images])
        if len(pairs):
            axes.axhline(differences[source].mean(), color=colors[source], linewidth=1.5)
    pooled = [source for source in sources if source in quantity.readers] or sources[:1]
    limits = limits_of_agreement(pd.concat(differences[source] for source in pooled))
    for limit in filter(math.isfinite, limits):
        axes.axhline(limit, color=INK, linewidth=1, linestyle="dashed")
    return limits


def _draw_intervals(
    canvas: Canvas, axes: Axes, rows: pd.DataFrame, heights: Sequence[float], color: str
) -> None:
    known = rows.assign(height=heights).dropna(subset="difference")
    if known.empty:
        return
    axes.hlines(known["height"], known["low"], known["high"], color, linewidth=1.8)
    marker = _MARKERS[known["source_type"].iloc[0]]
    dots = axes.scatter(
        known["difference"], known["height"], 26, color, marker=marker, linewidths=0, zorder=3
    )
    digits = digits_for(known["difference"].abs().max())
    texts = (
        f"{row.source}, {row.group}: {format_interval(row.difference, row.low, row.high, digits)}"
        for row in known.itertuples()
    )
    dots.set_urls(list(map(canvas.tooltip, texts)))


@contextmanager
def _open_panels(
    name: str,
    quantities: Sequence[Quantity],
    sources: Sequence[str],
    colors: Mapping[str, str],
    panel_height: float,
    label_margin: float,
) -> Iterator[tuple[Canvas, list[Axes]]]:
    """Yield a canvas with a titled panel for each quantity, below a legend of some sources."""
    num_columns = min(len(quantities), _MAX_COLUMNS)
    num_rows = math.ceil(len(quantities) / num_columns)
    width = max(_MIN_WIDTH_PX, num_columns * max(_PANEL_PX, label_margin + _PANEL_PX / 1.5))
    labels = list(map(short_label, sources))
    legend_columns = int(width // (50 + _LETTER_PX * max(map(len, labels))))
    legend_height = _LEGEND_ROW_PX * math.ceil(len(sources) / legend_columns)
    with open_canvas(name, width, legend_height + num_rows * panel_height) as canvas:
        panels = []
        for number, quantity in enumerate(quantities):
            row, column = divmod(number, num_columns)
            axes = canvas.add_axes(
                left=column * width / num_columns + label_margin,
                right=(num_columns - 1 - column) * width / num_columns + 16,
                top=legend_height + row * panel_height + 32,
                bottom=(num_rows - 1 - row) * panel_height + 44,
            )
            axes.set_title(capitalize(quantity.heading), fontsize=12, weight="bold", y=1)
            axes.locator_params(nbins=4, steps=[1, 2, 5, 10])
            panels.append(axes)
        types = quantities[0].source_types
        keys = [
            Line2D([], [], color=colors.get(each, INK), marker=_MARKERS[types[each]], linewidth=0)
            for each in sources
        ]
        canvas.figure.legend(
            keys,
            labels,
            loc="upper center",
            ncols=legend_columns,
            borderaxespad=0,
            handlelength=0.6,
        )
        yield canvas, panels
