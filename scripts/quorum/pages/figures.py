"""Matplotlib figures as SVG that follows the page's theme.

Text stays text, every colour of the palette becomes a CSS variable of charts.css, and the same
figure always gives the same bytes.
"""

import contextlib
import io
import re
import warnings
from collections.abc import Iterator
from dataclasses import dataclass
from xml.etree import ElementTree

import matplotlib.figure
import matplotlib.style
import numpy as np
from markupsafe import Markup
from matplotlib.axes import Axes

from quorum.core.data_kinds import label_of
from quorum.core.terminal import printable_lines
from quorum.pages.pixels import ShareablePixels
from quorum.pages.templating import read_style, render_fragment

# The palette. These are the light theme's values of the variables in charts.css.
INK = "#1b2430"
SOFT_INK = "#566273"
GRID = "#dfe4ea"
PAPER = "#ffffff"
SERIES_COLORS = (
    "#0b6e75",
    "#b4531a",
    "#5a4fb0",
    "#3d7a2a",
    "#a8326b",
    "#2c64b0",
    "#7d6608",
    "#4b5563",
)
GREY = 7
"""The number of the colour for what a model has to beat."""

WIDTH = 460.0
HEIGHT = 270.0

_CSS_VARIABLES = {
    INK: "--ink",
    SOFT_INK: "--soft",
    GRID: "--rule",
    PAPER: "--paper",
    **{color: f"--c{number}" for number, color in enumerate(SERIES_COLORS)},
}
_POINTS_PER_INCH = 72  # so that one point is one unit of the SVG
_STYLE = {
    "svg.fonttype": "none",
    "text.parse_math": False,  # a class may be called "$5"
    "text.color": INK,
    "font.size": 12,
    "font.family": "DejaVu Sans",  # only to measure text: charts.css names the font
    "axes.facecolor": "none",
    "axes.edgecolor": SOFT_INK,
    "axes.labelcolor": SOFT_INK,
    "axes.axisbelow": True,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.spines.left": False,
    "axes.formatter.useoffset": False,
    "grid.color": GRID,
    "xtick.color": SOFT_INK,
    "ytick.color": SOFT_INK,
    "ytick.left": False,
    "legend.frameon": False,
    "lines.linewidth": 2,
}
_XLINK_HREF = "{http://www.w3.org/1999/xlink}href"


@dataclass(frozen=True)
class RenderedChart:
    """A finished chart.

    Attributes:
        name: That of its file, without a suffix; unique in the report.
        title: A caption of one line.
        description: What it shows, with its main numbers, for those who can't see it.
        body: The elements inside the SVG's root.
        width: In CSS pixels.
        height: In CSS pixels.
        has_links: Whether parts of it link to a page of the report.
        note: Shown below it.
    """

    name: str
    title: str
    description: str
    body: Markup
    width: float
    height: float
    has_links: bool = False
    note: str = ""

    def inline(self) -> Markup:
        """Return the SVG element for a page."""
        return render_fragment("figure.svg.j2", figure=self, body=self.body, style="", warning="")

    def for_print(self) -> str:
        """Return an SVG file with fixed colours, for word processors and drawing programs."""
        body = re.sub(r"var\(--\w+, (#\w+)\)", r"\1", self.body)
        body = body.replace("'DejaVu Sans'", "Helvetica, Arial, sans-serif")
        style = ".chart { stroke-linejoin: round; }"
        return render_fragment(
            "figure.svg.j2", figure=self, body=Markup(body), style=style, warning=""
        )

    def standalone(self, data_kind: str) -> str:
        """Return an SVG file for assets/figures, with a warning if the images aren't real."""
        # The file is two folders below the pages that its links point to.
        body = str(self.body).replace('<a href="', '<a href="../../')
        svg = render_fragment(
            "figure.svg.j2",
            figure=self,
            body=Markup(body),
            style=read_style("charts.css"),
            warning=label_of(data_kind).tag,
        )
        return f"{svg}\n"


