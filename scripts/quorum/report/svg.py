"""Drawings as SVG, by the macros of workflow/report/drawings.svg.j2."""

import functools
import math
from dataclasses import dataclass, replace

import jinja2
from markupsafe import Markup

from quorum.report import LOOK

WIDTH, HEIGHT = 460, 270
MARGIN = {"left": 60, "right": 14, "top": 12, "bottom": 44}
# What every table and picture of such images says.
MARKS = {"phantom": "PHANTOM DATA", "pasted": "PASTED NODULES"}
FRACTIONS = {0.125: "⅛", 0.25: "¼", 0.5: "½"}


def open_templates(folder, *, is_html: bool, **filters) -> jinja2.Environment:
    """Return a folder's templates; undefined names are errors, and in HTML, all text is escaped."""
    options = {"undefined": jinja2.StrictUndefined, "trim_blocks": True, "lstrip_blocks": True}
    loader = jinja2.FileSystemLoader(folder)
    templates = jinja2.Environment(loader=loader, autoescape=is_html, **options)
    templates.filters |= {"number": number, **filters}
    return templates


@functools.cache
def macros():
    """Return the macros that draw."""
    templates = open_templates(LOOK, is_html=True, px=place_words)
    templates.filters["tick"] = lambda value: f"{value:,.6g}".replace("-", "−")  # the shortest form
    templates.globals |= {"ticks": ticks, "fractions": FRACTIONS, "right_end": WIDTH}
    return templates.get_template("drawings.svg.j2").module


def draw(macro: str, *values, **options) -> Markup:
    """Return what a macro draws."""
    return getattr(macros(), macro)(*values, **options)


@dataclass(frozen=True)
class Figure:
    """A drawing with an alternative text."""

    name: str  # of its file, without suffix; unique in the report
    title: str  # short caption, one line
    alt: str  # what the drawing shows, with its main numbers
    body: Markup  # elements inside the root element
    width: float = WIDTH
    height: float = HEIGHT

    def inline(self) -> Markup:
        """Return the SVG element for the page; screen readers see into one with links."""
        return draw("whole", self)

    def standalone(self, style: str, data_kind: str) -> str:
        """Return a standalone SVG file with its style and, for images in MARKS, their label."""
        own = replace(self, body=self.body.replace(Markup('href="'), Markup('href="../../')))
        return draw("whole", own, Markup(style), MARKS.get(data_kind)) + "\n"


@dataclass(frozen=True)
class Axes:
    """A mapping from data to the view box, linear unless the x axis is logarithmic."""

    x_low: float
    x_high: float
    y_low: float
    y_high: float
    height: float = HEIGHT
    left: float = MARGIN["left"]
    x_ticks: tuple = ()  # of a logarithmic axis

    def x(self, value: float) -> float:
        """Return the horizontal position of a value."""
        inner, ends = WIDTH - self.left - MARGIN["right"], (self.x_low, self.x_high)
        if self.x_ticks:
            value, *ends = (math.log(max(one, self.x_low)) for one in (value, *ends))
        return self.left + inner * (value - ends[0]) / ((ends[1] - ends[0]) or 1)

    def y(self, value: float) -> float:
        """Return the vertical position of a value; larger values are higher."""
        inner = self.height - MARGIN["top"] - MARGIN["bottom"]
        share = (value - self.y_low) / ((self.y_high - self.y_low) or 1)
        return self.height - MARGIN["bottom"] - inner * share


def ticks(low: float, high: float) -> list:
    """Return about five round numbers from `low` to `high`."""
    if not (math.isfinite(low) and math.isfinite(high)) or high <= low:
        return [low]
    raw = (high - low) / 5
    power = 10 ** math.floor(math.log10(raw))
    step = next(size for size in (power, 2 * power, 5 * power, 10 * power) if size >= raw * 0.999)
    first = math.ceil(low / step - 1e-9)
    return [round(k * step, 10) for k in range(first, math.floor(high / step + 1e-9) + 1)]


def number(value, digits: int | None = None) -> str:
    """Return a formatted number with thousands separators, or an en dash if missing.

    Without `digits`, integers have no decimals, and others fewer decimals the larger they are.
    """
    if value is None or (isinstance(value, float) and not math.isfinite(value)):
        return "–"
    if digits is None:
        digits = 0 if isinstance(value, int) else 3 if abs(value) < 10 else 1
    words = f"{value:,.{digits}f}"
    # Small negative numbers round to zero without a sign.
    words = words.lstrip("-") if not words.strip("-0.,") else words
    return words.replace("-", "−")


def place_words(value: float) -> str:
    """Return a coordinate as text."""
    return f"{value:.4g}" if abs(value) < 1 else f"{value:.1f}".removesuffix(".0")
