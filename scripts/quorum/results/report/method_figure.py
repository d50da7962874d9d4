"""A paper's figure: a row per case, with its image, its reference and each method's masks."""

import textwrap
from collections.abc import Mapping, Sequence

import numpy as np
from matplotlib.axes import Axes
from matplotlib.patches import Patch

from quorum.core.arrays import Array
from quorum.core.many_structures import MAX_LISTED
from quorum.pages.figures import RenderedChart, open_canvas, show_pixels
from quorum.pages.pictures import structure_color
from quorum.pages.pixels import ShareablePixels
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sample_pictures import compared_slices

# In CSS pixels.
_PANEL = 170
_MARGIN = 40
_LINE_HEIGHT = 18
_LETTERS_PER_PANEL = 24
_GAP_SHARE = 0.02
_MASK_OPACITY = 0.25


def draw_methods(
    inputs: ReportInputs, methods: Sequence[str], cases: Mapping[str, str]
) -> RenderedChart:
    """Return the figure, given experiments with masks, and each row's label by its sample id."""
    columns = ["image", "reference", *map(inputs.terms.title_of, methods)]
    titles = [textwrap.wrap(name, _LETTERS_PER_PANEL) for name in columns]
    # Nobody can tell the colours of many structures apart, so they get no legend.
    structures = inputs.structure_labels if len(inputs.structure_labels) <= MAX_LISTED else []
    num_legend_columns = len(titles) - 1
    top = _LINE_HEIGHT * max(map(len, titles)) + _LINE_HEIGHT
    bottom = _LINE_HEIGHT * (len(structures) // num_legend_columns) + _MARGIN
    width = _MARGIN + _PANEL * len(titles)
    height = top + _PANEL * len(cases) + bottom
    edges = {
        "left": _MARGIN / width,
        "right": 1,
        "top": 1 - top / height,
        "bottom": bottom / height,
    }
    layout = edges | {"wspace": _GAP_SHARE, "hspace": _GAP_SHARE}
    with open_canvas("methods", width, height) as canvas:
        grid = canvas.figure.subplots(len(cases), len(titles), squeeze=False, gridspec_kw=layout)
        for row, (sample_id, label) in zip(grid, cases.items(), strict=True):
            pixels, masks = compared_slices(inputs, sample_id, methods)
            for axes, shown in zip(row, [[], *masks], strict=True):
                _draw_panel(axes, pixels, shown)
            row[0].set_ylabel(label)
        for axes, lines in zip(grid[0], titles, strict=True):
            axes.set_title("\n".join(lines), fontsize="medium")
        legend = [Patch(color=structure_color(k), label=name) for k, name in enumerate(structures)]
        if legend:
            canvas.figure.legend(handles=legend, loc="lower center", ncols=num_legend_columns)
        description = f"Rows: {', '.join(cases)}. Columns: {', '.join(columns)}."
        return canvas.finish("The reference and each method’s masks", description)


def _draw_panel(axes: Axes, pixels: ShareablePixels, masks: Sequence[Array]) -> None:
    show_pixels(axes, pixels)
    axes.set(xticks=[], yticks=[], frame_on=False)
    for number, mask in enumerate(masks):
        if mask.any():
            colors = [structure_color(number)]
            axes.contourf(mask, levels=[0.5, np.inf], colors=colors, alpha=_MASK_OPACITY)
            axes.contour(mask, levels=[0.5], colors=colors, linewidths=1)