class Canvas:
    """A figure that is being drawn. Get one from `open_canvas`. Sizes are in CSS pixels."""

    def __init__(self, name: str, width: float, height: float) -> None:
        self.name = name
        self.width = width
        self.height = height
        size_inch = (width / _POINTS_PER_INCH, height / _POINTS_PER_INCH)
        self.figure = matplotlib.figure.Figure(figsize=size_inch, frameon=False)
        self._tooltips: dict[str, tuple[str, str | None]] = {}

    def add_axes(
        self, *, left: float = 60, right: float = 16, top: float = 12, bottom: float = 44
    ) -> Axes:
        """Return axes inside these margins."""
        inner_width = self.width - left - right
        inner_height = self.height - top - bottom
        box = (
            left / self.width,
            bottom / self.height,
            inner_width / self.width,
            inner_height / self.height,
        )
        return self.figure.add_axes(box)

    def add_drawing_area(self) -> Axes:
        """Return invisible axes over the whole figure, in pixels from its upper left corner."""
        axes = self.add_axes(left=0, right=0, top=0, bottom=0)
        axes.set(xlim=(0, self.width), ylim=(self.height, 0))
        axes.set_axis_off()
        return axes

    def tooltip(self, text: str, link: str | None = None) -> str:
        """Register a tooltip with an optional link; return a placeholder for an artist's `url`.

        Matplotlib has no tooltips, but it wraps an artist that has a URL in an SVG `<a>` element.
        `finish` finds that element by the placeholder, and gives it the tooltip and the link.
        """
        url = f"tooltip:{len(self._tooltips)}"
        self._tooltips[url] = (text, link)
        return url

    def finish(self, title: str, description: str) -> RenderedChart:
        """Render the drawing as SVG, and return it as a `RenderedChart` that a page can embed."""
        stream = io.BytesIO()
        self.figure.savefig(stream, format="svg")
        root = ElementTree.fromstring(printable_lines(stream.getvalue().decode()))
        for element in list(root.iter()):
            self._adapt(element)
        # The root's other children are metadata with a date, and a style for the whole page.
        body = "".join(ElementTree.tostring(group, "unicode") for group in root.findall("g"))
        for definitions in root.findall("defs[clipPath]"):
            body += ElementTree.tostring(definitions, "unicode")
        has_links = any(link for _, link in self._tooltips.values())
        return RenderedChart(
            self.name, title, description, Markup(body), self.width, self.height, has_links
        )

    def _adapt(self, element: ElementTree.Element) -> None:
        """Make an element of matplotlib's SVG fit into an HTML page with other figures."""
        # Without the namespace in `{namespace}tag`, and without white space.
        element.tag = element.tag.rpartition("}")[2]
        element.tail = None
        if element.tag not in ("text", "title"):
            element.text = None
        if element.tag in ("g", "image"):
            # Every figure has an `axes_1`, and equal images have equal ids.
            element.attrib.pop("id", None)
        if style := element.get("style"):
            element.set("style", re.sub("#[0-9a-f]{6}", _themed_color, style))
        url = element.attrib.pop(_XLINK_HREF, None)
        if url in self._tooltips:
            self._add_tooltip(element, *self._tooltips[url])
        elif url:
            element.set("href", url)

    @staticmethod
    def _add_tooltip(anchor: ElementTree.Element, text: str, link: str | None) -> None:
        """Give a tooltip to the `<a>` element that matplotlib made for a placeholder URL.

        With a `link`, the element then points there. Without one, it becomes a plain group.
        """
        anchor.attrib.clear()
        if link:
            anchor.attrib.update({"href": link, "aria-label": printable_lines(text)})
        else:
            anchor.tag = "g"
        ElementTree.SubElement(anchor, "title").text = printable_lines(text)


@contextlib.contextmanager
def open_canvas(name: str, width: float = WIDTH, height: float = HEIGHT) -> Iterator[Canvas]:
    """Yield an empty figure in the report's style, whatever the user's matplotlibrc says."""
    # The salt makes the ids in the SVG repeatable, and unique to this figure.
    style = _STYLE | {"svg.hashsalt": name}
    with matplotlib.style.context(style, after_reset=True), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "(?s)Glyph .* missing")  # the browser has the fonts
        yield Canvas(name, width, height)


def show_pixels(axes: Axes, pixels: ShareablePixels) -> None:
    """Fill some axes with a picture: uint8 (rows, columns, 1 or 3)."""
    values = pixels.values
    axes.imshow(np.broadcast_to(values, (*values.shape[:2], 3)), interpolation="none")


def series_color(number: int) -> str:
    """Return the palette's colour with this number. After the last one, the colours repeat."""
    return SERIES_COLORS[number % len(SERIES_COLORS)]


def _themed_color(match: re.Match[str]) -> str:
    """Return a matched hex colour as its CSS variable, if it is one of the palette."""
    color = match[0]
    return f"var({_CSS_VARIABLES[color]}, {color})" if color in _CSS_VARIABLES else color
