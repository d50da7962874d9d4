"""The page of the rule reproduce_papers. It is one file, and loads nothing else."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple, Self, get_args

from quorum.config.published import PublishedDetections, PublishedFile
from quorum.core import advice
from quorum.pages.formatting import capitalize, format_number
from quorum.pages.page import Page
from quorum.pages.parts import Details, PageSection, Part
from quorum.pages.tables import Heading, Table
from quorum.pages.templating import open_templates
from quorum.results.papers.measuring import Measurement
from quorum.results.papers.paper import FigureKind, PaperFigure, Unit
from quorum.results.papers.verdicts import Reproduction, Status
from quorum.results.report.folders import REPORT_TEMPLATES

# A figure's axis reaches this many tolerances to each side of the published number.
_TOLERANCES_PER_SIDE = 4
# A caveat's axis is wider than its measurements by this share of their range, on each side.
_PADDING = 0.05
# Published shares have up to four decimals.
_DIGITS: dict[Unit, int] = {"share": 4, "count": 0}
_KIND_TITLES: dict[FigureKind, str] = {
    "trained": "Models that we trained",
    "data": "Counts and scores of public annotations",
    "rescored": "The authors' own predictions, scored again",
}
_CONTEXT = (
    "These published numbers are only for orientation: unless a paper appears above, we haven't "
    "repeated its experiment. For most of these papers, we have read only an abstract or a "
    "quotation. So we don't know their cohorts and splits, and their numbers can't be ranked "
    "against each other or against ours."
)


class ChartRange(NamedTuple):
    """The range of the small chart in a table's row."""

    low: float
    high: float

    @classmethod
    def around(cls, figure: PaperFigure) -> Self:
        """Return an axis centred on a paper's number, and scaled by its tolerance."""
        # A count has no tolerance.
        reach = _TOLERANCES_PER_SIDE * (figure.tolerance or 1.0)
        return cls(figure.value - reach, figure.value + reach)

    @classmethod
    def spanning(cls, measurements: Iterable[Measurement]) -> Self:
        """Return an axis that holds all these values and their intervals."""
        ends = [end for ours in measurements for end in (ours.value, ours.low, ours.high)]
        finite_ends = [end for end in ends if math.isfinite(end)]
        span = max(finite_ends) - min(finite_ends)
        padding = (_PADDING * span) or 1.0  # an axis around a single value needs a width too
        return cls(min(finite_ends) - padding, max(finite_ends) + padding)

    def position(self, value: float) -> str:
        """Return a value's position on the axis as an SVG percentage, clipped to 0 to 100 %."""
        share = (value - self.low) / (self.high - self.low)
        return f"{min(max(share, 0), 1):.1%}"

    def tolerated_band(self, figure: PaperFigure) -> tuple[str, str]:
        """Return the positions between which a value counts as reproduced."""
        lowest = figure.value - figure.tolerance
        highest = figure.value + figure.tolerance
        return self.position(lowest), self.position(highest)


class ContextRow(NamedTuple):
    """A published result that we don't reproduce."""

    topic: str
    method: str
    metric: str
    value: float | None
    source: str
    url: str | None


def render_page(reproductions: Sequence[Reproduction], context: Sequence[PublishedFile]) -> str:
    """Return the page as HTML.

    Args:
        reproductions: All papers, whether they were run or not.
        context: Files of config/published. Their scores are listed, and called context.
    """
    templates = open_templates(
        REPORT_TEMPLATES / "reproductions", is_html=True, amount=_amount, sentence=capitalize
    )
    # Reproductions that were run come first, and among them those with the most published numbers.
    ordered = sorted(
        reproductions, key=lambda entry: (entry.measurements is None, -len(entry.paper.figures))
    )
    papers = [entry for entry in ordered if entry.paper.kind == "paper"]
    verdicts = [verdict for entry in papers for verdict in entry.verdicts()]
    counted = [verdict for verdict in verdicts if not verdict.figure.is_recalled]
    totals = {
        title: Counter(verdict.status for verdict in counted if verdict.figure.kind == kind)
        for kind, title in _KIND_TITLES.items()
    }
    return templates.get_template("page.html.j2").render(
        page=Page("Papers, reproduced", "", [_context_section(context)]),
        papers=papers,
        others=[entry for entry in ordered if entry.paper.kind != "paper"],
        totals=totals,
        num_recalled=len(verdicts) - len(counted),
        statuses=get_args(Status),
        ChartRange=ChartRange,
        interval_kinds=_interval_kinds,
        advice=advice,
    )


def _amount(value: float, unit: Unit) -> str:
    return format_number(value, _DIGITS[unit])


def _interval_kinds(measurements: Iterable[Measurement | None]) -> list[str]:
    """Return the distinct descriptions of the measurements' intervals, such as a bootstrap's."""
    kinds = [ours.interval for ours in measurements if ours and ours.interval]
    return list(dict.fromkeys(kinds))


def _context_section(files: Sequence[PublishedFile]) -> PageSection:
    rows = [row._asdict() for file in files for row in _context_rows(file)]
    headings = [Heading(key, capitalize(key)) for key in ContextRow._fields if key != "url"]
    table = Table.of_values("", "Published numbers", rows, headings)
    parts: list[Part] = (
        [_CONTEXT, Details(f"{len(rows)} published numbers", [table])] if rows else []
    )
    return PageSection("Context, not reproduced", parts, "context")


def _context_rows(file: PublishedFile) -> list[ContextRow]:
    if isinstance(file, PublishedDetections):
        data = "detection, LUNA16"
        return [
            ContextRow(data, row.method, "CPM", row.cpm, row.source, row.url) for row in file.rows
        ]
    data = f"{file.topic}, {', '.join(file.data_sets) or 'LIDC-IDRI'}"
    return [
        ContextRow(data, row.method, row.metric, row.value, row.source, row.url)
        for row in file.rows
    ]
